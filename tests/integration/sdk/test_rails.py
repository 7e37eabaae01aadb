"""The Active Job adapter under `muster dev`. Most cases are in rails/cases.rb."""
import json
import urllib.request

from lib import rails
from lib.cluster import Case
from lib.main import main

GEMS = ("railties", "activejob", "activerecord", "actionmailer", "sqlite3", "puma")


class Rails(Case):
    broker_first = False

    def run_cases(self, newer: bool) -> None:
        environment = rails.environment(*GEMS, newer=newer)
        self.app = rails.application(self.cluster.folder / "app")
        dev = self.cluster.start("dev", [rails.LIBRARY / "exe/muster", "dev",
                                         "--listen=127.0.0.1:0"], environment, cwd=self.app)
        self.url = dev.wait_ready(r"ready url=(\S+)")[1]
        cases = self.cluster.start("cases", ["ruby", "cases.rb"], {
            **environment, "MUSTER_URL": self.url, "RAILS_ENV": "test"}, cwd=self.app)
        self.assertEqual(cases.wait(120), 0, cases.out() + cases.log())
        self.assertIn("0 failures, 0 errors, 0 skips", cases.out())

    def result(self, kind: str) -> object:
        with urllib.request.urlopen(f"{self.url}/v1/jobs", json.dumps({"kind": kind}).encode(),
                                    timeout=40) as answer:
            job = json.load(answer)["id"]
        with urllib.request.urlopen(f"{self.url}/v1/jobs/{job}?wait=30s", timeout=40) as answer:
            return json.load(answer).get("result")

    def test_debians_rails_and_reloading(self) -> None:
        self.run_cases(newer=False)
        source = self.app / "app/jobs/shop.rb"
        source.write_text(source.read_text().replace('"old"', '"new"'))
        self.assertEqual(self.result("Shop::PlainJob"), ["new", True, None])
        (self.app / "app/jobs/added_job.rb").write_text(
            "class AddedJob; include Muster::Job; def perform = 1; end\n")
        self.assertEqual(self.result("AddedJob"), 1)

    def test_rails_7_2(self) -> None:
        self.run_cases(newer=True)


if __name__ == "__main__":
    main()
