muster_integration(allocations backup bad_frames bad_start batch_kills broker crash_loop crowds
                   data_directory disk_full feed_gaps figures handler_log health limit_kills
                   monitor notify oracle peers restart salvage salvage_seeded sleep small_disk
                   stored_steps)
set_tests_properties(integration.allocations PROPERTIES
                     ENVIRONMENT COUNT_MALLOC=$<TARGET_FILE:count_malloc>)
set_tests_properties(integration.health PROPERTIES ENVIRONMENT HOLD_SYNC=$<TARGET_FILE:hold_sync>)
