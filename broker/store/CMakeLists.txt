# The store: opening it, and committing batches.
add_library(
  muster_store STATIC
  boot.c boot_schedules.c job_map.c retain.c retain_history.c room.c serving_lease.c store.c)
target_link_libraries(muster_store PUBLIC muster_model)
foreach(folder engine lmdb wal tables flow ops backup salvage pg)
  add_subdirectory(${folder})
endforeach()
