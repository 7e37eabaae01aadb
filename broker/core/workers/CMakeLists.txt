# What workers say.
target_sources(
  muster_core PRIVATE
  doubt.c drain.c leases.c not_resident.c on_results.c on_worker.c reports.c)
