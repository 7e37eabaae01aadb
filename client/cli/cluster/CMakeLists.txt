# Commands about brokers, queues, workers and keys.
target_sources(
  muster_cli PRIVATE
  cmd_backup.c cmd_brokers.c cmd_defaults.c cmd_health.c cmd_keygen.c cmd_limits.c cmd_monitor.c
  cmd_state.c cmd_web.c cmd_web_token.c cmd_workers.c defaults.c event_text.c limit_file.c monitor.c
  role_options.c scope_changes.c scope_file.c totals.c)
