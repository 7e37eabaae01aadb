"""The settings of a Django project whose task is in store/."""
SECRET_KEY = "test"
INSTALLED_APPS = ["muster.django", "store"]
TASKS = {"default": {"BACKEND": "muster.django.Backend"}}
