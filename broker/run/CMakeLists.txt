# The loop that connects core, store and sockets.
add_library(
  muster_run STATIC
  admission.c audit.c boot_schedules.c broker.c connections.c drops.c log.c loop.c offline.c
  preflight.c probe.c resources.c slow_store.c start.c store_thread.c)
target_link_libraries(
  muster_run
  PUBLIC muster_store muster_core muster_net PRIVATE Threads::Threads)
foreach(folder config in out pg)
  add_subdirectory(${folder})
endforeach()
