#!/bin/sh
# Downloads the newest signed source packages of Debian 12 from this machine's mirrors into
# FOLDER/current. If they come without Debian's security updates, it makes the file FOLDER/outdated.
# usage: sources.sh FOLDER PACKAGE...
set -eu
folder=$1
shift
apt=$folder/apt
KEYS=/usr/share/keyrings/debian-archive-keyring.gpg

# run_apt_without_root ARGUMENT...: runs apt-get with package lists of its own
run_apt_without_root() {
    apt-get -qq -o Dir::Etc::SourceList="$apt/sources.list" -o Dir::Etc::SourceParts=- \
        -o Dir::State::Lists="$apt/lists" -o Dir::Cache="$apt/cache" \
        -o Dir::State::Status=/dev/null -o APT::Sandbox::User="$(id -un)" -o Acquire::Retries=3 "$@"
}

# fetch_sources SUITES PACKAGE...: uses the suites that match the regular expression SUITES
fetch_sources() {
    # shellcheck disable=SC2016  # variables of apt
    apt-get indextargets --no-release-info --format '$(REPO_URI) $(RELEASE) $(COMPONENT)' |
        sort -u | sed -nE "s,^\S+ ($1) main$,deb-src [signed-by=$KEYS] &,p" >"$apt/sources.list"
    shift
    run_apt_without_root update --error-on=any &&
        (cd "$folder/downloads" && run_apt_without_root source --only-source --download-only "$@")
}

mkdir -p "$apt/lists/partial" "$apt/cache" "$folder/downloads"
rm -rf "$folder/outdated" "$folder/current"
if ! fetch_sources 'bookworm|bookworm-updates|bookworm-security' "$@" >"$apt/log" 2>&1 ||
    ! grep -q bookworm-security "$apt/sources.list"; then
    fetch_sources 'bookworm|bookworm-updates' "$@"
    cp "$apt/log" "$folder/outdated"
fi

# The downloads may include older versions. In an empty folder, apt lists the current files.
mkdir "$folder/current"
cd "$folder/current"
run_apt_without_root source --only-source --print-uris "$@" | while read -r _ file _; do
    ln "../downloads/$file" .
done
