# A whole cluster in virtual time.
file(GLOB sources CONFIGURE_DEPENDS *.c model/*.c oracle/*.c slow/*.c)
add_executable(simulate ${sources})
target_link_libraries(
  simulate PRIVATE core_harness muster_run muster_worker muster_scheduler muster_flags)
set_target_properties(simulate PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/tests)

# Calls of these go to INSTEAD_OF(name). The simulator also has its own conn.c, loop.c and
# store_thread.c, so that the linker does not take those from the libraries.
set(replaced
    clock_gettime eventfd gethostname getpid getrandom poll read write
    pthread_cond_timedwait pthread_create pthread_join
    transport_context zmq_ctx_term zmq_msg_recv router_counter router_receive router_send
    router_owns_fd router_source_fd socket_bytes_received socket_disconnect socket_identity
    feed_endpoint feed_flush feed_turn feed_watched core_sent log_line log_write
    probe_record_heartbeat resources_memory history_move_row)
list(TRANSFORM replaced PREPEND -Wl,--wrap=)
target_link_options(simulate PRIVATE ${replaced})

add_test(NAME core.simulate COMMAND simulate --seeds 150 --thorough)
set_tests_properties(core.simulate PROPERTIES LABELS "core;slow" COST 30)
muster_brief(core.simulate simulate --seeds 40)
add_test(NAME core.usage COMMAND sh ${CMAKE_CURRENT_SOURCE_DIR}/usage.sh $<TARGET_FILE:simulate>
                                 $<TARGET_FILE:core_trace>)
set_tests_properties(core.usage PROPERTIES LABELS core)
