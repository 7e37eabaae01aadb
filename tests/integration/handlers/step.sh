#!/bin/sh
# step.sh: a handler that logs its start and its end. Its args are a name, whose last word may ask
# for more: `grow` adds a member to its batch, `flaky` fails once, and `doomed` always fails.
read -r name
name=${name#\"}
name=${name%\"}
echo "start $name $MUSTER_JOB_ID" >>"$HANDLER_LOG"
sleep 0.02
status=0
case $name in
*/grow)
    "$MUSTER" submit step "\"${name}n\"" --broker="$FRONTEND" --batch="$MUSTER_BATCH" \
        --idempotency-key="${name}n" --backoff=fixed:100ms || status=1
    ;;
*/flaky) status=$((MUSTER_ATTEMPT == 1)) ;;
*/doomed) status=1 ;;
esac
echo "end $name $status" >>"$HANDLER_LOG"
exit $status
