muster_integration(batch_commands delete failure_handlers flags held_back queue_delete signal
                   handle_cancelled cleanups slow_clients slow_commits step_messages versions)
muster_integration(file_lists large_lists pipeline_reports repeated_options review slow_answers)
muster_integration(kinds top)
muster_integration(bulk cancel_all clients commands completion defaults duplicates files freed_keys
                   import job_options key_args library limit_commands limit_messages max_waiting
                   order orders retry retry_now shards shards_as_one shown_groups temporary_keys
                   threads unique waiting widths zero_options)
