# What submitters say.
target_sources(
  muster_core PRIVATE
  clients.c defaults.c dones.c limit_requests.c request_checks.c submits.c waiters.c)
