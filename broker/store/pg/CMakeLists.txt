# The engine in PostgreSQL. Without libpq, no_libpq.c says so.
if(NOT PQ_FOUND)
  target_sources(muster_store PRIVATE no_libpq.c)
  return()
endif()
target_sources(
  muster_store PRIVATE
  commit_log.c connect.c db.c disk_reserve.c durability_check.c engine.c
  heartbeat.c import_export.c inbox.c local_copy.c origin.c pg.c schema.c shard_use.c snapshots.c
  standby_state.c takeover.c view_rows.c watchdog.c)
target_link_libraries(muster_store PRIVATE PkgConfig::PQ Threads::Threads)
