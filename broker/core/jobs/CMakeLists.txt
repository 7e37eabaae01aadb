# Who gets which job, and what becomes of it.
target_sources(
  muster_core PRIVATE
  breakers.c change.c dispatch.c due.c flight.c holds.c idle.c ignore_reasons.c jobs.c kind_meter.c lanes.c
  limiter.c marks.c may_start.c meter.c out.c pace.c runclock.c sessions.c set_aside.c
  start_failures.c suspects.c unblock.c window.c)
