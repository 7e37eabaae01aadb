# Schedules, for the scheduler, the command line and the web.
add_library(
  muster_schedules STATIC
  answers.c backfill.c entries_file.c entry.c entry_json.c entry_view.c entry_zone.c status.c
  survey.c trigger.c)
target_link_libraries(muster_schedules PUBLIC muster_client muster_cron muster_settings)
