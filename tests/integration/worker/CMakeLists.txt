muster_integration(app app_fd bad_reports descriptors dev drain exec exec_kills hosts launchers
                   lease logs long_jobs long_work max_silence_option queue_slots reload reports
                   serve slow_links stop_hooks unresponsive_app up up_settings workers)
muster_integration(existing_commands host_shutdown no_ping out_of_memory quiet releases rerun_alone
                   set_aside)
if(MUSTER_WEB)
  muster_integration(dev_discovery only_check up_access)
endif()
if(MUSTER_WEB AND PQ_FOUND)
  muster_integration(deploys up_platform)
endif()
