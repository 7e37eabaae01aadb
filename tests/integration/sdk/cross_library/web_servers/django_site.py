"""A Django project in one file."""
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import transaction
from django.http import HttpResponse
from django.tasks import task
from django.urls import path

settings.configure(
    SECRET_KEY="only for tests", ALLOWED_HOSTS=["127.0.0.1"], ROOT_URLCONF=__name__,
    INSTALLED_APPS=["muster.django"], TASKS={"default": {"BACKEND": "muster.django.Backend"}},
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
application = get_wsgi_application()


@task
def send_mail(order):
    pass


def visit(request):
    if request.method == "GET":
        return HttpResponse("welcome")
    with transaction.atomic():
        send_mail.enqueue(request.GET["order"])
    return HttpResponse("thanks")


urlpatterns = [path("visit", visit)]
