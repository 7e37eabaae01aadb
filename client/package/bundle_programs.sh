#!/bin/sh
# Makes a bundle (see bundle_data.sh) of programs that were built for this machine. They get copies
# of their shared libraries, so that they need nothing but glibc.
# usage: bundle_programs.sh PROGRAMS BUNDLE
set -eu
umask 022
export LC_ALL=C
programs=$1 folder=$2
GLIBC='^(ld-linux.*|lib(c|m|dl|rt|pthread|resolv))\.so'

die() {
    echo "bundle_programs.sh: $*" >&2
    exit 1
}

# list_shared_libraries PROGRAM...: prints their paths, except that of the C library
list_shared_libraries() {
    ldd "$@" | sed -n 's/^\t\([^ ]*\) => \(.*\) (0x.*/\1 \2/p' | grep -Ev "$GLIBC" |
        cut -d ' ' -f 2- | sort -u
}

mkdir -p "$folder/bin" "$folder/lib" "$folder/licenses"
folder=$(cd "$folder" && pwd -P)
for name in muster musterd muster-worker muster-web muster-alerts; do
    strip -o "$folder/bin/$name" "$programs/$name"
done
set --
for library in $(list_shared_libraries "$folder"/bin/*); do
    cp -L "$library" "$folder/lib/"
    # dpkg may know the library below either /lib or /usr/lib.
    set -- "$@" "${library#/usr}" "/usr${library#/usr}"
done
# Unlike RUNPATH, RPATH also applies to what the libraries load, so only the programs need it.
for program in "$folder"/bin/*; do
    # shellcheck disable=SC2016  # for the loader
    patchelf --force-rpath --set-rpath '$ORIGIN/../lib' "$program"
done
if list_shared_libraries "$folder"/bin/* | grep -vF "$folder/" >&2; then
    die "the programs still load the libraries above from this system"
fi

owners=$(dpkg-query --search "$@" 2>/dev/null | grep -v '^diversion ')
for library in "$folder"/lib/*; do
    case $owners in
    *"/${library##*/}"*) ;;
    *) die "${library##*/} belongs to no package, so its license is not known" ;;
    esac
done
packages=$(echo "$owners" | sed 's/: .*//' | sort -u)
for package in $packages; do
    cp "/usr/share/doc/${package%:*}/copyright" "$folder/licenses/${package%:*}"
done
{
    # shellcheck disable=SC1091
    . /etc/os-release
    echo "lib/ and zoneinfo/ are unchanged files of these packages of $PRETTY_NAME."
    printf 'There, the commands below fetch their source.\n\n'
    # shellcheck disable=SC2086  # a list of words
    dpkg-query --show -f '${Package}: apt-get source ${source:Package}=${source:Version}\n' \
        $packages tzdata
} >"$folder/licenses/README"
glibc=$(getconf GNU_LIBC_VERSION)
sh "$(dirname "$0")/bundle_data.sh" "$folder" "$(uname -m) ${glibc#glibc }"
