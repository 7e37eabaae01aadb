# shellcheck shell=sh
# Reports where the time of a long run goes.

phase_began=$(date +%s)

# print_duration NAME SECONDS
print_duration() { printf 'time: %3d min %02d s  %s\n' $(($2 / 60)) $(($2 % 60)) "$1"; }

# end_phase NAME: prints the time since the previous phase ended, also to the file $PHASE_LOG
end_phase() {
    print_duration "$1" $(($(date +%s) - phase_began)) | tee -a "${PHASE_LOG:-/dev/null}"
    phase_began=$(date +%s)
}
