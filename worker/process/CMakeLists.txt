# Starting and ending processes.
add_library(
  muster_exec STATIC
  environment.c idle_reapers.c launch.c no_shell.c pipes.c reaper.c shell.c spawn_request.c
  supervisor.c tree.c)
target_link_libraries(muster_exec PUBLIC muster_worker)
