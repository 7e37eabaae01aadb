# What handlers share.
target_sources(
  muster_web PRIVATE
  admission.c audit.c body_limit.c pending.c redact.c retry_delay.c
  submit_queue.c token_scope.c)
