"""The mounted page of docs/django.md, in a project with the middleware of `startproject`."""
from asgiref.sync import async_to_sync
from django.contrib.auth.models import User
from django.test import AsyncClient, Client, TestCase, modify_settings, override_settings

import muster

OWN = {"Origin": "http://testserver"}
PAUSE = "/admin/jobs/v1/queues/mail~eu/pause"


@override_settings(MUSTER_SEND_IN_TESTS=True)
class Page(TestCase):
    def request_functions(self, user=None):
        """Yields a function that makes requests, for WSGI and for ASGI."""
        for cls, wrap in (Client, lambda call: call), (AsyncClient, async_to_sync):
            client = cls(enforce_csrf_checks=True)
            if user:
                client.force_login(user)
            yield lambda method, path, **more: wrap(getattr(client, method))(path, **more)

    def test_staff(self):
        for ask in self.request_functions(User.objects.create(username="zoë", is_staff=True)):
            self.assertContains(ask("get", "/admin/jobs/"), "<title>muster</title>")
            self.assertEqual(ask("post", PAUSE, headers={"Origin": "http://a"}).status_code, 403)
            self.assertEqual(ask("get", "/admin/jobs/v1/%2e%2e/metrics").status_code, 400)
            job = ask("post", "/admin/jobs/v1/jobs", headers=OWN, content_type="application/json",
                      data={"kind": "idle", "queue": "mail/eu", "args": "é"}).json()
            self.assertEqual(muster.get_job(job["id"]).args, "é")
            paused = ask("post", PAUSE, headers=OWN, data="", content_type="text/plain")
            self.assertEqual(paused.status_code, 200, paused.content)
        self.assertIn("mail/eu", [queue.queue for queue in muster.list_queues() if queue.paused])
        self.assertIn("zoë", str(muster.api("GET", "orders")))

    def test_others(self):
        for user in None, User.objects.create(username="customer"):
            for ask in self.request_functions(user):
                for path in "", "home", "v1/jobs", "v1/events":
                    self.assertEqual(ask("get", f"/admin/jobs/{path}").status_code, 404)
                self.assertEqual(ask("post", PAUSE, headers=OWN).status_code, 404)

    @modify_settings(MIDDLEWARE={
        "append": "django.contrib.auth.middleware.LoginRequiredMiddleware"})
    def test_the_login_middleware_comes_first(self):
        self.assertIn("/login/", self.client.get("/admin/jobs/").url)
