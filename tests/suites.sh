# shellcheck shell=sh
# The suites of `./run test`. ./run includes this file, and has the packages and the builds.
# shellcheck disable=SC2154  # variables of ./run
# shellcheck disable=SC2046,SC2086  # lists of packages and of reports

# shellcheck source=tests/lib/phases.sh
. tests/lib/phases.sh

# The files that say how the tests of this run have ended.
reports=
# Why ThreadSanitizer cannot run here.
no_tsan=

# run_ctest FOLDER CTEST-OPTION...: succeeds however many fail, and adds to the reports
run_ctest() {
    folder=$1 report=$1/report.xml
    shift
    reports="$reports $report"
    rm -f "$report"
    # Most tests wait more than they compute: three for each core. One that takes 10 minutes counts
    # as hung. The report keeps all output, in which skips give their reason.
    PLAIN_PROGRAMS="$here/$plain/bin" ${fixed_addresses:-} ctest --test-dir "$folder" \
        -j"${CTEST_PARALLEL_LEVEL:-$((3 * $(nproc)))}" --timeout 600 \
        --output-on-failure --no-label-summary \
        --output-junit "$here/$report" --test-output-size-passed 10000000 \
        --test-output-size-failed 10000000 "$@" 2>&1 | tee "$folder/test.log"
    grep -q '^[0-9]*% tests passed' "$folder/test.log" ||
        die "ctest matched no tests or did not finish; only ./run test all includes every test"
}

summarize() {
    python3 -B tests/lib/summary.py $reports ${STRICT_SKIPS:+--strict} \
        ${no_tsan:+--skipped ThreadSanitizer "$no_tsan"}
}

# ---- without sanitizers and servers ----

# build_with_tests: adds the tests to the build of ./run demo
build_with_tests() {
    configure_plain ON
    # Everything: the tests need nearly all of it, and a list of targets would miss new ones.
    ninja -C build
    export MUSTER_SKIP='*postgresql)' # the store's tests that need a server
}

# run_quick_suite [CTEST-OPTION...]
run_quick_suite() {
    need $BUILD_PACKAGES $UNIT_PACKAGES
    build_with_tests
    run_ctest build -L '^(unit|core)$' -LE slow "$@"
    summarize
}

# run_short_suite [CTEST-OPTION...]
run_short_suite() {
    need $BUILD_PACKAGES $UNIT_PACKAGES $PROCESS_PACKAGES
    need_npm $SDK timeout --foreground --kill-after=2 60 & # only one test needs these tools
    build_with_tests
    wait
    # With optimized programs and no servers, these tests leave room for a fourth on each core.
    : "${CTEST_PARALLEL_LEVEL:=$((4 * $(nproc)))}"
    run_ctest build -L '^(unit|core|short)$' -LE long "$@"
    cat <<'END'

Not run: sanitizers, lint, PostgreSQL, the web page in a browser, alerts, Rails,
Django, Next.js, earlier releases, packages, multiple hosts, Docker, power cuts,
and the rarer cases of each subject. `./run test all` runs those too.
END
    summarize
}

# ---- with sanitizers ----

configure_sanitized() {
    configure build/sanitize -DCMAKE_BUILD_TYPE=RelWithDebInfo -DMUSTER_SANITIZE=ON \
        -DMUSTER_TESTS=ON
}

# run_subject SUBJECT [CTEST-OPTION...]
run_subject() {
    subject=$1
    shift
    need $BUILD_PACKAGES $UNIT_PACKAGES $(subject_packages "$subject")
    case $subject in web | postgres | sdk) need_browser ;; esac
    case $subject in release | sdk) need_npm $SDK && need_npm $BULLMQ_APPS ;; esac
    # Their tests also run, measure or pack the programs without sanitizers.
    case $subject in broker | docs | release | sdk | web) build_plain programs ;; esac
    configure_sanitized
    ninja -C build/sanitize
    # Many of these tests run two releases at once, so three for each core would starve.
    [ "$subject" != release ] || : "${CTEST_PARALLEL_LEVEL:=$((2 * $(nproc)))}"
    run_ctest build/sanitize -L "^$subject\$" "$@"
    summarize
}

build_thread_tests() {
    configure build/tsan -DCMAKE_BUILD_TYPE=RelWithDebInfo -DMUSTER_SANITIZE=thread \
        -DMUSTER_TESTS=ON
    ninja -C build/tsan tsan_tests
}

# run_thread_tests: the tests of threads, with ThreadSanitizer
run_thread_tests() {
    if ! echo 'int main(void) { return 0; }' |
        gcc -fsanitize=thread -x c -o build/tsan_probe - 2>/dev/null; then
        no_tsan='gcc -fsanitize=thread fails to link on this system'
        return
    fi
    # It needs its shadow memory at fixed places: some kernels put programs there at random.
    build/tsan_probe 2>/dev/null || fixed_addresses='setarch -R'
    if ! ${fixed_addresses:-} build/tsan_probe 2>/dev/null; then
        no_tsan='instrumented programs fail to start; try sysctl vm.mmap_rnd_bits=28 on the host'
        return
    fi
    build_thread_tests
    run_ctest build/tsan -L threads
    end_phase "ThreadSanitizer"
}

# build_for_full_suite: it compiles while the servers and tools are installed
build_for_full_suite() {
    need $BUILD_PACKAGES $PACKAGE_PACKAGES $UNIT_PACKAGES
    configure_sanitized
    ninja -C build/sanitize >/dev/null 2>&1 &
    trap 'kill $! 2>/dev/null' EXIT
    need $TEST_PACKAGES $LINT_PACKAGES
    need_browser
    need_npm $SDK
    need_npm $BULLMQ_APPS
    trap - EXIT
    kill $! 2>/dev/null || true # the build resumes below, with output
    wait
    ninja -C build/sanitize
    # The test of the packages needs this build anyway.
    if command -v dpkg-buildflags >/dev/null; then
        plain=build/package
        build_for_packages
    else
        build_plain
    fi
    end_phase "servers, tools and the build with sanitizers"
}

# when_idle COMMAND...: runs it in the background, on the cores that waiting tests leave idle
when_idle() {
    {
        # shellcheck disable=SC2016  # the inner shell's parent is this subshell
        sh -c 'renice -n 19 -p $PPID' >/dev/null || true
        "$@"
    } &
}

# run_ctest_and_lint [CTEST-OPTION...]
run_ctest_and_lint() {
    when_idle check_lint >build/lint.log 2>&1
    run_ctest build/sanitize "$@"
    end_phase "tests, with lint in the background"
    wait
    cat build/lint.log
    reports="$reports build/lint.log"
    end_phase "remaining lint"
}

# run_ci_suite [CTEST-OPTION...]
run_ci_suite() {
    build_for_full_suite
    export PREFER_PLAIN_PROGRAMS=1
    run_ctest_and_lint -LE '^nightly$' "$@"
    summarize
}

# run_full_suite [CTEST-OPTION...]
run_full_suite() {
    build_for_full_suite
    [ $# -gt 0 ] || when_idle build_thread_tests >/dev/null 2>&1 # a failure shows again below
    run_ctest_and_lint "$@"
    [ $# -gt 0 ] || run_thread_tests
    summarize
}

# run_tests [SUITE | SUBJECT] [CTEST-OPTION...]
run_tests() {
    without_settings
    PATH=$PATH:/usr/sbin:/sbin # nginx, nft and zic also work for users whose PATH lacks them
    case ${1:--} in
    -*) run_short_suite "$@" ;;
    quick) shift && run_quick_suite "$@" ;;
    ci) shift && run_ci_suite "$@" ;;
    all) shift && run_full_suite "$@" ;;
    *)
        case " $SUBJECTS " in
        *" $1 "*) run_subject "$@" ;;
        *) die "unknown subject: $1; choose from: quick ci all $SUBJECTS" ;;
        esac
        ;;
    esac
}
