# The past, for charts.
target_sources(
  muster_web PRIVATE
  calendar.c calendar_file.c calendar_serve.c queues.c queues_file.c queues_serve.c sampler.c
  workers.c workers_serve.c)
