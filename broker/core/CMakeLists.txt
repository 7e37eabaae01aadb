# The pure core: events in, actions out.
add_library(muster_core STATIC boot.c core.c on_stored.c on_stored_change.c)
target_link_libraries(muster_core PUBLIC muster_model)
foreach(folder jobs inspect workers clients schedules requests)
  add_subdirectory(${folder})
endforeach()
