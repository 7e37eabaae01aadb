# Tables, progress, questions and live screens in a terminal.
target_sources(muster_cli PRIVATE job_progress.c progress.c prompt.c screen.c table.c width.c)
