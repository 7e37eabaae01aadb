# What handlers share.
target_sources(
  muster_web PRIVATE
  admission.c audit.c hide.c pause.c pending.c scope.c submit_queue.c)
