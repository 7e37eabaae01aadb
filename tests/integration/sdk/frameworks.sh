#!/bin/sh
# Gets the frameworks that Debian 12 is too old for; their tests are skipped without them.
# It installs nothing and needs no rights. A download that fails is reported, and is no error.
#   build/frameworks/python/   Django 6, Sentry and more, with their Python, from conda-forge
#   build/frameworks/rails/    Active Job 7.2 and Sidekiq 7.3: Debian 13's packages, unpacked
# usage: frameworks.sh
set -u
unset CDPATH
top=$(cd "$(dirname "$0")/../../.." && pwd)
frameworks=$top/build/frameworks
RAILS='ruby-activejob ruby-activesupport ruby-activemodel ruby-activerecord ruby-globalid
    ruby-concurrent ruby-i18n ruby-sidekiq ruby-redis-client ruby-connection-pool ruby-railties
    ruby-actionpack ruby-actionview ruby-actionmailer ruby-useragent ruby-rails-html-sanitizer'
PYTHON='django=6 pydantic=2 psycopg gevent sentry-sdk opentelemetry-sdk pytest-django'
DOWNLOAD_S=240

get_python() {
    # shellcheck disable=SC2086  # a list of words
    timeout $DOWNLOAD_S micromamba create --quiet --yes --prefix "$1" \
        --override-channels --channel conda-forge $PYTHON
}

# apt_13 ARGUMENT...: runs apt-get for Debian 13, with its package lists in the current folder
apt_13() {
    timeout $DOWNLOAD_S apt-get -qq -o Acquire::Retries=3 -o Acquire::Languages=none \
        -o Dir::Etc::SourceList="$PWD/sources.list" -o Dir::Etc::SourceParts=- \
        -o Dir::State::Lists="$PWD/lists" -o Dir::State::Status=/dev/null -o Dir::Cache="$PWD" \
        -o APT::Sandbox::User="$(id -un)" "$@"
}

get_rails() (
    # shellcheck disable=SC2016  # apt's variable
    mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI) $(RELEASE)' |
        sed -n 's/ \(bookworm\|trixie\)$//p' | head -n 1)
    [ -n "$mirror" ] || { echo "apt knows no mirror of Debian" && return 1; }
    mkdir -p "$1/apt/lists/partial" && cd "$1/apt" || return
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main" \
        >sources.list
    # shellcheck disable=SC2086  # a list of words
    apt_13 update && apt_13 download $RAILS || return
    for archive in *.deb; do dpkg -x "$archive" "$1" || return; done
    rm -r "$1/apt"
)

# provide FOLDER NAME: fills the folder, unless this version of the script has done so already
provide() {
    folder=$frameworks/$1
    ! cmp -s "$0" "$folder/made-by" || return 0
    rm -rf "$folder"
    if said=$("get_$1" "$folder" 2>&1 </dev/null); then
        cp "$0" "$folder/made-by"
    else
        printf 'frameworks: getting %s failed with status %s, so its tests are skipped\n%s\n' \
            "$2" $? "$said" >&2
        rm -rf "$folder"
    fi
}

mkdir -p "$frameworks"
provide rails "Active Job 7.2"
provide python "Django 6"
