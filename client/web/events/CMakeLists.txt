# Streams of events and logs.
target_sources(
  muster_web PRIVATE
  events.c feed.c follow_auth_wait.c follow_job.c job_json.c job_log.c ring.c subscriber.c)
