# Commands about schedules.
target_sources(
  muster_cli PRIVATE
  cmd_schedule_act.c cmd_schedule_backfill.c cmd_schedule_check.c cmd_schedule_history.c
  cmd_schedule_list.c cmd_schedule_next.c cmd_schedule_put.c cmd_schedule_show.c
  cmd_schedule_trigger.c cmd_scheduler.c entry_options.c ledger_page.c schedule_view.c schedules.c)
