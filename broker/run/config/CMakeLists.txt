# The settings of musterd.
target_sources(muster_run PRIVATE config.c endpoint.c key_files.c options.c)
