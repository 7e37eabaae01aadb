# How many due jobs may be on their way to the disk.
target_sources(muster_core PRIVATE pace.c)
