# The settings of musterd.
target_sources(muster_run PRIVATE config.c endpoint.c options.c)
