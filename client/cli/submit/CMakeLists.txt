# muster submit.
target_sources(
  muster_cli PRIVATE
  args_input.c cmd_submit.c file_results.c key_holder.c refusals.c retype.c submit_file.c
  submit_single.c)
