#!/bin/sh
# Runs data.sync on a cluster of its own, with a faulty API. The worker is killed in the middle of
# the first night. After the second night, the table must match the API.
#
#   ./demo.sh [sync.py | sync.js]     (./run build creates the programs; others: MUSTER_BIN=FOLDER)
set -eu
unset CDPATH
cd "$(dirname "$0")"
program=${1:-sync.py}
PATH=${MUSTER_BIN:-$PWD/../../../build/bin}:$PATH
work=$(mktemp -d "${TMPDIR:-/tmp}/muster-demo.XXXXXX")
pids=''

clean_up() {
    status=$?
    trap '' HUP INT TERM
    trap - EXIT
    [ "$status" -eq 0 ] || tail -n 5 "$work"/*.log >&2
    # shellcheck disable=SC2086  # a list
    kill -KILL $pids 2>/dev/null || true
    wait
    until rm -rf "$work" 2>/dev/null; do sleep 0.1; done # a handler may still be writing
    exit "$status"
}
trap clean_up EXIT
trap 'exit 130' HUP INT TERM

# start_and_wait NAME COMMAND...: returns when the program is ready, with its process ID in $!
start_and_wait() {
    name=$1
    shift
    : >"$work/$name.out" # it may be read before the program starts
    "$@" >"$work/$name.out" 2>"$work/$name.log" </dev/null &
    pids="$pids $!"
    until grep -q ': ready ' "$work/$name.out"; do
        kill -0 $! || exit 1
        sleep 0.1
    done
}

# count_pages: number of pages requested so far
count_pages() {
    grep -c 'GET /items' "$work/api.log" || true
}

start_and_wait api python3 -B api.py --items 5000 --seed 17 --delay 0.1
url=$(sed 's/.* //' "$work/api.out")
start_and_wait musterd musterd --data "$work/data" --frontend 'tcp://127.0.0.1:*' \
    --backend 'tcp://127.0.0.1:*' --feed 'tcp://127.0.0.1:*' --lease 3s
MUSTER_BROKER=$(sed 's/.* frontend=\([^ ]*\).*/\1/' "$work/musterd.out")
backend=$(sed 's/.* backend=\([^ ]*\).*/\1/' "$work/musterd.out")
export MUSTER_BROKER

start_worker() {
    start_and_wait "$1" muster-worker --broker "$backend" --name "$1" \
        --exec "data.sync=exec ./$program"
}
submit_sync() {
    muster submit data.sync "{\"url\": \"$url\", \"table\": \"$work/items.db\"}" \
        --backoff exponential:500ms:1m "$@"
}

start_worker worker-1
echo "First night: 5,000 items on 50 pages. The API fails now and then, and its data changes."
job=$(submit_sync)
until [ "$(count_pages)" -ge 25 ]; do sleep 0.1; done
kill -KILL $! # worker-1, which was started last
echo "Killed the worker after $(count_pages) pages." \
    "Another one continues when its lease ends, after 3 s."
start_worker worker-2
muster wait "$job"
muster show "$job" | grep -E '^(result|ATTEMPT| +[0-9]+ )'
echo "$(count_pages) pages were requested in total."

echo "The second night finds what changed meanwhile:"
submit_sync --wait

python3 - "$url" "$work/items.db" <<'END'
import json, sqlite3, sys, urllib.request
with urllib.request.urlopen(sys.argv[1].replace("/items", "/all")) as answer:
    api = [(item["id"], item["name"], item["price"]) for item in json.load(answer)]
table = sqlite3.connect(sys.argv[2]).execute("SELECT id, name, price FROM item ORDER BY id")
if table.fetchall() != api:
    sys.exit("The table differs from the API.")
print(f"The table matches the API: {len(api)} items.")
END
