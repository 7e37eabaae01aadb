#!/bin/sh
# Makes a wheel of the library alone, and for each bundle one that also has its programs.
# client/package/pack.sh calls it, and explains MUSTER_PUBLIC and MUSTER_REPOSITORY.
# usage: pack.sh FOLDER [BUNDLE...]
set -eu
umask 022
here=$(cd "$(dirname "$0")" && pwd)
python=/usr/bin/python3 # Debian's, with setuptools and wheel
version=$(sh "$here/../../package/version.sh")
mkdir -p "$1"
folder=$(cd "$1" && pwd)
shift
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT

cp -R "$here/pyproject.toml" "$here/muster" "$here/../../../LICENSE" "$stage/"
sh "$here/../../package/readme.sh" python >"$stage/README.md"
cd "$stage"
sed -i "s/^dynamic = .*/version = \"$version\"\nreadme = \"README.md\"/" pyproject.toml
if [ -n "${MUSTER_PUBLIC:-}" ]; then
    sed -i 's/"Private :: Do Not Upload", //' pyproject.toml
    [ -z "${MUSTER_REPOSITORY:-}" ] ||
        printf '\n[project.urls]\nRepository = "%s"\n' "$MUSTER_REPOSITORY" >>pyproject.toml
fi
$python -W ignore -c 'from setuptools import setup; setup()' --quiet \
    bdist_wheel --dist-dir "$folder"
cd - >/dev/null

$python -m wheel unpack --dest "$stage" "$folder/muster_jobs-$version-py3-none-any.whl" >/dev/null
tree=$stage/muster_jobs-$version
facts=$tree/muster_jobs-$version.dist-info/WHEEL
for bundle; do
    read -r arch libc <"$bundle/platform"
    case $libc in
    static) platforms="manylinux_2_17 musllinux_1_1" ;;
    *) platforms=manylinux_$(echo "$libc" | tr . _) ;;
    esac
    sed -i '/^Tag: /d; /^$/d; s/^\(Root-Is-Purelib:\) true/\1 false/' "$facts"
    for platform in $platforms; do
        echo "Tag: py3-none-${platform}_$arch" >>"$facts"
    done
    rm -rf "$tree/muster/_programs"
    cp -R "$bundle" "$tree/muster/_programs"
    $python -m wheel pack --dest-dir "$folder" "$tree" >/dev/null
done
