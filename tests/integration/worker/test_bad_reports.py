"""When a handler sends malformed reports, the job's log says so once, with the expected form, and
no job is stopped, slowed down or failed. Also tests `muster job`, which sends well-formed
reports."""
import json
import os
import shutil
import time
import unittest

from lib.cluster import Case
from lib.keys import KeyCase
from lib.main import main
from lib.programs import bin_folder, wait_for

NOBODY = 65534
RULES = {
    "lines": "muster: a line on descriptor 3 must be ",
    "progress": 'muster: report progress as "progress 420/1000 TEXT", "progress 420 TEXT" or '
                '"progress 42%"; '
                "received: much",
    "value": "muster: progress must look like ",
    "total": "muster: the total must be greater than 0; omit it if it is unknown",
    "backwards": "muster: progress went backwards; the newest value is used anyway; received: 3/10",
    "checkpoint": "muster: a checkpoint must be a single JSON value; keeping the previous "
                  "checkpoint; received: {page: 8}",
    "size": "muster: a checkpoint must not exceed 65,536 bytes; keeping the previous checkpoint.",
    "length": "muster: a line on descriptor 3 must be shorter than 394,240 bytes; received: xxxx",
    "other": 'muster: line ignored because its "id" does not match this job',
    "again": 'muster: "again" needs a duration such as 0s or 90s; received: soon',
    "hold": 'muster: "hold" needs a duration such as 30s, optionally followed by group, kind or '
            'queue',
}
CHILD = """
import json, sys
for line in sys.stdin:
    job = json.loads(line)["id"]
    for more in ({"id": "6h09ty3a00000", "checkpoint": 9}, {"progress": 7}, {"checkpoint": 1},
                 {"progress": {"done": 5, "total": 0}}, {"checkpoint": "x" * 70000},
                 {"progress": {"percent": 42}}, {"ok": "done"}):
        print(json.dumps({"id": job, **more}), flush=True)
"""


class Reports(Case):
    def run_script_as_job(self, script, state="completed", **environment):
        """Runs a script as a job, and returns the ended job and the lines of its log."""
        self.cluster.start_worker(kinds={"say": script}, slots=1,
                                  environment={"PATH": f"{bin_folder()}:/usr/bin:/bin",
                                               **environment})
        job = self.wait_state(self.submit("say"), state)
        return job, (job["attempts"][-1]["log"] or "").splitlines()

    def assert_complaints(self, log, *names):
        """Asserts that the log has exactly these complaints, each once."""
        self.assertEqual(len(log), len(names), log)
        for line, name in zip(log, names):
            self.assertEqual(line[:len(RULES[name])], RULES[name])


class Bad(Reports):
    def test_lines(self):
        """Valid lines between the malformed ones still take effect."""
        job, log = self.run_script_as_job(r"""
            say() { printf '%s\n' "$@" >&3; }
            say 'progres 1/2' 'progress much' 'progress 5/0' 'progress 7/10' 'progress 3/10 three'
            say '' 'progress 2/10 two' 'what?' 'checkpoint {"page": 7}' 'checkpoint {page: 8}'
            say 'again soon' 'progress little' 'hold 5s all'
            """)
        self.assert_complaints(log, "lines", "progress", "total", "backwards", "checkpoint",
                               "again", "hold")
        self.assertIn("; received: 5/0", log[2])
        self.assertEqual([job["progress"][key] for key in ("done", "total", "text")],
                         [2, 10, "two"])

    def test_what_is_too_long(self):
        job, log = self.run_script_as_job(r"""
            echo 'checkpoint 1' >&3
            { head -c 500000 /dev/zero | tr '\0' x; echo; } >&3
            { printf 'checkpoint "'; head -c 70000 /dev/zero | tr '\0' y; echo '"'; } >&3
            exit 65
            """, "parked")
        self.assert_complaints(log, "length", "size")
        self.assertEqual(job["checkpoint"], 1)

    def test_while_it_runs(self):
        """The complaint is in the log at once, but the failure's message is still the handler's own
        last line."""
        self.cluster.start_worker(kinds={"say": """printf 'half a line' >&2
            echo 'checkpoint {page: 8}' >&3; sh "$HANDLERS/gate.sh" gate; exit 3"""})
        job = self.submit("say", "--max-attempts", "1")
        log = ["half a line", RULES["checkpoint"]]
        wait_for(lambda: self.muster("logs", job).out.splitlines() == log,
                 lambda: self.muster("logs", job).out)
        self.cluster.open_gate()
        told = self.wait_state(job, "parked")
        self.assertEqual(told["attempts"][-1]["log"].splitlines(), log)
        self.assertEqual(told["error"]["message"], "half a line")

    def test_before_a_long_log(self):
        """A complaint also appears at the end of the log, so that a long log does not push it
        out."""
        job, log = self.run_script_as_job(
            "echo 'again soon' >&3; sleep 0.3; seq 20000 >&2; exit 65", "parked")
        self.assertEqual(log[-2:], ["20000", RULES["again"]])
        self.assertEqual(job["error"]["message"], "20000")

    def test_another_job(self):
        other = self.submit("nobody")
        _, log = self.run_script_as_job('echo "$WORDS" >&3', WORDS=json.dumps(
            {"id": other, "checkpoint": 9, "progress": {"percent": 9}}))
        self.assert_complaints(log, "other")
        told = self.show(other)
        self.assertEqual((told["checkpoint"], told["progress"], told["state"]),
                         (None, None, "ready"))

    def test_between_answers(self):
        """A handler of --serve sends its reports as JSON."""
        child = self.cluster.folder / "child.py"
        child.write_text(CHILD)
        self.cluster.start_worker(f"--serve=say=exec /usr/bin/python3 {child}", slots=1)
        job = self.wait_state(self.submit("say"), "completed")
        log = job["attempts"][-1]["log"].splitlines()
        self.assert_complaints(log, "other", "value", "total", "size")
        self.assertEqual((job["result"], job["progress"]["percent"]), ("done", 42))

    def test_a_million_lines(self):
        """A flood of progress lines delays neither this job nor another, and the broker gets about
        one report a second."""
        self.cluster.start_worker(kinds={
            "shout": 'yes "progress 1/2 again" | head -n 1000000 >&3; echo "progress 2/2" >&3',
            "quiet": "echo 1"}, slots=2)
        monitor = self.cluster.start_muster("monitor", "--json", "monitor", "progress")
        wait_for(monitor.out, "the monitor's snapshot")
        begun = time.monotonic()
        loud, quiet = self.submit("shout"), self.submit("quiet")
        self.wait_state(quiet, "completed")
        job = self.wait_state(loud, "completed", timeout=60)
        seconds = time.monotonic() - begun
        self.assertEqual((job["failures"], job["progress"]["percent"]), (0, 100))
        self.assertIsNone(job["attempts"][-1]["log"])
        events = wait_for(lambda: monitor.out().count('"progress.default"'), "an event")
        self.assertLessEqual(events, seconds * 1.2 + 2)


class Command(Reports):
    """Tests the command `muster job`."""

    def test_outside_a_job(self):
        for words in (("progress", "42%"), ("checkpoint", "1"), ("again", "0s")):
            answer = self.muster("job", *words, status=2)
            self.assertIn(f"`muster job {words[0]}` can only be used in a handler", answer.err)
            self.assertNotIn("broker", answer.err)

    def test_in_a_job(self):
        """`muster job` works without a broker or key, and from a child without descriptor 3. A
        wrong argument does not end a script that has `set -e`."""
        job, log = self.run_script_as_job("""set -eu
            exec 3>&-
            export MUSTER_BROKER=ipc:///nowhere MUSTER_KEY=/nowhere
            if [ -z "${MUSTER_CHECKPOINT:-}" ]; then
                muster job progress 41/100 some
                muster job checkpoint '{"page":
                    7}'
                muster job again 1ms
                exit 75
            fi
            muster job progress much
            muster job progress 42/100 "more
            text"
            printf '%s' "$MUSTER_CHECKPOINT"
            """)
        self.assert_complaints(log, "progress")
        self.assertEqual(job["result"], {"page": 7})
        self.assertEqual(job["progress"]["percent"], 42)
        self.assertEqual(job["progress"]["text"].split(), ["more", "text"])

    def test_lines_do_not_mix(self):
        """Long concurrent reports are not interleaved, although a pipe splits writes above 4,096
        bytes."""
        _, log = self.run_script_as_job("""
            long=$(head -c 60000 /dev/zero | tr '\\0' x)
            for one in 1 2 3 4 5 6; do muster job checkpoint "\\"$long\\"" & done
            wait
            """)
        self.assertEqual(log, [])


class WithAKey(KeyCase):
    people = {"wendy": "worker"}

    def test_without_root(self):
        """Other processes may not inspect a worker that holds a key, but its handlers can still
        open $MUSTER_CONTROL."""
        command = self.cluster.worker_command(name="w", kinds={
            "say": 'exec 3>&-; echo "progress 1/2" >"$MUSTER_CONTROL"'})
        key = self.cluster.folder / "w.key"
        shutil.copy(self.wendy.path, key)
        if os.geteuid() == 0:
            self.cluster.folder.chmod(0o711)
            os.chown(key, NOBODY, NOBODY)
            command = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups",
                       *command]
        self.cluster.start("w", command, {**self.wendy.environment(), "MUSTER_KEY": str(key)})
        [job] = self.admin.submit("say")
        told = wait_for(lambda: self.admin.jobs([job])[job]["progress"], "progress")
        self.assertEqual((told["done"], told["total"]), (1, 2))


if __name__ == "__main__":
    unittest.TestCase.maxDiff = None
    main()
