# The simulated cluster.
add_executable(
  simulate
  batch_peer.c client_peer.c deliver.c flow_peer.c hooks.c random.c scheduler_peer.c show.c
  worker_peer.c model/model.c model/model_batches.c model/model_flow.c model/model_limits.c
  model/model_schedules.c model/model_starts.c)
target_link_libraries(simulate PRIVATE core_harness muster_flags)
set_target_properties(simulate PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
add_test(NAME core.simulate COMMAND simulate 1 100)
set_tests_properties(core.simulate PROPERTIES LABELS "core;slow" COST 10)
