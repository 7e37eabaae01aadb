muster_integration(conformance conformance_apps django nextjs python rails readme ruby sdk_command sdk_page sdk_unit)
muster_current(ruby.Unit runtimes sdk_unit)
muster_integration(celery.Tasks celery.Workers celery.OlderTasks celery.OlderWorkers)
muster_integration(celery_compared celery_kills celery_move.Newest celery_move.Installed)
muster_integration(celery_access.Newest celery_access.Installed celery_cancels celery_move.Keys)
muster_integration(celery_disturbed celery_pools.Newest celery_pools.Installed celery_sending.Newest
                   celery_sending.Installed celery_workers)
muster_integration(celery_deploys.Newest celery_deploys.Installed celery_pools.Descriptors)
muster_integration(bullmq bullmq_compared bullmq_disturbed bullmq_kills bullmq_offline
                   bullmq_blocked bullmq_history bullmq_random bullmq_schedulers)
muster_integration(bullmq_move.Killed bullmq_move.Move bullmq_move.OlderWeb)
muster_integration(sidekiq sidekiq_compared sidekiq_kills sidekiq_unchanged)
muster_integration(sidekiq_crashes sidekiq_deletes sidekiq_deploys sidekiq_disturbed
                   sidekiq_fetchers sidekiq_redis.Installed sidekiq_redis.Newer sidekiq_retries
                   sidekiq_unique sidekiq_web)
muster_integration(layer_hide layer_reads.Bullmq layer_reads.Celery layer_reads.Sidekiq)
muster_integration(conformance_steps released_libraries released_library_steps sdk_shards typescript)
muster_integration(conformance_outage conformance_spool conformance_spool_bad_input
                   conformance_spool_kills)
muster_integration(conformance_random_sagas conformance_sagas conformance_step_order
                   conformance_step_outage)
muster_integration(hung_jobs large_args python_spool python_worker queue_counts saga_page web_servers)
muster_integration(released_conformance.NewLibraries released_conformance.OldLibraries
                   released_conformance.LibrariesOfSixth released_conformance.LibrariesOfSeventh)
muster_integration(released_frameworks.Bullmq released_frameworks.BullmqOfSixth
                   released_frameworks.Celery released_frameworks.CeleryOfSixth
                   released_frameworks.Sidekiq released_frameworks.SidekiqOfSixth)
muster_integration(released_frameworks.BullmqOfSeventh released_frameworks.CeleryOfSeventh
                   released_frameworks.SidekiqOfSeventh)
muster_integration(released_no_room released_spool)
muster_integration(conformance_spool_expiry moving_bulk)
muster_integration(conformance_answers conformance_spool_stuck package_readmes sdk_refusals)
muster_integration(first_job.Python first_job.Ruby first_job.TypeScript)
muster_integration(failures.ActiveJob failures.Bullmq failures.Celery failures.Django
                   failures.OlderCelery failures.Page failures.Python failures.Ruby failures.Sidekiq
                   failures.TypeScript)
muster_integration(framework_retries.Rails framework_retries.MixedRails
                   framework_retries.MixedCelery framework_retries.MixedCeleryOnOldBroker)
# These compute instead of waiting, so each counts as two tests.
set_tests_properties(integration.nextjs integration.released_libraries PROPERTIES PROCESSORS 2)
# Unless it starts first, it finds two free slots only at the end, and then runs alone.
set_tests_properties(integration.nextjs PROPERTIES COST 1000)
# These mostly repeat the newest Celery's tests with an older one.
muster_nightly(integration.celery.OlderTasks integration.celery.OlderWorkers
               integration.celery_move.Installed integration.celery_pools.Installed
               integration.failures.OlderCelery integration.celery_access.Installed
               integration.celery_deploys.Installed integration.celery_sending.Installed)
# Slow tests of rare cases.
muster_nightly(integration.bullmq_disturbed integration.celery_disturbed
               integration.sidekiq_disturbed integration.bullmq_move.Move
               integration.bullmq_move.OlderWeb integration.conformance_spool_stuck
               integration.sdk_shards integration.framework_retries.MixedCelery
               integration.framework_retries.MixedCeleryOnOldBroker)
if(PQ_FOUND)
  muster_integration(postgres_step_kills sql_database)
endif()
