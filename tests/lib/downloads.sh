# shellcheck shell=sh
# Functions for the scripts that prepare a test machine from Debian's archive and conda-forge.
# There are no deadlines, so slow downloads can finish. apt and micromamba detect stalls themselves.

# apt_install PACKAGE...: needs root
apt_install() {
    echo "installing: $*" >&2
    apt-get -qq -o Acquire::Retries=3 update || true # the lists that are there may do
    DEBIAN_FRONTEND=noninteractive apt-get -qq -o DPkg::Lock::Timeout=300 -o Acquire::Retries=3 \
        install -y --no-install-recommends "$@" >/dev/null
}

# debian_mirror: prints where apt gets Debian's packages on this machine
debian_mirror() {
    # shellcheck disable=SC2016  # apt's variables
    apt-get indextargets --no-release-info --format '$(REPO_URI) $(RELEASE)' |
        sed -n 's/ \(bookworm\|trixie\)$//p' | grep -m 1 . && return
    echo "apt knows no mirror of Debian 12 or 13" >&2
    return 1
}

# apt_13 ARGUMENT...: runs apt-get for Debian 13, with its package lists in the current folder
apt_13() {
    apt-get -qq -o Acquire::Retries=3 -o Acquire::Languages=none \
        -o Dir::Etc::SourceList="$PWD/sources.list" -o Dir::Etc::SourceParts=- \
        -o Dir::State::Lists="$PWD/lists" -o Dir::State::Status=/dev/null -o Dir::Cache="$PWD" \
        -o APT::Sandbox::User="$(id -un)" "$@"
}

# unpack_from_debian_13 FOLDER PACKAGE...: unpacks them, without their dependencies
unpack_from_debian_13() (
    mirror=$(debian_mirror) && mkdir -p "$1/apt/lists/partial" && cd "$1/apt" || return
    shift
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main" \
        >sources.list
    apt_13 update && apt_13 download "$@" || return
    for archive in *.deb; do dpkg -x "$archive" .. || return; done
    cd .. && rm -r apt
)

# from_conda_forge FOLDER PACKAGE...
from_conda_forge() {
    if ! command -v micromamba >/dev/null; then
        echo "micromamba is not installed; install it, and run this script again"
        return 1
    fi
    micromamba create --quiet --yes --override-channels --channel conda-forge --prefix "$@"
}
