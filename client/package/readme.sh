#!/bin/sh
# Prints the README of a library's package, which is also its page in the registry. The links lead
# to this version's manual in $MUSTER_REPOSITORY. Without that address, they become paths.
# usage: readme.sh typescript|ruby|python
set -eu
here=$(dirname "$0")
link='\[([^]]*)\]\(\.\./\.\./\.\./([^)]*)\)'
if [ -n "${MUSTER_REPOSITORY:-}" ]; then
    target="[\1]($MUSTER_REPOSITORY/blob/v$(sh "$here/version.sh")/\2)"
else
    target="\1 (\`\2\` in muster's repository)"
fi
# In the registries, anybody could have taken the name of a package that is not published.
warning='This is a local build. Install it as its guide explains, not with the following command.'
[ -z "${MUSTER_PUBLIC:-}" ] || warning=
sed -E "s|$link|$target|g; s/^## Install$/&${warning:+\\n\\n$warning}/" "$here/readme/$1.md"
