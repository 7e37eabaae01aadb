#!/bin/sh
# gate.sh NAME: a handler like work.sh that runs until the test opens the gate NAME.
echo "start $MUSTER_JOB_ID $MUSTER_TOKEN $MUSTER_ATTEMPT $WORKER $$" >>"$HANDLER_LOG"
# Each look starts a process, and some gates stay shut for minutes: later looks are further apart.
looks=0
while [ ! -e "$GATES/$1" ]; do
    looks=$((looks + 1))
    if [ $looks -le 25 ]; then sleep 0.02; else sleep 0.1; fi
done
echo "end $MUSTER_JOB_ID $MUSTER_TOKEN 0 $WORKER $$" >>"$HANDLER_LOG"
echo "\"$MUSTER_TOKEN\""
