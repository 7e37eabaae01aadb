"""An option that takes one value keeps the last, and warns if it drops a different one."""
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

    def test_a_broker_before_and_after_the_command(self):
        real, absent = self.cluster.endpoints["frontend"], "ipc://nobody"
        self.assertEqual(self.muster("--broker", absent, "queues", "--broker", real).err,
                         WARNING.format("--broker"))
        self.assertEqual(self.muster("queues", environment={"MUSTER_BROKER": absent}).err, "")


if __name__ == "__main__":
    main()
