"""The base classes for tests whose brokers keep their jobs in PostgreSQL."""
import re
import time

from lib.cluster import READY, Case
from lib.postgres import Postgres, Session
from lib.programs import NotReady, wait_for
from lib.web import WebCase

STANDBY = r"^musterd: standby shard=(\d+)$"
WORK = 'exec sh "$HANDLERS/work.sh"'
FULL = """
CREATE FUNCTION full_disk() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN RAISE EXCEPTION 'could not extend file: No space left on device' USING ERRCODE = '53100'; END
$$;
CREATE TRIGGER full_disk BEFORE INSERT ON muster.log FOR EACH ROW %s EXECUTE FUNCTION full_disk()
"""
RESERVE = 8 << 20


def read_beat(postgres, database="postgres"):
    return int(postgres.sql("SELECT beat FROM muster.beat", database))


def wait_for_beats(postgres, count, database="postgres"):
    """Returns the number of the last beat that was waited for."""
    last = read_beat(postgres, database) + count
    wait_for(lambda: read_beat(postgres, database) >= last, "more beats")
    return last


def make_replication_synchronous(primary):
    primary.sql("ALTER SYSTEM SET synchronous_standby_names = '*'")
    primary.sql("SELECT pg_reload_conf()")
    wait_for(lambda: primary.sql("SELECT sync_state FROM pg_stat_replication") == "sync",
             "a synchronous replica")


class Shared(Case):
    settings = {"restart-grace": "20s"}  # Workers may be slow to find the other broker.
    broker_first = False
    encoding = "UTF8"

    @classmethod
    def setUpClass(cls):
        cls.postgres = Postgres()
        cls.addClassCleanup(cls.postgres.close)

    def setUp(self):
        super().setUp()
        self.database = f"muster_{time.monotonic_ns()}"
        self.postgres.sql(f"CREATE DATABASE {self.database} ENCODING {self.encoding}"
                          " TEMPLATE template0")
        self.cluster.settings["store"] = self.postgres.address_of(self.database)
        status, out, err = self.musterd("--migrate")
        self.assertIn("was prepared", out, f"status {status}: {err}")

    def sql(self, text):
        return self.postgres.sql(text, self.database)

    def musterd(self, *flags, store=None):
        """Adds the test's database to the flags."""
        return super().musterd(f"--store={store or self.cluster.settings['store']}",
                               f"--data={self.cluster.folder}/unused", *flags)

    def start_standby(self, name="standby", **settings):
        """Starts a standby broker with the same addresses, which it binds only when it takes
        over."""
        program = self.cluster.start(name, self.cluster.broker_command(
            data=self.cluster.folder / name, **settings))
        program.wait_ready(STANDBY)
        return program

    def count_starts(self, job):
        return sum(line[:2] == ["start", job] for line in self.cluster.handled())


class PairCase(Shared):
    def setUp(self):
        super().setUp()
        self.cluster.start_broker()
        self.first = self.cluster.restart_broker()  # After a restart, the broker has fixed ports.
        self.second_at = {name: re.sub(r"//127\.\d+", "//127.99", endpoint)
                          for name, endpoint in self.cluster.endpoints.items()}
        self.second = self.cluster.start("second", self.cluster.broker_command(
            data=self.cluster.folder / "second", **self.second_at))
        self.second.wait_ready(STANDBY)
        self.first_at = self.cluster.endpoints
        self.cluster.endpoints = {
            name: f"{endpoint},{self.second_at[name].removeprefix('tcp://')}"
            for name, endpoint in self.first_at.items()}

    def kill_first_await_second(self):
        self.first.kill()
        self.second.wait_ready(READY)


class Told(WebCase):
    def metrics(self):
        """Returns /metrics as {"name" or "name label": value}, without the prefix muster_."""
        lines = re.findall(r'^muster_(\w+){broker="[^"]*"(?:,\w+="([^"]*)")?} (.+)$',
                           self.get("/metrics").body, re.M)
        return {f"{name} {label}".strip(): float(value) for name, label, value in lines}

    def wait_warning_shown_everywhere(self, code):
        """Waits for a warning, and checks that it is shown everywhere while the broker stays
        healthy."""
        wait_for(lambda: f"warning {code}" in self.metrics(), self.metrics)
        health = self.muster("health")
        self.assertEqual(health.out, "healthy\n")
        self.assertIn(f"warning: {code}: ", health.err)
        self.assertIn(code, [one["code"] for one in self.get("/v1/stats")["health"]["warnings"]])

    def run_musterd_probe(self, data):
        status, out, err = self.musterd("--probe", f"--data={data}")
        return status, out + err


class Moved(Shared):
    def setUp(self):
        super().setUp()
        self.store = self.cluster.settings["store"]

    def restore(self, source, *flags, status=0):
        return self.run_musterd(f"--restore={source}", *flags, status=status, store=None).printed

    def restore_into_database(self, source, **more):
        return self.restore(source, f"--store={self.store}", **more)

    def capture_failed_start(self, **settings):
        with self.assertRaises(NotReady) as caught:
            self.cluster.start_broker(**settings)
        return caught.exception.status, str(caught.exception)

    def job_ids(self):
        return sorted(job["id"] for job in self.json("list"))


class ReserveCase(Shared):
    settings = {"disk-reserve": RESERVE}

    def size_of_reserve_table(self):
        return int(self.postgres.sql("SELECT pg_relation_size('muster.reserve')", self.database))

    def wait_reserve_filled(self):
        """A VACUUM marks the end of filling. A crash resets the count, and a replica starts with
        none."""
        vacuums = "SELECT pg_stat_get_vacuum_count('muster.reserve'::regclass)"
        wait_for(lambda: int(self.postgres.sql(vacuums, self.database)), "the reserve")
        self.assertGreaterEqual(self.size_of_reserve_table(), RESERVE)


class FromSql(Shared):
    def setUp(self):
        super().setUp()
        self.address = self.postgres.address_of(self.database)

    def open_session(self):
        session = Session(self.address)
        self.addCleanup(session.close)
        return session

    def job_by_key(self, key, *words):
        return self.json("show", "--idempotency-key", key, *words)

    def start_broker_and_intake(self, **settings):
        """Starts the broker, and waits until new rows get its shard. Earlier rows have to be
        claimed first, so unordered jobs can overtake them."""
        self.cluster.start_broker(**settings)
        wait_for(lambda: self.sql("SELECT shard FROM muster.intake"), "the broker's intake")

    def wait_inbox_empty(self, timeout=60):
        wait_for(lambda: self.sql("SELECT count(*) FROM muster.inbox WHERE refused IS NULL") == "0",
                 lambda: f"taken: {self.sql('SELECT * FROM muster.inbox LIMIT 5')}", timeout)
