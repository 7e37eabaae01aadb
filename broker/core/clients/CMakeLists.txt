# What submitters say.
target_sources(
  muster_core PRIVATE
  clients.c defaults.c dones.c failure_handlers.c lane_for.c limit_requests.c request_checks.c
  submit_expiry.c submits.c waiters.c)
