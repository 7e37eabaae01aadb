muster_integration(data_sync moving moving_tables production_examples readme_uses table_walk
                   tutorial)
if(MUSTER_WEB)
  muster_integration(production)
endif()
