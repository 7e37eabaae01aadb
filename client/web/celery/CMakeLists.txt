# What muster web knows of Celery.
target_sources(muster_web PRIVATE command_scope.c worker_scope.c)
