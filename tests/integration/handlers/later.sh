#!/bin/sh
# later.sh: a handler that postpones its job once (exit 75), and then completes it.
mark=$GATES/later.$MUSTER_JOB_ID
status=75
[ ! -e "$mark" ] || status=0
echo "start $MUSTER_JOB_ID $MUSTER_TOKEN $MUSTER_ATTEMPT $WORKER $$" >>"$HANDLER_LOG"
: >"$mark"
echo "end $MUSTER_JOB_ID $MUSTER_TOKEN $status $WORKER $$" >>"$HANDLER_LOG"
echo "\"$MUSTER_TOKEN\""
exit "$status"
