#!/bin/sh
# once.sh: a handler that works for a moment and starts a daemon. It logs "beside" if another
# process is executing the same run.
exec 9>"$GATES/run-$MUSTER_TOKEN"
flock -n 9 || echo "beside $MUSTER_JOB_ID $MUSTER_TOKEN" >>"$HANDLER_LOG"
echo "start $MUSTER_JOB_ID $MUSTER_TOKEN $MUSTER_ATTEMPT $WORKER" >>"$HANDLER_LOG"
setsid sleep 1000 &
sleep 0.02
# A daemon that is left behind delays the job by two seconds, so only a few runs do that on purpose.
[ $(($$ % 61)) = 0 ] || kill $!
