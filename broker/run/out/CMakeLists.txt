# From actions to frames.
target_sources(
  muster_run PRIVATE
  apply.c apply_limits.c apply_schedules.c apply_steps.c done_frame.c health_report.c jobs_frame.c
  reply.c reply_queues.c reply_schedules.c reply_steps.c stats.c)
