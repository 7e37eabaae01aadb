# What workers say.
target_sources(
  muster_core PRIVATE
  doubt.c drain.c not_resident.c on_results.c on_worker.c reports.c run_timeouts.c)
