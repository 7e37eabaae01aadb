# The worker's side of libmuster.
add_library(muster_worker STATIC cpu_count.c link.c queue_list.c worker.c worker_loop.c)
target_link_libraries(muster_worker PUBLIC muster_proto muster_conn Threads::Threads)
target_include_directories(muster_worker PUBLIC ${PROJECT_SOURCE_DIR}/client/include)
add_subdirectory(handler)
add_subdirectory(session)
