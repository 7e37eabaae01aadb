if(NOT PQ_FOUND)
  return()
endif()
muster_integration(key_args_sql pair pair_health postgres postgres_away postgres_connections
                   postgres_disk postgres_kills postgres_moves postgres_page postgres_released
                   postgres_steps sql_groups sql_inbox sql_jobs sql_schema sql_views
                   older_standby pair_keys sql_expiry)
if(MUSTER_WEB)
  muster_integration(option_rules postgres_web sql_cleanups sql_lifetime standby_guide)
  muster_integration(postgres_no_room replaced_broker)
endif()
muster_integration(postgres_memory postgres_reserve standby_start wrong_store)
muster_integration(fence fence_released hung_broker random_stalls slow_storage)
set_tests_properties(integration.random_stalls PROPERTIES TIMEOUT 3600) # for MUSTER_STALLS=50
muster_nightly(integration.postgres_memory integration.random_stalls) # slow tests of rare cases
