add_library(
  muster_store STATIC
  attempts.c
  backup.c
  boot.c
  boot_schedules.c
  checkpoints.c
  claim.c
  clients.c
  codec.c
  compact.c
  engine.c
  files.c
  guard.c
  history.c
  history_index.c
  history_read.c
  inspect.c
  lasting.c
  ledger.c
  lmdb_check.c
  lmdb_file.c
  lock_page.c
  manifest.c
  meta.c
  ops_client.c
  ops_control.c
  ops_end.c
  ops_list.c
  ops_match.c
  ops_page.c
  ops_show.c
  ops_submit.c
  ops_update.c
  page.c
  places.c
  record.c
  restore.c
  retain.c
  room.c
  rows.c
  schedules.c
  serving.c
  state.c
  store.c
  store_lmdb.c
  store_lmdb_room.c
  store_mem.c
  value_hash.c
  verify.c
  verify_job.c
  verify_schedule.c)
target_include_directories(muster_store PUBLIC ${PROJECT_SOURCE_DIR}/broker)
target_link_libraries(muster_store PUBLIC muster_base PRIVATE PkgConfig::LMDB muster_flags)

# Without libpq pg/absent.c says so.
if(PQ_FOUND)
  target_sources(
    muster_store
    PRIVATE pg/beat.c
            pg/changes.c
            pg/connect.c
            pg/copy.c
            pg/db.c
            pg/durability.c
            pg/engine.c
            pg/inbox.c
            pg/job_rows.c
            pg/log.c
            pg/move.c
            pg/pg.c
            pg/reserve.c
            pg/schema.c
            pg/snapshots.c
            pg/takeover.c)
  target_link_libraries(muster_store PRIVATE PkgConfig::PQ Threads::Threads)
else()
  target_sources(muster_store PRIVATE pg/absent.c)
endif()
