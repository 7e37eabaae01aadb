# --app: processes that run many jobs at once.
target_sources(
  muster_exec PRIVATE
  app.c app_channel.c app_dispatch.c app_hello.c app_large_values.c app_parent.c
  app_processes.c app_run.c app_signals.c app_suspects.c app_tokens.c app_unresponsive.c
  app_withdraw.c read_watch.c start_marks.c)
