# What people ask and order.
target_sources(
  muster_core PRIVATE
  cancel_all.c figures.c job_control.c kinds.c logs.c on_drain.c queue_delete.c requests.c revoke_keys.c
  steps.c)
