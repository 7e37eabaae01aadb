# --serve: processes that stay for many jobs.
target_sources(
  muster_exec PRIVATE
  serve.c serve_child.c serve_line.c serve_log_text.c serve_outcome.c serve_pool.c)
