# Rows and records.
target_sources(
  muster_store PRIVATE
  attempts.c census.c checkpoints.c claim.c clients.c codec.c history.c history_index.c history_labels.c
  history_read.c ledger.c limit_rows.c meta.c page.c places.c record.c rows.c schedules.c
  state.c steps.c value_hash.c)
