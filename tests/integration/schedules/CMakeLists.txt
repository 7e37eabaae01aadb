muster_integration(schedule_answers schedule_check schedule_commands schedule_dst schedule_files
                   schedule_kills schedule_next schedule_pages schedule_runs scheduler zone_links
                   zones)
set_tests_properties(integration.zones PROPERTIES ENVIRONMENT ZONE_DUMP=$<TARGET_FILE:zone_dump>)
