# Tables and progress in a terminal.
target_sources(muster_cli PRIVATE job_progress.c progress.c table.c)
