#!/bin/sh
# work.sh [SECONDS]: a handler that logs its start and its end, and returns its token. Each line is
# one appending write, so the lines of concurrent handlers do not mix.
echo "start $MUSTER_JOB_ID $MUSTER_TOKEN $MUSTER_ATTEMPT $WORKER $$" >>"$HANDLER_LOG"
[ -z "${1:-}" ] || sleep "$1"
echo "end $MUSTER_JOB_ID $MUSTER_TOKEN 0 $WORKER $$" >>"$HANDLER_LOG"
echo "\"$MUSTER_TOKEN\""
