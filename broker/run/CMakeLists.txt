add_library(
  muster_run STATIC
  admission.c
  apply.c
  apply_schedules.c
  audit.c
  away.c
  backup_task.c
  boot_schedules.c
  cancel_cursor.c
  config.c
  done_frame.c
  drops.c
  endpoint.c
  handover.c
  health_report.c
  intake.c
  intake_submit.c
  jobs_frame.c
  ledger.c
  log.c
  loop.c
  offline.c
  options.c
  pair.c
  probe.c
  reply.c
  reply_schedules.c
  resources.c
  sql_views.c
  standby.c
  start.c
  stats.c
  store_thread.c
  translate.c
  translate_hello.c
  translate_jobs.c
  translate_options.c
  translate_reports.c
  translate_schedules.c)
target_include_directories(muster_run PUBLIC ${PROJECT_SOURCE_DIR}/broker)
target_link_libraries(
  muster_run
  PUBLIC muster_store muster_core muster_net muster_proto
  PRIVATE muster_flags muster_yaml Threads::Threads)
