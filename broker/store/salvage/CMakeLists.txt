# A new store from what is left of a damaged one.
target_sources(
  muster_store PRIVATE
  lmdb_salvage.c losses.c rebuild.c rebuild_job_batches.c rebuild_jobs.c rebuild_lanes.c
  rebuild_steps.c remains.c salvage.c)
