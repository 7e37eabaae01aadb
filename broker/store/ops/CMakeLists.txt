# One file for each kind of operation.
target_sources(
  muster_store PRIVATE
  id_walk.c ops_client.c ops_control.c ops_delete.c ops_end.c ops_groups.c ops_job_batches.c
  job_steps.c ops_list.c ops_match.c ops_overdue.c ops_page.c ops_show.c ops_steps.c ops_submit.c
  ops_update.c job_map_walk.c list_filter.c)
