# When a rule is due. Pure, except for reading tzdata.
add_library(
  muster_cron STATIC
  cron_field.c cron_from_english.c cron_from_interval.c cron_hints.c cron_next.c cron_parse.c
  cron_quartz.c crontab_detect.c occurrence.c plan.c plan_of.c)
target_link_libraries(muster_cron PUBLIC muster_proto)
add_subdirectory(zone)
