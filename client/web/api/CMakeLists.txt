# The handlers of /v1 and /metrics.
target_sources(
  muster_web PRIVATE
  backfill.c batches.c bulk.c error_groups.c error_summary.c job_control.c
  job_control_by_id.c jobs.c limits.c login_session.c metrics.c metrics_overdue.c metrics_text.c
  schedule_changes.c schedules.c stats.c steps.c submit.c)
