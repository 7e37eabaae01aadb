# Tables, progress and questions in a terminal.
target_sources(muster_cli PRIVATE job_progress.c progress.c prompt.c table.c)
