# The session at one broker, as a pure state machine.
target_sources(muster_worker PRIVATE held.c log_requests.c report_sender.c results.c worker_core.c)
