SECRET_KEY = "only for tests"
INSTALLED_APPS = ["shop", "muster.django"]
# The tests share their database with the worker.
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "db.sqlite3",
                         "TEST": {"NAME": "db.sqlite3"}}}
TASKS = {"default": {"BACKEND": "muster.django.Backend", "QUEUES": ["default", "mail"],
                     "OPTIONS": {"max_attempts": 2, "backoff": "fixed:1ms"}}}
