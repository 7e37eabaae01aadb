# Groups and job batches: which of their jobs become ready, and when.
target_sources(muster_store PRIVATE
  counts.c flow_index.c flow_rows.c gate.c groups.c job_batch_rows.c job_batch_submit.c
  job_batch_waiters.c job_batches.c mixed.c ops_unblock.c rejoin.c supersede.c)
