# The interface to ordered keys and values, and files.
target_sources(muster_store PRIVATE engine.c files.c recorder.c write_set.c)
