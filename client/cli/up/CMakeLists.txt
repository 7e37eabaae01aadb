# muster up and muster dev.
target_sources(
  muster_cli PRIVATE
  addresses.c cmd_up.c config_file.c conflicts.c data_dir.c dev.c dev_log.c discovery.c imports.c job_lines.c part.c
  part_args.c project.c relay.c source_watch.c stale_settings.c supervise.c waiting_jobs.c)
