# Streams of events and logs.
target_sources(
  muster_web PRIVATE
  events.c feed.c follow.c follow_pending.c job_log.c job_text.c ring.c subscriber.c)
