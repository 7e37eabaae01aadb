# Commands about jobs.
target_sources(
  muster_cli PRIVATE
  args_cell.c job_batch_wait.c cmd_batch.c cmd_delete.c cmd_job_progress.c cmd_jobs.c cmd_list.c
  cmd_logs.c cmd_parked.c cmd_signal.c job_table.c jobs.c parked_report.c review.c search_options.c
  step_table.c unknown_queue.c wait_display.c)
