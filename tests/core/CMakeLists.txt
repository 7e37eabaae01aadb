# The core in virtual time, against the store in memory.
add_library(core_harness STATIC ../lib/harness.c ../lib/events.c ../lib/say.c ../lib/say_schedules.c
            ../lib/schedule_text.c check.c)
target_link_libraries(core_harness PUBLIC muster_core store_mem PRIVATE muster_flags)

add_executable(core_trace trace/trace.c trace/trace_words.c trace/trace_names.c
               trace/trace_peers.c trace/trace_schedules.c trace/trace_broker.c
               trace/trace_failures.c)
target_link_libraries(core_trace PRIVATE core_harness sweep_store muster_flags)
foreach(name core_new core_step core_sent store_open_mem store_boot store_commit)
  target_link_options(core_trace PRIVATE LINKER:--wrap=${name})
endforeach()
set_target_properties(core_trace PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)
file(GLOB traces CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/traces/*.trace)
foreach(trace ${traces})
  get_filename_component(name ${trace} NAME_WE)
  add_test(NAME core.${name} COMMAND core_trace ${trace})
  set_tests_properties(core.${name} PROPERTIES LABELS core)
endforeach()
add_test(NAME core.failures COMMAND core_trace --fail ${traces})
set_tests_properties(core.failures PROPERTIES LABELS "core;slow" COST 10)
list(SUBLIST traces 0 12 some_traces)
muster_brief(core.failures core_trace --fail ${some_traces})
