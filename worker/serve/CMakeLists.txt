# --serve: processes that stay for many jobs.
target_sources(muster_exec PRIVATE serve.c serve_child.c serve_messages.c serve_pool.c)
