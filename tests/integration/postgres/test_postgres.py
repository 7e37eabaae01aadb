"""Tests the PostgreSQL store with two brokers of one shard, of which one serves: what happens to
jobs when that broker is killed or frozen, and when the database goes down."""
import random
import signal
import time

from lib import wire
from lib.cluster import ANYWHERE, READY
from lib.kills import KILLS, choose_seed
from lib.main import main
from lib.oracle import Oracle
from lib.postgres_case import WORK, Shared, wait_for_beats
from lib.programs import let_time_pass, quiet_time, wait_for
from lib.submitter import Submitter

STOPPED_S = 20 if KILLS > 10 else 4


class TakeOver(Shared):
    def test_a_killed_broker_is_replaced(self):
        first = self.cluster.start_broker()
        second = self.start_standby()
        self.cluster.start_worker(kinds={"work": WORK, "long": 'exec sh "$HANDLERS/gate.sh" gate'})
        long = self.submit("long")
        self.wait_handled("start", long)
        waiting = [self.submit("later", "--delay=1h") for _ in range(3)]
        # On a server that has just started, a standby trusts a free lock only after two beats.
        wait_for_beats(self.postgres, 4, self.database)
        began = quiet_time()
        first.kill()
        second.wait_ready(READY)
        took = quiet_time() - began
        print(f"serves after {took:.2f} s", flush=True)
        self.wait_state(self.submit("work"), "completed")
        self.cluster.open_gate()
        self.wait_state(long, "completed")
        self.assertEqual(self.count_starts(long), 1)
        self.assertEqual({self.show(job)["state"] for job in waiting}, {"scheduled"})
        self.assertLess(took, 2.5)  # The standby did not wait for 3 s of silence to take over.

    def count_commits_of_earlier_epochs(self):
        """Returns the number of commits in the log from brokers that no longer serve."""
        return self.postgres.sql("SELECT count(*) FROM muster.log"
                                 " WHERE epoch < (SELECT epoch FROM muster.shard)", self.database)

    def test_who_was_stopped_says_nothing(self):
        first = self.cluster.start_broker()
        second = self.start_standby(**ANYWHERE)
        worker = self.cluster.raw_worker(slots=1, credit=1)
        client = self.cluster.client()
        client.submit("k", [{}] * 20)
        worker.jobs(1)
        first.signal(signal.SIGSTOP)
        stopped = time.monotonic()
        second.wait_ready(READY)
        self.assertRegex(second.log(), r"the active broker is not responding.*process [1-9]\d* ")
        worker.nothing_but(within=0.2)
        worker.credit(20)
        client.send("STATS", 99)
        let_time_pass(stopped + STOPPED_S - time.monotonic(),
                      "the first broker stands still until long after the takeover")
        written = self.count_commits_of_earlier_epochs()
        first.signal(signal.SIGCONT)
        self.assertEqual(first.wait(), 1)
        self.assertIn("another broker", first.log())
        self.assertEqual(self.count_commits_of_earlier_epochs(), written)
        self.assertEqual(worker.nothing_but(within=0.5), [])
        self.assertEqual(client.nothing_but(within=0.2), [])

    def test_a_standby_stops_when_it_is_told_to(self):
        self.cluster.start_broker()
        self.assertEqual(self.start_standby().stop(), 0)
        self.assertEqual(self.cluster.broker.stop(), 0)


class Away(Shared):
    def test_the_broker_waits_for_its_database(self):
        broker = self.cluster.start_broker()
        self.cluster.start_worker(kinds={"work": WORK, "long": 'exec sh "$HANDLERS/gate.sh" gate'})
        long = self.submit("long")
        self.wait_handled("start", long)
        self.postgres.stop()
        self.cluster.open_gate()
        submit = self.cluster.start_muster("submit", "submit", "work", "--wait", "--timeout=60s")
        let_time_pass(3, "longer than a broker keeps answering without a heartbeat in the database")
        self.assertTrue(submit.alive())
        self.postgres.start()
        self.assertEqual(submit.wait(), 0, submit.log())
        self.wait_state(long, "completed")
        self.assertEqual(self.count_starts(long), 1)
        self.assertTrue(broker.alive())

    def test_a_copy_of_another_boot_is_made_anew(self):
        broker = self.cluster.start_broker()
        jobs = [self.submit("later", "--delay=1h") for _ in range(3)]
        broker.kill()
        folder = self.cluster.data / "postgresql"
        for content in b"nonsense" * 5000, b"", bytes(8192):
            (folder / "boot").write_text("another\n")
            (folder / "data.mdb").write_bytes(content)
            self.cluster.start_broker()
            self.assertEqual({self.show(job)["state"] for job in jobs}, {"scheduled"})
            self.cluster.broker.kill()
        data = bytearray((folder / "data.mdb").read_bytes())
        data[8192:] = bytes(len(data) - 8192)
        (folder / "data.mdb").write_bytes(data)
        self.cluster.start_broker()
        self.assertEqual({self.show(job)["state"] for job in jobs}, {"scheduled"})

    def test_a_backup_that_finds_damage(self):
        """When a backup finds the local copy damaged, the broker stops. The next start makes a new
        copy, which can be backed up."""
        broker = self.cluster.start_broker()
        job = self.submit("later", '{"to": "somebody"}')
        broker.stop()
        copy = self.cluster.data / "postgresql/data.mdb"
        data = copy.read_bytes()
        self.assertIn(b"somebody", data)
        copy.write_bytes(data.replace(b"somebody", b"somebodz"))
        broker = self.cluster.start_broker()
        folder = self.cluster.folder / "backup"
        asking = self.cluster.start_muster("backup", "backup", folder)
        self.assertEqual(broker.wait(), 1)
        asking.kill()  # Otherwise the command would ask the next broker for a backup too.
        self.assertIn("is damaged; it will be recreated at the next start", broker.log())
        self.cluster.start_broker()
        wait_for(lambda: self.cluster.muster("backup", folder).status == 0, "a backup")
        self.assertEqual(self.show(job)["args"], {"to": "somebody"})


class Moving(Shared):
    def test_backups_open_in_the_other_store(self):
        """A backup moves from the database to a data directory, and from there to another
        database."""
        self.cluster.start_broker()
        jobs = [self.submit("later", "--delay=1h", f"--idempotency-key={i}") for i in range(3)]
        ended = self.submit("work")
        self.cluster.start_worker(kinds={"work": WORK})
        self.wait_state(ended, "completed")
        first, second = self.cluster.folder / "first", self.cluster.folder / "second"
        self.muster("backup", first)
        self.assertIn("shard 0: a broker is serving", self.musterd(f"--restore={first}")[2])
        self.cluster.broker.stop()
        self.assertIn("shard 0: the database already has jobs",
                      self.musterd(f"--restore={first}")[2])

        store = self.cluster.settings.pop("store")
        self.cluster.data = self.cluster.folder / "moved"
        self.run_musterd(f"--restore={first}")
        self.cluster.start_broker()
        self.assertEqual({self.show(job)["state"] for job in jobs}, {"scheduled"})
        jobs.append(self.submit("later", "--delay=1h"))
        self.muster("backup", second)
        self.cluster.broker.stop()

        self.postgres.sql(f"CREATE DATABASE {self.database}_new")
        self.cluster.settings["store"] = store.replace(self.database, f"{self.database}_new")
        self.assertIn("run musterd --migrate", self.musterd(f"--restore={second}")[2])
        self.musterd("--migrate")
        done = self.musterd(f"--restore={second}")
        self.assertEqual(done[0], 0, done)
        self.assertRegex(done[1], "^restored .*second into the database: 0 ready, 4 scheduled")
        for _ in range(2):  # The log continues after the restored snapshot.
            self.cluster.data = self.cluster.folder / f"copy{len(jobs)}"
            self.cluster.start_broker()
            self.assertEqual({self.show(job)["state"] for job in jobs}, {"scheduled"})
            self.assertEqual(self.show(ended)["state"], "completed")
            self.assertEqual(self.submit("later", "--delay=1h", "--idempotency-key=1"), jobs[1])
            jobs.append(self.submit("later", "--delay=1h"))
            self.cluster.broker.stop()


class Refused(Shared):
    def test_what_is_said(self):
        good = self.cluster.settings["store"]
        self.postgres.sql("CREATE ROLE stranger LOGIN")
        self.postgres.sql(f"CREATE DATABASE {self.database}_empty")
        self.postgres.sql(f"CREATE DATABASE {self.database}_replica")
        self.postgres.sql(f"ALTER DATABASE {self.database}_replica"
                          " SET default_transaction_read_only = on")
        self.postgres.sql(f"CREATE DATABASE {self.database}_closed ALLOW_CONNECTIONS false")
        for store, status, words in (
                (self.postgres.address_of(f"{self.database}_closed"), 1, "not currently accepting"),
                ("postgresql://muster:secret@/x", 2, "password is visible to all users in ps"),
                ("postgresql://muster@/x?host=/nowhere", 1, "PostgreSQL: connection to server"),
                ("postgresql://muster@/x?colour=red", 2, "colour"),
                ("db.example.org", 2, "write it as postgresql://USER@HOST/DATABASE"),
                (self.postgres.address_of("nothing"), 2, "does not exist"),
                (good.replace("muster@", "stranger@"), 2, "permission denied for schema muster"),
                (self.postgres.address_of(f"{self.database}_empty"), 2, "run musterd --migrate"),
                (self.postgres.address_of(f"{self.database}_replica"), 1, "in recovery or read-on"),
        ):
            with self.subTest(store):
                done = self.musterd(store=store)
                self.assertEqual((done[0], done[1]), (status, ""), done)
                self.assertIn(words, done[2])
        with open(f"{self.postgres.folder}/data/pg_hba.conf", "r+", encoding="utf-8") as access:
            old = access.read()
            access.seek(0)
            access.write("local all stranger scram-sha-256\n" + old)
        self.postgres.sql("SELECT pg_reload_conf()")
        done = self.musterd(store=good.replace("muster@", "stranger@"))
        self.assertEqual(done[0], 2, done)
        self.assertIn("put the password in ~/.pgpass, or set PGPASSFILE", done[2])
        self.postgres.sql("INSERT INTO muster.version VALUES (999)", self.database)
        for flags in ([], ["--migrate"]):
            done = self.musterd(*flags)
            self.assertEqual(done[0], 3, done)
            self.assertIn("a newer musterd has migrated the database", done[2])

    def test_jobs_of_a_data_directory_are_not_forgotten(self):
        store = self.cluster.settings.pop("store")
        self.cluster.start_broker().stop()
        self.cluster.settings["store"] = store
        self.assertIn("has a data file, which is not used with `store`",
                      self.cluster.start_broker().log())


class Kills(Shared):
    """Under load, brokers, the database server and its connections are killed, and brokers are
    frozen."""

    settings = {"heartbeat": "200ms", "lease": "3s", "restart-grace": "6s",
                "retain-jobs": 1000000}

    def restart_dead_brokers(self):
        """Restarts dead brokers, as a supervisor would, so that there are always two."""
        for name in ("musterd", "standby"):
            broker = self.brokers.get(name)
            if not broker or not broker.alive():
                self.brokers[name] = self.cluster.start(name, self.cluster.broker_command(
                    data=self.cluster.folder / name))

    def serving_broker(self):
        ready = [one for one in self.brokers.values() if one.alive() and "ready" in one.out()]
        return ready[0] if ready else None

    def inject_fault(self, what):
        broker = self.serving_broker()
        if what == "broker" and broker:
            broker.kill()
        elif what == "stopped broker" and broker:
            broker.signal(signal.SIGSTOP)
            self.keep_brokers_alive_for(self.chance.uniform(1, 5))
            broker.signal(signal.SIGCONT)
        elif what == "server":
            self.postgres.stop(self.chance.choice([signal.SIGQUIT, signal.SIGKILL]))
            self.keep_brokers_alive_for(self.chance.choice([0, 3]))
            self.postgres.start()
        elif what == "connection":
            self.postgres.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE"
                              " application_name LIKE 'musterd serving%' ORDER BY random() LIMIT 1")

    def keep_brokers_alive_for(self, seconds):
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            self.restart_dead_brokers()
            time.sleep(0.02)

    def jobs_if_all_ended(self):
        """Returns all jobs if they have all ended, and otherwise None. A broker may still exit
        because of the last kill."""
        self.restart_dead_brokers()
        try:
            client = self.cluster.client()
            stats = client.stats()
            left = sum(stats[key] for key in ("ready", "running", "scheduled", "in_doubt"))
            return None if left else client.all_jobs()
        except AssertionError:
            return None

    def test_kills(self):
        seed = choose_seed()
        chance, oracle = random.Random(seed), Oracle()
        self.chance = chance
        self.brokers = {"musterd": self.cluster.start_broker(data=self.cluster.folder / "musterd")}
        self.cluster.start_worker(queues=["load"], slots=4, kinds={
            kind: WORK for kind in ("short", "long", "flaky", "bad", "later")})
        submitters = [Submitter(self.cluster, seed + n) for n in range(2)]
        for submitter in submitters:
            submitter.start()
        try:
            for _ in range(KILLS):
                self.keep_brokers_alive_for(chance.uniform(0.5, 2.5))
                self.inject_fault(chance.choice(["broker", "stopped broker", "server",
                                                 "connection"]))
        finally:
            for submitter in submitters:
                submitter.stop.set()
        while any(submitter.is_alive() for submitter in submitters):
            self.keep_brokers_alive_for(0.1)
        for submitter in submitters:
            oracle.acknowledged.update(map(wire.id_text, submitter.acknowledged))
        jobs = wait_for(self.jobs_if_all_ended, "all jobs ended", 60)
        wrong = oracle.judge(jobs, self.cluster.handled())
        self.assertFalse(wrong, f"{len(wrong)} findings:\n" + "\n".join(wrong[:30]))
        print(f"{KILLS} kills, {len(oracle.acknowledged)} jobs", flush=True)


if __name__ == "__main__":
    main()
