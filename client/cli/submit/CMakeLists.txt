# muster submit.
target_sources(
  muster_cli PRIVATE
  args_input.c bulk_timeout.c cmd_submit.c duplicate_key.c file_format.c file_results.c
  line_errors.c rerun_hint.c submit_batch.c submit_file.c submit_single.c)
