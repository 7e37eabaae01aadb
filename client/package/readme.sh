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
sed -E "s|$link|$target|g" "$here/readme/$1.md"
