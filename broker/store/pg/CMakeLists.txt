# The engine in PostgreSQL. Without libpq, absent.c says so.
if(NOT PQ_FOUND)
  target_sources(muster_store PRIVATE absent.c)
  return()
endif()
target_sources(
  muster_store PRIVATE
  beat.c changes.c connect.c copy.c db.c durability.c engine.c inbox.c log.c move.c pg.c reserve.c
  schema.c snapshots.c takeover.c view_rows.c)
target_link_libraries(muster_store PRIVATE PkgConfig::PQ Threads::Threads)
