# Time zones.
target_sources(
  muster_cron PRIVATE
  zone.c zone_aliases.c zone_file.c zone_names.c zone_rule.c zones.c)
