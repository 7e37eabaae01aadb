#!/bin/sh
# timed.sh: a handler that logs its start, with the time in seconds, and its end. Its args are a
# number; for every seventh number, the first attempt fails.
read -r number
read -r now _ </proc/uptime
echo "start $MUSTER_TOKEN $MUSTER_JOB_ID $MUSTER_QUEUE ${MUSTER_GROUP:--} $number $now" \
    >>"$HANDLER_LOG"
sleep 0.1
status=$((number % 7 == 0 && MUSTER_ATTEMPT == 1))
echo "end $MUSTER_TOKEN $status" >>"$HANDLER_LOG"
exit $status
