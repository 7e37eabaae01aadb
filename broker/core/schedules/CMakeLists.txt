# Schedules and their verdicts.
target_sources(muster_core PRIVATE fire.c judge.c runs.c schedule_files.c
               schedule_list.c schedules.c)
