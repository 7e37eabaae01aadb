# muster-worker.
foreach(folder lib process job_io exec serve app)
  add_subdirectory(${folder})
endforeach()

add_executable(
  muster-worker config.c drain_status.c handlers.c main.c options.c own_secrets.c working_dir.c)
target_link_libraries(muster-worker PRIVATE muster_exec muster_settings)
