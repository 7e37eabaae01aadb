# Who gets which job, and what becomes of it.
target_sources(
  muster_core PRIVATE
  change.c dispatch.c due.c faults.c health.c idle.c jobs.c lanes.c marks.c may_start.c meter.c
  out.c rights.c runclock.c sessions.c view.c why.c window.c)
