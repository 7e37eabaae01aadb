# muster import.
target_sources(muster_cli PRIVATE cmd_import.c rejected.c sending.c slices.c spool.c)
