"""Cancels a flood of Celery tasks and erases a customer's tasks, with the manual's commands."""
import shlex

from lib.celery import CeleryCase
from lib.main import main
from lib.pages import FENCED
from lib.programs import bin_folder, wait_for
from lib.sdk import TOP

FLOOD = 300
FLOOD_JOB = '{"args": {"args": ["customers.csv"], "celery": {"headers": {"task": "shop.mark"}}}}'
ADDRESS = "ada@example.org"
SEND_CHORD = """
member = mark.s(to={to!r}).set(task_id="member", queue="mail", countdown={countdown})
chord([member])(mark.s().set(task_id="body"))
"""
AWAIT_RESULTS = """
for task_id in "member", "body":
    print(type(app.AsyncResult(task_id).get(80, propagate=False)).__name__)
"""


def code_blocks(page: str, heading: str) -> list[str]:
    text = (TOP / "docs" / page).read_text(encoding="utf-8")
    section = text.split(f"\n## {heading}\n")[1].partition("\n## ")[0]
    return [code for _, code in FENCED.findall(section)]


class CancelCase(CeleryCase):
    def run_block(self, block: str) -> None:
        for line in block.replace(" && ", "\n").splitlines():
            self.muster(*shlex.split(line, comments=True)[1:])

    def start_mail_worker(self) -> None:
        self.start_worker("-P", "threads", "-Q", "mail")

    def assert_result_and_chord_are_told(self) -> None:
        self.assertEqual(self.run_python(AWAIT_RESULTS), "TaskRevokedError\nChordError\n")


class Flood(CancelCase):
    def setUp(self) -> None:
        super().setUp()
        check, cancel = code_blocks("troubleshooting.md", "A queue is flooded with unwanted jobs")
        self.slow_down, self.drop = code_blocks("reference/celery.md", "Cancelling many tasks")
        self.muster("limit", "set", "--queue=mail", "--rate=2/s")
        self.run_python(SEND_CHORD.format(to="customers.csv", countdown=None))
        # One submit is much cheaper than sending the flood through Celery.
        self.muster("submit", "shop.mark", "--queue=mail", "--on-failure=celery.cancelled",
                    "--handle-cancelled", "--file=-", stdin=f"{FLOOD_JOB}\n" * FLOOD)
        self.run_block(check)
        self.run_block(cancel)
        self.submit("shop.mark", '{"args": ["wanted"]}', "--queue=mail")

    def count_handlers(self, state: str) -> int:
        return len(self.json("list", "--kind=celery.cancelled", f"--state={state}", "--limit=1000"))

    def test_new_tasks_overtake_handlers_with_a_lower_rate(self):
        self.run_block(self.slow_down)
        self.start_mail_worker()
        self.assertEqual(self.await_notes("mark"), [["wanted"]])
        self.assertGreater(self.count_handlers("ready"), FLOOD // 2)
        self.assert_result_and_chord_are_told()

    def test_only_the_handlers_of_the_flood_are_dropped(self):
        self.run_python("wait.apply_async(['never'], queue='mail', task_id='other')")
        self.muster("cancel", "--kind=shop.wait")
        self.run_block(self.drop)
        self.assertEqual(self.count_handlers("ready"), 1)
        self.start_mail_worker()
        self.assertEqual(self.await_notes("mark"), [["wanted"]])
        self.assertEqual(self.await_notes("revoked"), [["other"]])


class Erasing(CancelCase):
    def setUp(self) -> None:
        super().setUp()
        erase, keep_no_handlers = code_blocks("reference/security.md", "Erasing data")
        self.run_python(SEND_CHORD.format(to=ADDRESS, countdown=900) + "mark.delay(to='bob')")
        self.run_block(keep_no_handlers)
        self.run_block(erase)

    def kinds_with(self, text: str) -> list[str]:
        return [job["kind"] for job in self.json("list", f"--text={text}")]

    def assert_compaction_leaves_no_copy(self) -> None:
        self.cluster.broker.stop()
        compaction = self.start(bin_folder() / "musterd", "--compact", "--data", self.cluster.data)
        self.assertEqual(compaction.wait(), 0, compaction.log())
        stored = b"".join(path.read_bytes() for path in self.cluster.data.glob("data.*"))
        self.assertEqual((ADDRESS.encode() in stored, b"'bob'" in stored), (False, True))

    def test_the_copy_is_gone_once_a_worker_has_announced_the_cancel(self):
        self.assertEqual(self.kinds_with(ADDRESS), ["celery.cancelled"])
        self.start_mail_worker()
        self.assert_result_and_chord_are_told()
        wait_for(lambda: not self.kinds_with(ADDRESS), "the handler has ended")
        self.assert_compaction_leaves_no_copy()

    def test_without_a_worker_the_copy_is_deleted_by_id(self):
        [handler] = self.json("list", f"--text={ADDRESS}")
        self.muster("cancel", handler["id"])
        self.muster("delete", handler["id"], status=3)  # it is already hidden, but still stored
        self.assertEqual(self.kinds_with(ADDRESS), [])
        self.assert_compaction_leaves_no_copy()


if __name__ == "__main__":
    main()
