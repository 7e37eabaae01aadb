# What can be seen of the core: its jobs, workers, figures and health.
target_sources(muster_core PRIVATE health.c look.c rights.c view.c waits.c worker_health.c)
