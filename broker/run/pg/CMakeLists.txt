# What runs only with PostgreSQL.
target_sources(
  muster_run PRIVATE
  fence.c intake.c intake_submit.c outage.c sql_views.c standby.c standby_keys.c
  standby_watch.c)
