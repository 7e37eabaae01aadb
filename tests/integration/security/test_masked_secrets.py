"""A handler that prints muster's tokens and keys does not pass them on to the job's readers."""
import json
import secrets

from lib.app import App
from lib.keys import Keys
from lib.main import main
from lib.programs import wait_for

MASK = "*" * 64
SERVE = """while read -r job; do
    id=$(echo "$job" | sed 's/.*"id":"\\([^"]*\\)".*/\\1/')
    echo "$ALL" >&2
    case $job in
    *fail*) answer='"park":{"code":"c","message":"'$ALL'"}' ;;
    *) answer='"ok":{"seen":"'$ALL'"}' ;;
    esac
    printf '{"id":"%s",%s}\\n' "$id" "$answer"
done"""


class MaskedSecrets(App):
    broker_first = False

    def setUp(self):
        super().setUp()
        keys = Keys(self.cluster)
        own = keys.add("own", "worker")
        self.cluster.environment |= {
            "MUSTER_SERVER_KEY": keys.broker.public,
            "MUSTER_KEY": f"{keys.admin.name} {keys.admin.public} {keys.admin.secret}"}
        self.cluster.start_broker()
        self.secrets = [secrets.token_hex(32), own.secret, keys.admin.secret, secrets.token_hex(32)]
        self.text = f"muster_{' '.join(self.secrets)} {own.public}"
        self.masked = f"muster_{' '.join([MASK] * 4)} {own.public}"
        self.flag = f"--key={own.path}"
        self.variables = {"ALL": self.text, "MUSTER_CHANNEL_TOKEN": self.secrets[-1],
                          "MUSTERD_STORE": "postgresql://muster:sesame@db/muster"}

    def start_commands(self, *flags):
        return self.launch_worker(self.flag, *flags, environment=self.variables)

    def assert_masked(self, worker, completed, parked):
        self.assertEqual(self.wait_state(completed, "completed")["result"], {"seen": self.masked})
        attempt = self.wait_state(parked, "parked")["attempts"][-1]
        self.assertEqual(attempt["message"], self.masked)
        self.assertIn(self.masked, attempt["log"])
        self.wait_for_log_text(worker, MASK)
        for secret in self.secrets:
            self.assertNotIn(secret, json.dumps(attempt) + worker.log())

    def test_exec(self):
        worker = self.start_commands(
            """--exec=good=printf '{"seen":"%s"}' "$ALL" """,
            '--exec=bad=echo "$ALL"; echo "log $ALL" >&3; env >&2; echo "$ALL" >&2; exit 65')
        parked = self.submit("bad")
        self.assert_masked(worker, self.submit("good"), parked)
        self.assertNotIn("MUSTERD_STORE", self.show(parked)["attempts"][-1]["log"])

    def test_serve(self):
        worker = self.start_commands(f"--serve=a={SERVE}")
        self.assert_masked(worker, self.submit("a"), self.submit("a", '"fail"'))

    def test_app(self):
        worker = self.start_app_worker(self.flag, environment=self.variables)
        halves = [{"log": self.text[:40]}, {"log": self.text[40:]}]
        self.assert_masked(
            worker, self.submit_with_args(answer={"ok": {"seen": self.text}}),
            self.submit_with_args(say=halves, answer={"park": {"code": "c", "message": self.text}}))

        job, pid = self.submit_and_wait_for_start(
            say=[{"progress": {"percent": 1, "text": self.text[:80]}}], gate="never")
        with open(f"/proc/{pid}/environ", encoding="utf-8") as environment:
            self.assertNotIn("MUSTERD_STORE", environment.read())
        progress = wait_for(lambda: self.show(job).get("progress"), "the job's progress")
        self.assertIn(f"muster_{MASK}", progress["text"])
        self.cluster.open_gate("never")


if __name__ == "__main__":
    main()
