#!/bin/sh
# gate.sh NAME: a handler like work.sh that runs until the test opens the gate NAME.
echo "start $MUSTER_JOB_ID $MUSTER_TOKEN $MUSTER_ATTEMPT $WORKER $$" >>"$HANDLER_LOG"
while [ ! -e "$GATES/$1" ]; do sleep 0.02; done
echo "end $MUSTER_JOB_ID $MUSTER_TOKEN 0 $WORKER $$" >>"$HANDLER_LOG"
echo "\"$MUSTER_TOKEN\""
