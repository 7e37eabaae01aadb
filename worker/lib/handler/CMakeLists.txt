# Running handlers: their threads, and what a handler has of its job.
target_sources(muster_worker PRIVATE job.c live_log.c pool.c report.c run.c secrets.c)
