#!/bin/sh
# package.verify: checks whether the files of a Debian package have been changed.
#
#   args     {"package": "bash"}; with "root": "/some/folder", in a system below that folder
#   result   {"files": 12, "bytes": 3456, "excluded": 0, "unreadable": 0, "stripped": 0}
#
# All there is to a handler: the args are JSON on standard input, standard output is the result, and
# the last line of standard error is the error message. Exit status 0 means completed; 65 parked,
# because a retry would not help; anything else failed, to be retried later.
#
# Like debsums, this counts but accepts files that dpkg was told to leave out (path-exclude), that
# another package diverted or replaced, or that this user may not read.
set -u
export LC_ALL=C

exit_parked() {
    echo "$1" >&2
    exit 65
}

# ---- the args: for two plain strings, no JSON library is needed; anything else is refused ----

args=$(tr -d '\n')
string_arg() {
    printf '%s\n' "$args" |
        sed -n "s/^{\(.*,\)\{0,1\} *\"$1\": *\"\([^\"\\\\]*\)\" *\(,.*\)\{0,1\}}\$/\2/p"
}
package=$(string_arg package)
root=$(string_arg root)
case $package in
'' | *[!a-z0-9+.:-]*)
    exit_parked "args need a package's name: {\"package\": \"bash\"}, not $args"
    ;;
esac
case $root in
/ | '') root= ;;
/*) root=${root%/} ;;
*) exit_parked "root is not an absolute path: $root" ;;
esac

database=$root/var/lib/dpkg
sums=$database/info/$package.md5sums
[ -e "$sums" ] || sums=$database/info/$package:$(dpkg --print-architecture 2>/dev/null).md5sums
[ -e "$sums" ] || sums=$database/info/${package%:*}.md5sums
[ -e "$sums" ] || exit_parked "dpkg has no checksums for $package: $sums"

work=$(mktemp -d) || exit 1
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM

# ---- what dpkg knows: rules that leave files out, and diverted files ----

# print_path_rules: prints dpkg's path-exclude and path-include as lines: exclude PATTERN
print_path_rules() {
    for config in "$root"/etc/dpkg/dpkg.cfg.d/* "$root/etc/dpkg/dpkg.cfg"; do
        case ${config##*/} in
        dpkg.cfg) ;;
        *[!A-Za-z0-9_-]*) continue ;; # dpkg ignores such names, too
        esac
        [ -r "$config" ] || continue
        sed -n 's/^path-\(exclude\|include\)[[:space:]=]\{1,\}\(.*\)$/\1 \2/p' "$config"
        echo # the last line may have no line end
    done | sed "s/[[:space:]]*\$//; s/^\([^ ]*\) [\"']\(.*\)[\"']\$/\1 \2/; s/\[^/[!/g"
}

# is_excluded PATH: true if dpkg leaves this file out; the last rule that matches decides
is_excluded() {
    [ -e "$work/rules" ] || print_path_rules >"$work/rules" # only now: few packages need them
    verdict=include
    while read -r rule pattern; do
        # shellcheck disable=SC2254  # it is meant as a pattern
        case $1 in $pattern) verdict=$rule ;; esac
    done <"$work/rules"
    [ "$verdict" = exclude ]
}

diversions=
if [ -e "$database/diversions" ]; then
    diversions=$(dpkg-divert --admindir "$database" --list) || exit 1
fi

# diverted_path PATH: prints where this package's file is now, if another package or the
# administrator (LOCAL) moved it
diverted_path() {
    if [ "$(dpkg-divert --admindir "$database" --listpackage "$1")" = "${package%:*}" ]; then
        echo "$1"
    else
        dpkg-divert --admindir "$database" --truename "$1"
    fi
}

# is_in_inaccessible_folder PATH: true if this user may not enter a folder above it
is_in_inaccessible_folder() {
    folder=${1%/*}
    until [ -d "${folder:-/}" ]; do folder=${folder%/*}; done
    [ ! -x "${folder:-/}" ]
}

# is_share_folder_stripped FOLDER: true if usr/share/FOLDER was emptied to make an image smaller.
# Then most of the base system's files there are missing.
is_share_folder_stripped() {
    for base in bash coreutils dpkg sed util-linux; do
        [ -r "$database/info/$base.md5sums" ] && cat "$database/info/$base.md5sums"
    done | sed -n "/\/copyright\$/d; s|^[0-9a-f]*  \(usr/share/$1/.*\)|\1|p" >"$work/base"
    balance=0
    while read -r path; do
        if [ -e "$root/$path" ]; then balance=$((balance - 1)); else balance=$((balance + 1)); fi
    done <"$work/base"
    [ "$balance" -gt 0 ]
}

# ---- sort the files into those to check and those to skip ----

files=0 excluded=0 unreadable=0 stripped=0 wrong=0 first=

# record_bad_file PATH WHY: records a file that fails the check
record_bad_file() {
    echo "$root$1: $2" >&2
    wrong=$((wrong + 1))
    first=${first:-$root$1: $2}
}

while read -r sum path || [ -n "$path" ]; do
    case $diversions in
    *"diversion of /$path to "*) file=$(diverted_path "/$path") ;;
    *) file=/$path ;;
    esac
    if [ -f "$root$file" ] && [ -r "$root$file" ]; then
        files=$((files + 1))
        printf '%s  %s\n' "$sum" "$root$file"
    elif [ -f "$root$file" ]; then
        unreadable=$((unreadable + 1))
    elif [ -e "$root$file" ]; then
        record_bad_file "$file" 'is not a regular file'
    elif is_excluded "/$path"; then
        excluded=$((excluded + 1))
    elif is_in_inaccessible_folder "$root$file"; then
        unreadable=$((unreadable + 1))
    else
        case $file in
        /usr/share/doc/* | /usr/share/info/* | /usr/share/lintian/* | /usr/share/locale/* | \
            /usr/share/man/*)
            rest=${file#/usr/share/}
            echo "$file" >>"$work/${rest%%/*}"
            ;;
        *) record_bad_file "$file" 'is missing' ;;
        esac
    fi
done <"$sums" >"$work/check"

for folder in doc info lintian locale man; do
    [ -s "$work/$folder" ] || continue
    if is_share_folder_stripped "$folder"; then
        stripped=$((stripped + $(wc -l <"$work/$folder")))
    else
        while read -r file; do record_bad_file "$file" 'is missing'; done <"$work/$folder"
    fi
done

# ---- check them: one md5sum for all files, then a second look at those that differ ----

if [ -s "$work/check" ] && ! md5sum -c --quiet "$work/check" >"$work/differ" 2>/dev/null; then
    sed -n 's/: FAILED.*$//; /^\\/ { s/^.//; s/\\\\/\\/g; }; p' "$work/differ" >"$work/again"
    while read -r file; do
        actual=$(md5sum <"$file") || exit 1
        path=${file#"$root/"}
        # Another package that replaces this one may have installed its own version of the file.
        grep -Fxqs "${actual%% *}  $path" "$database"/info/*.md5sums ||
            record_bad_file "/$path" "differs from the original in $package"
    done <"$work/again"
fi

[ "$wrong" -le 1 ] || echo "$first (and $((wrong - 1)) more)" >&2
[ "$wrong" -eq 0 ] || exit 65

bytes=$(cut -c35- "$work/check" | tr '\n' '\0' | xargs -0r stat -L -c %s |
    awk '{ sum += $1 } END { printf "%.0f", sum }')
printf '{"files": %d, "bytes": %s, "excluded": %d, "unreadable": %d, "stripped": %d}\n' \
    "$files" "$bytes" "$excluded" "$unreadable" "$stripped"
