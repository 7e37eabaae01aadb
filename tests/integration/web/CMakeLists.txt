muster_integration(web_token)
if(NOT MUSTER_WEB)
  return()
endif()
muster_integration(web_access web_api web_batches web_browser web_cron web_details web_errors
                   web_events web_find web_history web_http web_jobs web_limits web_lost web_metrics
                   web_page web_people web_pictures web_recurring web_shards web_tenants web_views)
muster_integration(web_body_limit web_large_bodies web_large_jobs web_lifetime web_wrong_bodies)
muster_integration(web_mounted web_schedules)
muster_integration(web_no_room web_shard_away)
muster_integration(web_shard_orders web_steps)
muster_integration(web_commands)
muster_integration(web_hide web_kinds web_page_kinds)
muster_integration(web_copies web_page_large web_page_steps web_reads web_reports web_search)
