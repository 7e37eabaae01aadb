#!/bin/sh
# The demo: this machine's packages are imported from a CSV file, and three workers verify them, at
# first under a rate limit. One worker gets killed, and nothing is lost. A last job makes a report.
# Meanwhile, a schedule checks one package every second. `./run demo` builds muster and calls this.
# Without dpkg, the folders of this repository stand in for the packages.
#
# It only uses the commands that every user has: musterd, muster-worker and muster. Everything it
# starts and writes is removed at the end, also after Ctrl-C or a failure.
set -u
unset CDPATH
cd "$(dirname "$0")" || exit 1 # the workers' folder, which has the handlers
top=$(cd ../../.. && pwd)
bin=${MUSTER_BIN:-$top/build/bin}
LIMIT_KIB=524288 # 512 MiB of packages are enough for a demo
QUEUE=audit      # also the name of the batch
RATE=10/s        # the limit for the first eighth of the jobs
SCHEDULE=recheck # also the name of its queue

all='' keep=''
for option in "$@"; do
    case $option in
    --all) all=1 ;;
    --keep) keep=1 ;;
    *)
        echo "usage: ./run demo [--all] [--keep]" >&2
        exit 2
        ;;
    esac
done

# ---- cleaning up ----

work=$(mktemp -d "${TMPDIR:-/tmp}/muster-demo.XXXXXX") || exit 1
mkdir "$work/tmp" # for the handlers
broker='' worker_1='' worker_2='' worker_3='' monitor='' scheduler='' web=''
drawn=0

clean_up() {
    status=$?
    trap '' HUP INT PIPE TERM
    trap - EXIT
    # Twice: the first SIGTERM lets a worker finish its jobs, the second stops it at once.
    for _ in 1 2; do
        for pid in $web $monitor $scheduler $worker_1 $worker_2 $worker_3 $broker; do
            kill -TERM "$pid" 2>/dev/null
        done
    done
    for pid in $web $monitor $scheduler $worker_1 $worker_2 $worker_3 $broker; do
        patience=50
        while kill -0 "$pid" 2>/dev/null && [ "$patience" -gt 0 ]; do
            patience=$((patience - 1))
            sleep 0.1
        done
        kill -KILL "$pid" 2>/dev/null
        wait "$pid" 2>/dev/null
    done
    # A handler may still be writing.
    for _ in 1 2 3 4 5; do
        rm -rf "$work" 2>/dev/null && break
        sleep 0.2
    done
    exit "$status"
}
trap clean_up EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 141' PIPE # nobody reads the output any more
trap 'exit 143' TERM

fail() {
    printf '\ndemo: %s\n' "$*" >&2
    for log in "$work"/*.log; do
        [ -s "$log" ] && tail -n 5 "$log" | sed "s|^|demo: ${log##*/}: |" >&2
    done
    exit 1
}

# wait_ready FILE PID NAME: waits until a program prints that it is ready
wait_ready() {
    patience=200
    until grep -q ': ready ' "$1" 2>/dev/null; do
        kill -0 "$2" 2>/dev/null || fail "$3 ended before it was ready"
        patience=$((patience - 1))
        [ "$patience" -gt 0 ] || fail "$3 is not ready after 20 s"
        sleep 0.1
    done
}

muster() {
    "$bin/muster" --broker "$frontend" --no-color "$@"
}

# split_objects KEY: prints each object of the JSON array on stdin on a line of its own. KEY is
# the first key of each. This is enough for the output of muster, so the demo needs no JSON library.
split_objects() {
    tr -d '\n' | sed "s/{[[:space:]]*\"$1\":/\n&/g" | grep "^{[[:space:]]*\"$1\":"
}

# list_all_pages COMMAND...: prints all that a list command finds, 1,000 at a time, one per line
list_all_pages() {
    after=
    while :; do
        muster "$@" --limit 1000 ${after:+--after "$after"} --json >"$work/page" ||
            fail "muster $* failed"
        split_objects id <"$work/page" || break
        after=$(split_objects id <"$work/page" | tail -n 1 | sed 's/^[^:]*: *"\([^"]*\)".*/\1/')
    done
}

# json_number NAME: prints the first number with this name on stdin
json_number() {
    tr -d '\n' | sed -n "s/^[^{]*{[^{]*\"$1\": *\([0-9][0-9]*\).*/\1/p"
}

# ---- the packages to verify ----

# select_installed_packages: fails if dpkg is missing, or has checksums for no package
select_installed_packages() {
    root=/ database=${DPKG_ADMINDIR:-/var/lib/dpkg}
    dpkg-query -W -f '${db:Status-Status} ${Installed-Size} ${binary:Package}\n' 2>/dev/null |
        sed -n 's/^installed //p' | sort -k1,1n -k2 >"$work/installed"
    packages=0 kib=0 left_out=0 left_kib=0
    while read -r size package; do
        [ -e "$database/info/$package.md5sums" ] || [ -e "$database/info/${package%:*}.md5sums" ] ||
            continue
        if [ -z "$all" ] && [ $((kib + size)) -gt "$LIMIT_KIB" ]; then
            left_out=$((left_out + 1)) left_kib=$((left_kib + size))
            continue
        fi
        kib=$((kib + size))
        packages=$((packages + 1))
        echo "$package"
    done <"$work/installed" >"$work/packages"
    [ "$packages" -gt 0 ] || return 1
    echo "$packages installed packages with checksums, $((kib / 1024)) MiB, smallest first"
    [ "$left_out" -eq 0 ] || echo "without the $left_out largest, $((left_kib / 1024)) MiB" \
        "(./run demo --all includes them)"
}

# select_source_folders: writes checksums in dpkg's format, treating each folder as a package. For
# example, broker/core becomes the package broker-core.
select_source_folders() {
    root=$work/source/ database=$work/source/var/lib/dpkg
    mkdir -p "$database/info"
    for folder in broker client compose docs proto tests worker; do
        ln -s "$top/$folder" "$root"
        (cd "$top" && find "$folder" \( -name '.*' -o -name node_modules -o -name __pycache__ \) \
            -prune -o -type f -exec md5sum {} +)
    done | LC_ALL=C awk -v info="$database/info" '/^[0-9a-f]/ {
        name = tolower(substr($0, 35))
        sub("/[^/]*$", "", name)
        gsub(/[^a-z0-9]+/, "-", name)
        sums = info "/" name ".md5sums"
        print >>sums
        close(sums)
        print name
    }' | sort -u >"$work/packages"
    packages=$(wc -l <"$work/packages")
    [ "$packages" -gt 0 ] || fail "there is no source to audit in $top"
    echo "there are no checksums from dpkg, so muster's source stands in for the packages"
    echo "$packages source folders with checksums"
}

select_installed_packages || select_source_folders

# plant_damaged_copy PACKAGE: copies its files into a folder of its own, and changes one byte
plant_damaged_copy() {
    planted=$work/planted
    info=$planted/var/lib/dpkg/info
    rm -rf "$planted"
    mkdir -p "$info"
    changed=
    while read -r sum path; do
        if [ ! -f "$root$path" ] || [ ! -r "$root$path" ]; then continue; fi
        mkdir -p "$planted/${path%/*}" && cp "$root$path" "$planted/$path" || return 1
        printf '%s  %s\n' "$sum" "$path" >>"$info/$1.md5sums"
        [ -n "$changed" ] || [ ! -s "$root$path" ] || changed=$path
    done <"$database/info/$1.md5sums"
    [ -n "$changed" ] || return 1
    chmod u+w "$planted/$changed"
    byte=X
    [ "$(head -c 1 "$planted/$changed")" != X ] || byte=Y
    printf %s "$byte" | dd of="$planted/$changed" bs=1 conv=notrunc 2>/dev/null
}
while read -r package; do
    [ -e "$database/info/$package.md5sums" ] && plant_damaged_copy "$package" && break
done <"$work/packages"
[ -n "$changed" ] || fail "no package has a file that can be copied"
echo "planted: a copy of $package with one byte changed in ${changed##*/}"

{
    echo package,root
    echo "$package,\"$planted\""
    while read -r name; do echo "$name,\"$root\""; done <"$work/packages"
} >"$work/packages.csv"
total=$((packages + 1))

# ---- the cluster ----

# start_worker NUMBER: its process ID is in $!
start_worker() {
    TMPDIR="$work/tmp" PATH="$bin:$PATH" MUSTER_BROKER=$frontend "$bin/muster-worker" \
        --broker "$backend" --name "worker-$1" --queue "$QUEUE" --queue "$SCHEDULE" \
        --queue default --slots 1 --exec 'package.verify=exec sh verify.sh' \
        --exec 'package.report=exec sh report.sh' \
        >"$work/worker-$1.out" 2>"$work/worker-$1.log" </dev/null &
}

"$bin/musterd" --data "$work/data" --frontend 'tcp://127.0.0.1:*' --backend 'tcp://127.0.0.1:*' \
    --feed 'tcp://127.0.0.1:*' --lease 3s >"$work/musterd.out" 2>"$work/musterd.log" </dev/null &
broker=$!
wait_ready "$work/musterd.out" "$broker" musterd
frontend=$(sed -n 's/.* frontend=\([^ ]*\).*/\1/p' "$work/musterd.out")
backend=$(sed -n 's/.* backend=\([^ ]*\).*/\1/p' "$work/musterd.out")

echo "a broker at $frontend"

# show_and_run WORD...: shows a command of muster, and runs it
show_and_run() {
    echo "\$ muster $*" | fold -s -w 76 | sed '$!s/$/\\/; 1!s/^/    /'
    (cd "$work" && muster "$@") >"$work/said" 2>&1 || fail "$(cat "$work/said")"
    cat "$work/said"
}
echo
show_and_run import packages.csv --kind package.verify --each --queue "$QUEUE" --batch "$QUEUE" \
    --keep-result --max-attempts 3 --backoff fixed:1s
# --then would wait until all jobs have completed, but the planted job will be parked.
show_and_run submit package.report --after "$QUEUE" --run-if ended --max-attempts 1
report=$(cat "$work/said")
show_and_run limit set --queue "$QUEUE" --rate "$RATE"
echo
list_all_pages list --queue "$QUEUE" |
    sed 's/^[^:]*: *"\([^"]*\)".*"package": *"\([^"]*\)".*/\1 \2/' >"$work/names"

# The function above is not used here: $! would be its shell, not the program.
"$bin/muster" --broker "$frontend" --no-color monitor job.started job.completed job.failed \
    job.lost job.parked worker schedule.fired >"$work/events" 2>"$work/monitor.log" </dev/null &
monitor=$!
# The monitor prints the current state first, and sees every event from then on.
patience=100
until [ -s "$work/events" ]; do
    kill -0 "$monitor" 2>/dev/null || fail "the monitor ended"
    patience=$((patience - 1))
    [ "$patience" -gt 0 ] || fail "the monitor prints nothing"
    sleep 0.1
done
began=$(date +%s%3N)
start_worker 1
worker_1=$!
start_worker 2
worker_2=$!
start_worker 3
worker_3=$!
wait_ready "$work/worker-1.out" "$worker_1" worker-1
wait_ready "$work/worker-2.out" "$worker_2" worker-2
wait_ready "$work/worker-3.out" "$worker_3" worker-3
echo "three workers: worker-1 worker-2 worker-3"

# The schedule has a queue of its own, so that its runs do not wait for the audit.
cat >"$work/schedules.yaml" <<END
schedules:
  $SCHEDULE:
    every: 1s
    kind: package.verify
    queue: $SCHEDULE
    args: {package: "$package", root: "$root"}
    max_attempts: 1
END
"$bin/muster" --broker "$frontend" scheduler "$work/schedules.yaml" >"$work/scheduler.out" \
    2>"$work/scheduler.log" </dev/null &
scheduler=$!
wait_ready "$work/scheduler.out" "$scheduler" 'the scheduler'
echo "a scheduler: $SCHEDULE verifies $package every second"

# ---- the display: a bar with the latest events below; plain lines if this is not a terminal ----

FEED_LINES=8
: >"$work/feed"
seen=0     # lines of the events that were read
told=0     # lines of the feed that were printed (not on a terminal)
decile=-1  # the last tenth that was printed (not on a terminal)
finished=0 # jobs
lifted=    # when the limit was removed

width=80
if [ -t 1 ]; then
    # In $(...) standard output is a pipe, so stty gets the terminal as descriptor 3.
    { width=$(stty size 2>/dev/null <&3 | cut -d' ' -f2); } 3>&1
    [ "${width:-0}" -ge 40 ] || width=80
fi

# append_events_to_feed: shows the package instead of the kind, which all jobs share
append_events_to_feed() {
    lines=$(wc -l <"$work/events")
    sed -n "$((seen + 1)),${lines}p" "$work/events" | awk -v names="$work/names" -v queue="$QUEUE" \
        -v schedule="$SCHEDULE" '
        BEGIN { while ((getline <names) > 0) name[$1] = $2 }
        $1 ~ /^[0-9][0-9]:/ && $2 !~ ("^job[.].*[.]" schedule "$") {
            sub("[.](" queue "|default)$", "", $2)
            job = $3 in name ? $3 " " name[$3] : ""
            first = job == "" ? 3 : 5
            if ($2 ~ /^schedule[.]/) { job = $3 " " schedule; first = NF + 1 }
            rest = ""
            for (i = first; i <= NF; i++) if ($i != "attempt=1") rest = rest " " $i
            printf "%s %-14s %s%s\n", $1, $2, job, rest
        }' >>"$work/feed"
    seen=$lines
}

show_progress() {
    append_events_to_feed
    if [ -t 1 ] && [ "${TERM:-}" != dumb ]; then
        erase_progress
        note=", limit $RATE"
        [ -z "$lifted" ] || note=
        awk -v done="$finished" -v total="$total" -v cells=$((width - 32)) -v note="$note" 'BEGIN {
            full = int(cells * done / total)
            for (i = 0; i < cells; i++) bar = bar (i < full ? "#" : ".")
            printf "[%s] %d/%d jobs%s\n", bar, done, total, note
        }'
        tail -n "$FEED_LINES" "$work/feed" | cut -c "1-$((width - 1))" | tee "$work/shown"
        drawn=$((1 + $(wc -l <"$work/shown")))
    else
        lines=$(wc -l <"$work/feed")
        sed -n "$((told + 1)),${lines}p" "$work/feed" |
            grep -E ' (worker\.|job\.(failed|lost|parked))'
        told=$lines
        [ $((finished * 10 / total)) -eq "$decile" ] || {
            decile=$((finished * 10 / total))
            echo "$finished of $total jobs; newest: $(tail -n 1 "$work/feed")"
        }
    fi
}

# erase_progress: moves the cursor back to the bar, so that the next output replaces it
erase_progress() {
    [ "$drawn" -eq 0 ] || printf '\033[%dA\033[J' "$drawn"
    drawn=0
}

# ---- lifting the limit ----

# format_rate JOBS MILLISECONDS: prints the rate of jobs
format_rate() {
    awk -v jobs="$1" -v ms="$2" 'BEGIN {
        printf "%d jobs in %.1f s, %.1f a second", jobs, ms / 1000, jobs * 1000 / ms }'
}

lift_limit() {
    lifted=$(date +%s%3N) limited=$finished
    erase_progress
    echo "with the limit: $(format_rate "$limited" $((lifted - began)))"
    show_and_run limit unset --queue "$QUEUE"
}

# ---- killing a worker: halfway, while it holds a job ----

# jobs_held_by WORKER: prints the IDs of the worker's jobs
jobs_held_by() {
    muster workers --json | split_objects name | grep "\"name\": *\"$1\"" |
        sed 's/.*"jobs": *\[//; s/\].*//' | grep -o '[0-9a-z]\{13\}'
}

# package_of ID: prints the package of this job
package_of() {
    sed -n "s/^$1 //p" "$work/names" | grep . || echo "$SCHEDULE"
}

held=
# Only while it holds a job of the audit: the demo waits for those, not for the schedule's runs.
kill_worker_2_if_busy() {
    # Suspend it first, so that its jobs cannot change before the kill. Results that it has just
    # sent still count, so ask twice.
    kill -STOP "$worker_2"
    jobs_held_by worker-2 >/dev/null
    held=$(jobs_held_by worker-2)
    if ! cut -d ' ' -f 1 "$work/names" | grep -qxF "$held"; then
        held=
        kill -CONT "$worker_2"
        return
    fi
    { kill -KILL "$worker_2" && wait "$worker_2"; } 2>/dev/null # hides the shell's own notice
    erase_progress
    echo "killed worker-2 with SIGKILL at $finished of $total jobs, while it held:"
    for id in $held; do echo "  $id ($(package_of "$id"))"; done
    worker_2=
}

# ---- wait until everything is done ----

progressed=$(date +%s)
while [ "$finished" -lt "$total" ]; do
    state=$(muster queues --json) || fail "the broker does not answer"
    state=$(echo "$state" | split_objects queue | grep "\"queue\": *\"$QUEUE\"")
    completed=$(echo "$state" | json_number completed) parked=$(echo "$state" | json_number parked)
    now=$((${completed:-0} + ${parked:-0}))
    [ "$now" -eq "$finished" ] || progressed=$(date +%s)
    [ $(($(date +%s) - progressed)) -lt 60 ] || fail "no job has finished for a minute: $state"
    finished=$now
    show_progress
    [ -n "$lifted" ] || [ "$finished" -lt $((total / 8)) ] || lift_limit
    [ -n "$held" ] || [ "$finished" -lt $((total / 2)) ] || [ "$finished" -ge "$total" ] ||
        kill_worker_2_if_busy
    # Without the limit, a fast machine could finish before worker-2 is caught with a job.
    if [ -n "$lifted" ] && [ -z "$held" ]; then sleep 0.02; else sleep 0.2; fi
done
ended=$(date +%s%3N)
muster wait "$report" --timeout 1m >"$work/report.log" 2>&1 || fail "the report was not made"
show_progress

# ---- results ----

echo
echo "without the limit: $(format_rate $((total - limited)) $((ended - lifted)))"
again=0
for id in $held; do
    job=$(muster show "$id" --json | tr -d '\n')
    by=$(echo "$job" | sed 's/"attempts":.*//' | sed -n 's/.*"worker": *"\([^"]*\)".*/\1/p')
    case $job in
    *'"lost"'* | *'"released"'*)
        again=$((again + 1))
        echo "$id ($(package_of "$id")) ran again on ${by:-another worker}"
        ;;
    *) echo "$id ($(package_of "$id")): worker-2 had sent its result just before" ;;
    esac
done

muster schedule history "$SCHEDULE" --limit 100000 --json >"$work/ledger" ||
    fail "muster schedule history failed"
fired=$(split_objects nominal_time <"$work/ledger" | grep -c '"verdict": *"fired"')
[ "$fired" -gt 0 ] || fail "the schedule $SCHEDULE has not fired"
others=$(split_objects nominal_time <"$work/ledger" | grep -vc '"verdict": *"fired"')
echo "the schedule $SCHEDULE: fired $fired times, $others skipped or missed"
echo

muster show "$report" --json >"$work/report" || fail "muster show failed"
list_all_pages parked list --queue "$QUEUE" >"$work/parked"
# read_report_figure NAME: prints this figure of the report
read_report_figure() {
    grep -o "\"$1\": *[0-9]*" "$work/report" | tr -cd 0-9
}
grep -q "\"root\": *\"$planted\"" "$work/parked" || fail "the planted change was not detected"

echo "the report of job $report, which waited for the whole import:"
echo "$(read_report_figure verified) packages verified, $(read_report_figure files) files," \
    "$(read_report_figure bytes) bytes," \
    "$(awk -v ms=$((ended - began)) 'BEGIN { printf "%.1f", ms / 1000 }') s"
echo "$(read_report_figure excluded) files excluded, $(read_report_figure unreadable) not readable"
[ "$(read_report_figure stripped)" -eq 0 ] ||
    echo "$(read_report_figure stripped) files in doc, info, locale and man" \
        "were removed from this image"
echo
echo "jobs that ran again after worker-2 was killed: $again"
echo "$(wc -l <"$work/parked") parked"
while read -r job; do
    message=$(echo "$job" | sed -n 's/.*"error": *{[^}]*"message": *"\(\([^"\\]\|\\.\)*\)".*/\1/p')
    name=$(echo "$job" | sed -n 's/.*"package": *"\([^"]*\)".*/\1/p')
    echo "$name" >&3
    case $job in
    *"\"$planted\""*) echo "  $name: ${message#"$planted"} (planted)" ;;
    *) echo "  $name: $message" ;;
    esac
done <"$work/parked" 3>"$work/not-verified"

program=$bin/muster
program=${program#"$top/"}
if [ -n "$keep" ]; then
    good=$(grep -Fxv -f "$work/not-verified" "$work/packages" | head -n 1)
    args="{\"package\": \"$good\", \"root\": \"$root\"}"
    # muster-web is only built if its two libraries are installed.
    if [ -x "$bin/muster-web" ]; then
        "$bin/muster-web" --broker "$frontend" --listen '127.0.0.1:*' >"$work/web.out" \
            2>"$work/web.log" </dev/null &
        web=$!
        wait_ready "$work/web.out" "$web" 'muster web'
        url=$(sed -n 's/.* url=\([^ ]*\).*/\1/p' "$work/web.out")
        echo "open $url in your browser"
    fi
    echo "the cluster runs until Ctrl-C; in another terminal, try:"
    echo "  $program --broker $frontend top"
    echo "  $program --broker $frontend parked list"
    echo "  $program --broker $frontend submit package.verify '$args' --queue $QUEUE --wait"
    echo "  $program --broker $frontend schedule show $SCHEDULE"
    [ -z "$web" ] ||
        echo "  curl -d '{\"kind\": \"package.verify\", \"queue\": \"$QUEUE\", \"args\":" \
            "$args}' $url/v1/jobs"
    echo "  $program --broker $frontend monitor"
    trap 'exit 0' INT TERM
    wait "$broker"
    fail "the broker ended"
fi
echo "try:"
printf '  %-24s  %s\n' './run demo --keep' 'the same, but the cluster runs until Ctrl-C' \
    "$program --help" 'all commands'
echo "  $program bench --jobs 100000"
