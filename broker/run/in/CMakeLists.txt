# From frames to events.
target_sources(
  muster_run PRIVATE
  applied.c backup_task.c cancel_cursor.c delete.c groups.c handover.c job_batches.c ledger.c
  translate.c translate_hello.c translate_jobs.c translate_limits.c translate_options.c
  translate_parts.c translate_reports.c translate_schedules.c translate_steps.c workers.c)
