SECRET_KEY = "only for tests"
INSTALLED_APPS = ["shop", "muster.django"]
# The tests share the first database with the worker.
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "db.sqlite3",
                         "OPTIONS": {"init_command": "PRAGMA synchronous=OFF"},
                         "TEST": {"NAME": "db.sqlite3"}},
             "ledger": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}}
TASKS = {"default": {"BACKEND": "muster.django.Backend", "QUEUES": ["default", "mail"],
                     "OPTIONS": {"max_attempts": 2, "backoff": "fixed:1ms"}},
         "immediate": {"BACKEND": "django.tasks.backends.immediate.ImmediateBackend"}}
