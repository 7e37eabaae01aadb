# muster scheduler.
add_library(
  muster_scheduler STATIC
  agenda.c arrears.c file_watch.c fire_message.c publish.c scheduler.c session.c)
target_link_libraries(muster_scheduler PUBLIC muster_schedules muster_client)
