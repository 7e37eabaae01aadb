# Commands about jobs.
target_sources(
  muster_cli PRIVATE
  cmd_jobs.c cmd_list.c cmd_logs.c cmd_parked.c cmd_report.c jobs.c queue_names.c search.c
  waiting.c)
