"""A job's durable steps on muster web's page: the time line, signals, and who may send them."""
from lib import wire
from lib.main import main
from lib.page import PageCase
from lib.stepped_job import SteppedJob
from lib.web_access import TokenCase

WEEK_MS = 7 * 86400 * 1000


class Page(TokenCase, PageCase):
    flags = ("--hide=password",)

    def ask(self, method, path, body=None, **headers):
        return super().ask(method, path, body, **(headers or self.auth_header("operate")))

    def test_from_the_first_step_to_the_last(self):
        job = SteppedJob(self, "order")
        job.write_step("invoice", result="x" * 2000, took_ms=20)
        job.fail_step_and_await_retry("charge", "declined")
        job.write_step("charge", result={"paid": "<b>12</b>"})
        job.snooze_at_step("cool-off", "sleep", timeout_ms=WEEK_MS)

        def advance_to_step(name, step_type, **more):
            job.await_next_run()
            job.snooze_at_step(name, step_type, **more)

        def approve_and_advance():
            self.post(f"/v1/jobs/{job.id}/signals", {"name": "approved", "value": "first"})
            advance_to_step("paid", "wait")

        def advance_to_call_step():
            job.await_next_run()
            origin = job.write_step("ship", "call", "open")["origin"]
            self.post("/v1/jobs", {"kind": "none", "batch": f"{job.id}/{origin}"}, 201)
            job.snooze_at_step("ship", "call")

        def park_at_mail_step():
            self.post(f"/v1/jobs/{job.id}/signals", {"name": "ship", "value": []})
            job.await_next_run()
            job.write_step("mail", state="open", error={"code": "E", "message": "no such address"})
            job.end_run(wire.PARKED, code="E", message="no such address")

        self.run_browser_script("steps.js", job.id, *self.tokens.values(), steps={
            "wait for the approval": lambda: advance_to_step("approved", "wait",
                                                             timeout_ms=WEEK_MS),
            "approve elsewhere": approve_and_advance,
            "wait for the address": lambda: advance_to_step("address", "wait"),
            "call": advance_to_call_step, "park": park_at_mail_step})
        self.assertNotIn("steps", self.get(f"/v1/jobs/{job.id}"))

    def test_a_saga(self):
        job, children = SteppedJob(self, "trip", on_failure="undo", handle_cancelled=True), []
        job.write_step("a&b +", result={"password": "sesame", "text": "x" * 2000})
        for name, state, code, message in (("draft", "open", "given_up", "TimeoutError: slow"),
                                           ("label", "failed", "unstored", "a socket"),
                                           ("hotel", "open", "last_try", None)):
            job.write_step(name, state=state, error={"code": f"muster.{code}", "message": message})
        job.write_step("approved", "wait", "open", timeout_ms=0)  # Its signal can still be sent.

        def wait(name="answer"):
            job.snooze_at_step(name, "wait", signals=["approved", "rejected"])

        def wait_again():
            job.await_next_run()
            wait("appeal")

        def call():
            job.await_next_run()
            origin = job.write_step("ship", "call", "open")["origin"]
            children.append(SteppedJob(self, "parcel", batch=f"{job.id}/{origin}"))
            job.snooze_at_step("ship", "call")

        def park():
            self.muster("signal", job.id, "ship", "[]")
            job.await_next_run()
            job.end_run(wire.PARKED, code="E")

        self.run_browser_script("saga.js", job.id, self.tokens["operate"], steps={
            "wait": wait, "wait again": wait_again, "call": call, "park": park,
            "park the child": lambda: children[0].end_run(wire.PARKED, code="E",
                                                          message="no such street")})

    def test_a_thousand_steps(self):
        job = SteppedJob(self, "import")
        job.write_step("first", state="open", error={"code": "E", "message": "still failing"})
        for number in range(2, 1000):
            job.write_step(f"page {number}", result=number)
        job.snooze_at_step("w" * 128, "wait")
        self.run_browser_script("many_steps.js", job.id, self.tokens["submit"],
                                steps={"cancel": lambda: self.muster("cancel", job.id)})


if __name__ == "__main__":
    main(browser=True)
