muster_unit(
  muster_worker
  lib/session/report_sender SOURCES lib/session/core_rig.c WRAP pool_reported)
muster_unit(
  muster_worker
  lib/session/log_requests lib/session/results_pace lib/session/slow_link lib/session/worker_connect
  lib/session/worker_core SOURCES lib/session/core_rig.c)
muster_unit(muster_exec process/reaper SOURCES exec_rig.c WRAP kill poll)
muster_unit(
  muster_exec
  serve/serve_pool SOURCES exec_rig.c WRAP serve_child_tend pthread_cond_wait poll)
muster_unit(muster_exec exec/exec process/supervisor SOURCES exec_rig.c)
muster_unit(
  muster_exec
  app/read_watch job_io/capture job_io/progress_text job_io/serve_line lib/handler/live_log
  lib/handler/secrets process/no_shell)
muster_unit(
  "muster_worker;muster_client;fake_broker"
  lib/cpu_count lib/misuse lib/handler/pool lib/session/results lib/worker program)
muster_unit("muster_worker;muster_settings" settings SOURCES ${PROJECT_SOURCE_DIR}/worker/config.c)
target_compile_definitions(test_worker.program PRIVATE MUSTER_WORKER="$<TARGET_FILE:muster-worker>")
add_dependencies(test_worker.program muster-worker)
