"""An option that takes one value keeps the last, and warns if it drops a different one. Commands
that change many jobs refuse to drop a filter."""
from lib.cluster import Case
from lib.main import main

WARNING = "muster: warning: {} was given more than once; using only the last value\n"


class Repeated(Case):
    def test_each_kind_of_value(self):
        for command, option, first, same, other in (
                ("submit k", "--meta", "a", "a", "b"), ("list", "--queue", "a", "a", "b"),
                ("list", "--limit", "1", "01", "2"), ("list", "--since", "1h", "60m", "2h"),
                ("queues", "--timeout", "1m", "60s", "2m")):
            with self.subTest(option):
                words = *command.split(), option, first, option
                self.assertEqual(self.muster(*words, same).err, "")
                self.assertEqual(self.muster(*words, other).err, WARNING.format(option))

    def test_the_last_value_wins(self):
        told = self.muster("--json", "submit", "k", "--priority=1", "--priority=2")
        self.assertEqual(self.show(told.json()["id"])["priority"], 2)
        self.assertIn("--priority", told.error()["note"])

    def test_all_texts_apply(self):
        both = self.submit("k", '"red fox"')
        self.submit("k", '"red"'), self.submit("k", '"fox"')
        texts = "--text=red", "--text=fox"
        self.assertEqual([job["id"] for job in self.json("list", *texts)], [both])
        self.assertIn("at least one word",
                      self.muster("cancel", "--all", "--text=red", "--text=", status=2).err)
        self.assertEqual(self.json("cancel", "--all", *texts)["cancelled"], 1)
        self.assertEqual(self.show(both)["state"], "cancelled")

    def test_a_command_that_changes_jobs_refuses_a_second_value_for_a_filter(self):
        filters = [("--queue", "a", "b"), ("--kind", "a", "b"), ("--group", "a", "b"),
                   ("--batch", "a*", "b*"), ("--since", "1h", "2h"), ("--until", "1h", "2h")]
        for command in ("cancel --kind=a", "delete --all", "retry --all", "parked retry --all",
                        "parked delete --all"):
            for option, first, other in filters:
                with self.subTest(command=command, option=option):
                    words = *command.split(), option, first, option
                    self.muster(*words, first)
                    self.assertIn(f"{option}: only one", self.muster(*words, other, status=2).err)
        self.muster("cancel", "--all", "--state=ready", "--state=running", status=2)
        self.assertEqual(self.muster("cancel", "--all", "--timeout=1m", "--timeout=2m").err,
                         WARNING.format("--timeout"))

    def test_a_broker_before_and_after_the_command(self):
        real, absent = self.cluster.endpoints["frontend"], "ipc://nobody"
        self.assertEqual(self.muster("--broker", absent, "queues", "--broker", real).err,
                         WARNING.format("--broker"))
        self.assertEqual(self.muster("queues", environment={"MUSTER_BROKER": absent}).err, "")


if __name__ == "__main__":
    main()
