muster_integration(allocations backup bad_frames bad_start batch_kills broker bursts crash_loop
                   crowds data_directory deadlines disk_full feed_gaps figures handler_log health
                   limit_kills monitor notify oracle peers restart salvage salvage_headless
                   salvage_seeded sleep small_disk stored_steps time_filters waiting_memory
                   write_back)
set_tests_properties(integration.salvage_headless PROPERTIES
                     ENVIRONMENT PAGE_SIZE_LIBRARY=$<TARGET_FILE:page_size>)
set_tests_properties(integration.allocations PROPERTIES
                     ENVIRONMENT COUNT_MALLOC=$<TARGET_FILE:count_malloc>)
set_tests_properties(integration.health PROPERTIES ENVIRONMENT HOLD_SYNC=$<TARGET_FILE:hold_sync>)
muster_nightly(integration.salvage_seeded) # a slow test of a rare case
