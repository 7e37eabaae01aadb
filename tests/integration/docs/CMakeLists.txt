muster_integration(data_sync moving table_walk tutorial)
