# Copies and checks.
target_sources(
  muster_store PRIVATE
  backup.c compact.c inspect.c manifest.c mount_lifetime.c other_store.c raise.c restore.c
  verify.c verify_batches.c verify_flow.c verify_job.c verify_schedule.c verify_steps.c)
