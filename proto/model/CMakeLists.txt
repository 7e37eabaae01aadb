# Nouns that both ends of the wire share.
target_sources(
  muster_base PRIVATE
  access.c backoff.c backoff_parse.c expiry.c job_batch_names.c job_state.c rate.c schedule.c
  step.c traceparent.c)
