"""A job's durable steps on muster web's page: the time line, signals, and who may send them."""
from lib import wire
from lib.main import main
from lib.page import PageCase
from lib.stepped_job import SteppedJob
from lib.web_access import TokenCase

WEEK_MS = 7 * 86400 * 1000


class Page(TokenCase, PageCase):
    def ask(self, method, path, body=None, **headers):
        return super().ask(method, path, body, **(headers or self.by("operate")))

    def test_from_the_first_step_to_the_last(self):
        job = SteppedJob(self, "order")
        job.write("invoice", result="x" * 2000, took_ms=20)
        job.fail_at("charge", "declined")
        job.write("charge", result={"paid": "<b>12</b>"})
        job.wait_at("cool-off", "sleep", timeout_ms=WEEK_MS)

        def advance_to_step(name, step_type, **more):
            job.next_run()
            job.wait_at(name, step_type, **more)

        def approve_elsewhere():
            self.post(f"/v1/jobs/{job.id}/signals", {"name": "approved", "value": "first"})
            advance_to_step("paid", "wait")

        def advance_to_call_step():
            advance_to_step("ship", "call")
            steps = self.get(f"/v1/jobs/{job.id}")["steps"]
            self.post("/v1/jobs", {"kind": "none", "batch": f"{job.id}/{steps[-1]['origin']}"}, 201)

        def park_at_mail_step():
            self.post(f"/v1/jobs/{job.id}/signals", {"name": "ship", "value": []})
            job.next_run()
            job.write("mail", state="open", error={"code": "E", "message": "no such address"})
            job.end_run(wire.PARKED, code="E", message="no such address")

        self.browse("steps.js", job.id, *self.tokens.values(), steps={
            "wait for the approval": lambda: advance_to_step("approved", "wait",
                                                             timeout_ms=WEEK_MS),
            "approve elsewhere": approve_elsewhere,
            "wait for the address": lambda: advance_to_step("address", "wait"),
            "call": advance_to_call_step, "park": park_at_mail_step})
        self.assertNotIn("steps", self.get(f"/v1/jobs/{job.id}"))

    def test_a_thousand_steps(self):
        job = SteppedJob(self, "import")
        job.write("first", state="open", error={"code": "E", "message": "still failing"})
        for number in range(2, 1000):
            job.write(f"page {number}", result=number)
        job.wait_at("w" * 128, "wait")
        self.browse("many_steps.js", job.id, self.tokens["submit"],
                    steps={"cancel": lambda: self.muster("cancel", job.id)})


if __name__ == "__main__":
    main(browser=True)
