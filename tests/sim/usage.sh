#!/bin/sh
# usage.sh SIMULATE CORE_TRACE: a replay is the same in another process, and what is not valid gets
# a message that says what was expected.
set -eu
simulate=$1
core_trace=$2
folder=$(mktemp -d)
trap 'rm -r "$folder"' EXIT

# expect_refusal TEXT COMMAND...
expect_refusal() {
    text=$1
    shift
    status=0
    "$@" 2>"$folder/said" || status=$?
    [ "$status" = 2 ] && grep -qF -- "$text" "$folder/said" && return
    echo "$*: expected status 2 and \"$text\", but got $status and:"
    cat "$folder/said"
    exit 1
}

"$simulate" --seed 1 >"$folder/first"
"$simulate" --seed 1 >"$folder/second"
cmp "$folder/first" "$folder/second"
grep -q 'broker[0-9]* *sends JOBS' "$folder/first"

for seed in '' x -1 1.5 ' 1' 99999999999999999999; do
    expect_refusal 'expected a whole number from 0' "$simulate" --seed "$seed"
done
expect_refusal 'expected a whole number from 1' "$simulate" --seeds 0
expect_refusal 'expected oracle, model or both' "$simulate" --judge nobody
expect_refusal 'expected an option' "$simulate" 17

expect_refusal 'expected a trace' "$core_trace" "$folder/missing"
expect_refusal 'expected a text with commands' "$core_trace" "$folder"
for case in 'a command of:dance' 'a command before:> JOBS' 'a duration:advance soon' 'a text:#'; do
    echo "${case#*:}" >"$folder/trace"
    expect_refusal "trace:1: expected ${case%%:*}" "$core_trace" "$folder/trace"
done
