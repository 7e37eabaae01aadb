# The handlers of /v1 and /metrics.
target_sources(
  muster_web PRIVATE
  backfill.c bulk.c errors.c errors_fold.c errors_groups.c jobs.c metrics.c
  metrics_overdue.c metrics_text.c orders.c orders_by_id.c schedules.c session.c stats.c submit.c)
