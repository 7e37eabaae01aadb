#!/bin/sh
# Makes a gem of the library alone, and for each bundle one that also has its programs.
# client/package/pack.sh calls it, and explains MUSTER_PUBLIC and MUSTER_REPOSITORY.
# usage: pack.sh FOLDER [BUNDLE...]
set -eu
umask 022
here=$(dirname "$0")
folder=$1
shift
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
cp -R "$here/exe" "$here/lib" "$here/sig" "$here"/*.gemspec "$here/../../../LICENSE" "$stage"
sed -i "/^  #/d; s/VERSION = .*/VERSION = \"$(sh "$here/../../package/version.sh")\"/" \
    "$stage/lib/muster/version.rb"
sh "$here/../../package/readme.sh" ruby >"$stage/README.md"
# rubygems.org shows no README, but it renders a gem's description if that is RDoc. RDoc's own
# converter indents only the first line of a code block.
# shellcheck disable=SC2016  # the backticks are Markdown
sed -E '/^```./,/^```$/ { s/^```.*//; s/^./  &/; b }
    /^# /d
    s/^## /== /
    s/<(http[^>]*)>/\1/g
    s/\[([^]]*)\]\(([^)]*)\)/{\1}[\2]/g
    s,`([^`]*)`,<tt>\1</tt>,g' "$stage/README.md" >"$stage/description.rdoc"

build() {
    (cd "$stage" && gem build --silent muster-jobs.gemspec)
}

build
for bundle; do
    rm -rf "$stage/programs"
    cp -R "$bundle" "$stage/programs"
    build
done
mkdir -p "$folder"
mv "$stage"/*.gem "$folder"
