"""Runs the saga of docs/examples/saga with the real programs."""
import pathlib
import shutil

from lib import sdk
from lib.main import main
from lib.pages import FENCED, TOP
from lib.programs import wait_for
from lib.web import WebCase

PAGE = (TOP / "docs/examples/saga/README.md").read_text(encoding="utf-8")
SAGA = FENCED.findall(PAGE)[0][1]
SERVICES = pathlib.Path(__file__).resolve().parent / "apps/services.ts"
PROGRAM = """import { configure } from "muster-jobs";
import { work } from "muster-jobs/worker";
import * as jobs from "./saga.js";
const [backoff, url] = process.argv.slice(2);
configure({ url, hooks: [{ submit: (job, next) => ((job.options.backoff = backoff), next()) }] });
if (url) jobs.fulfil.submit({ order: 7 }).then(({ id }) => console.log(id));
else work(Object.values(jobs));
"""


class Saga(WebCase):
    broker_first = False  # This test starts no worker with --exec.
    settings = {"heartbeat": "5s", "lease": "60s"}

    @classmethod
    def setUpClass(cls):
        sdk.skip_without_node_tools()

    def start_web(self, *flags):
        self.cluster.start_broker()
        super().start_web(*flags)

    def place_order(self, saga=SAGA, refuse="", backoff="fixed:1ms"):
        folder = self.cluster.folder
        shutil.copy(SERVICES, folder)
        for name, text in ("saga.ts", saga), ("main.ts", PROGRAM), ("7.notes", ""):
            (folder / name).write_text(text)
        self.refuse(refuse)
        sdk.run_for_stdout("node_modules/.bin/esbuild", folder / "main.ts", "--bundle",
                           "--platform=node", "--target=node20", f"--outfile={folder}/main.cjs",
                           "--alias:muster-jobs=./src/node.ts",
                           "--alias:muster-jobs/worker=./src/worker.ts", cwd=sdk.LIBRARY)
        self.cluster.start_worker(f"--app=exec node {folder}/main.cjs {backoff}",
                                  environment={"MUSTER_URL": self.url, "ORDERS": str(folder)})
        return self.submit_saga(backoff)

    def submit_saga(self, backoff="fixed:1ms"):
        program = self.cluster.folder / "main.cjs"
        job_id = sdk.run_for_stdout("node", program, backoff, self.url).strip()
        self.path = f"/v1/jobs/{job_id}"
        return job_id

    def refuse(self, work):
        (self.cluster.folder / "7.refuse").write_text(work)

    def signal(self, name):
        self.post(f"{self.path}/signals", {"name": name})

    def expect_work(self, expected):
        def read():
            return (self.cluster.folder / "7.notes").read_text().split()
        wait_for(lambda: len(read()) >= len(expected.split()), expected)
        self.assertEqual(read(), expected.split())

    def expect_end(self, state, work):
        job = self.get(f"{self.path}?wait=50s")
        self.assertEqual(job["state"], state, job)
        self.expect_work(work)
        return job

    def test_approved_after_a_reminder(self):
        self.place_order(SAGA.replace('"2d"', 'round === 1 ? "50ms" : "2d"'))
        self.expect_work("charge ask ask")
        self.signal("approved")
        self.assertEqual(self.expect_end("completed", "charge ask ask ship")["result"], "shipped")

    def test_declined_card(self):
        self.place_order(refuse="charge")
        job = self.expect_end("parked", "stop refund apologize")
        self.assertEqual(len(job["attempts"]), 3)
        self.assertIn("cannot charge", job["error"]["message"])

    def test_rejected(self):
        self.place_order()
        self.signal("rejected")
        self.expect_end("completed", "charge ask stop refund")

    def test_failed_shipment_and_a_new_start(self):
        self.place_order(refuse="ship")
        self.signal("approved")
        undone = "charge ask stop refund apologize"
        self.assertIn("cannot ship", self.expect_end("parked", undone)["error"]["message"])
        self.refuse("")
        self.post(f"{self.path}/retry?from_start=true&new_keys=true")
        self.signal("approved")
        self.expect_end("completed", f"{undone} charge ask ship")

    def test_cancelled(self):
        self.place_order()
        self.expect_work("charge ask")
        self.post(f"{self.path}/cancel")
        self.expect_end("cancelled", "charge ask stop refund apologize")

    def test_a_cancelled_duplicate_undoes_only_its_own_work(self):
        first = self.place_order()
        self.signal("approved")
        self.expect_end("completed", "charge ask ship")
        duplicate = self.submit_saga()
        self.expect_work("charge ask ship charge ask")
        self.post(f"{self.path}/cancel")
        self.expect_end("cancelled", "charge ask ship charge ask stop refund apologize")
        for job, work in (first, "charge ship"), (duplicate, "charge stop refund"):
            notes = self.cluster.folder / f"{job}.notes"
            self.assertEqual(notes.read_text().split(), work.split())

    def test_cancelled_while_the_shipment_is_pending(self):
        def find_failed_shipments():
            return [job for job in self.get("/v1/jobs?kind=order.ship")["jobs"] if job["failures"]]

        self.place_order(refuse="ship", backoff="fixed:1h")
        self.signal("approved")
        shipment, = wait_for(find_failed_shipments, "the shipment waits for its retry")
        self.post(f"{self.path}/cancel")
        handler, = self.get("/v1/jobs?kind=order.fulfil:failed")["jobs"]
        wait_for(lambda: self.get(f"/v1/jobs/{handler['id']}")["attempts"], "the handler has run")
        self.refuse("")
        self.post(f"/v1/jobs/{shipment['id']}/run-now")
        self.expect_end("cancelled", "charge ask ship stop refund apologize")


if __name__ == "__main__":
    main()
