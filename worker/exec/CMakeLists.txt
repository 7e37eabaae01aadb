# --exec: a command for each job.
target_sources(muster_exec PRIVATE exec.c)
