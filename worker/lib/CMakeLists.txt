# The worker's side of libmuster.
add_library(
  muster_worker STATIC
  clean.c cores.c held.c job.c link.c live_log.c log_questions.c pool.c report.c report_sender.c
  results.c run.c worker.c worker_core.c worker_loop.c)
target_link_libraries(muster_worker PUBLIC muster_proto muster_conn Threads::Threads)
target_include_directories(muster_worker PUBLIC ${PROJECT_SOURCE_DIR}/client/include)
