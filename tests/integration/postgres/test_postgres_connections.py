"""Tests the broker with PostgreSQL as people run it: behind poolers and proxies, with replicas,
with passwords that change, and with settings that are meant for the application."""
import contextlib
import json
import os
import pathlib
import signal
import ssl
import subprocess
import unittest
import unittest.mock

from lib.cluster import ANYWHERE, READY
from lib.main import main
from lib.postgres import Pooler, Postgres, Session
from lib.postgres_case import Shared, make_replication_synchronous
from lib.programs import bin_folder, wait_for
from lib.relay import Link, TlsLink

needs_pooler = unittest.skipUnless(os.path.exists(Pooler.program), "there is no pgbouncer")


class Connected(Shared):
    def close_at_cleanup(self, thing):
        self.addCleanup(thing.close)
        return thing

    def address_over(self, link, server, sslmode):
        port = self.close_at_cleanup(link).to_unix_socket(server.socket, "127.0.0.1")
        return (f"postgresql://muster@127.0.0.1:{port}/{self.database}?gssencmode=disable"
                f"&sslmode={sslmode}")

    def alter_system(self, name, value):
        self.sql(f"ALTER SYSTEM SET {name} = '{value}'")
        self.sql("SELECT pg_reload_conf()")

    def require_password(self, role):
        rules = pathlib.Path(self.postgres.folder, "data/pg_hba.conf")
        rules.write_text(f"local all {role} scram-sha-256\n{rules.read_text()}")
        self.sql("SELECT pg_reload_conf()")

    def kill_broker_connections(self):
        self.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity"
                 " WHERE application_name LIKE 'musterd%'")


class Between(Connected):
    @needs_pooler
    def test_shared_sessions_are_refused_untouched(self):
        for settings, servers in (({}, 1), ({}, 3), ({"server_round_robin": 1}, 2),
                                  ({"server_round_robin": 1}, 3), ({"default_pool_size": 1}, 1)):
            with self.subTest(settings), contextlib.ExitStack() as stack:
                pooler = stack.enter_context(contextlib.closing(Pooler(self.postgres, **settings)))
                store = pooler.address_of(self.database)
                sessions = [stack.enter_context(contextlib.closing(Session(store)))
                            for _ in range(servers)]

                def read_session_settings():
                    seen = [one.sql("BEGIN; SHOW jit; SHOW synchronous_commit") for one in sessions]
                    return seen + [one.sql("COMMIT") for one in sessions]
                before = read_session_settings()
                for flags in ([], ["--migrate"]):
                    status, _, said = self.musterd(*flags, store=store)
                    self.assertEqual(status, 2, said)
                    self.assertIn("a connection pooler (PgBouncer) in transaction mode", said)
                self.assertEqual(read_session_settings(), before)

    @needs_pooler
    def test_a_pooler_keeps_the_session_with_the_lock(self):
        pooler = self.close_at_cleanup(Pooler(self.postgres, pool_mode="session"))
        link = Link()
        broker = self.cluster.start_broker(store=self.address_over(link, pooler, "disable"))
        self.submit("before")
        link.drop_client_sides()
        self.submit("after", "--timeout=20s")
        self.assertTrue(broker.alive())

    def test_no_beat_without_the_lock(self):
        """A broker that has lost the lock sends no heartbeats. The new holder does not serve, so
        the standby must notice the silence."""
        self.cluster.start_broker()
        holder = self.close_at_cleanup(Session(self.postgres.address_of(self.database)))
        holder.sql("SELECT pg_terminate_backend(pid), pg_advisory_lock(classid::int, objid::int)"
                   " FROM pg_locks WHERE locktype = 'advisory'")
        beat = self.sql("SELECT beat FROM muster.beat")
        wait_for(lambda: "another session holds the lock" in self.cluster.muster("health").out,
                 "health tells it")
        self.assertEqual(self.sql("SELECT beat FROM muster.beat"), beat)
        holder.sql("SELECT pg_advisory_unlock_all()")
        self.submit("after", "--timeout=20s")

    def test_full_tls_records(self):
        key, certificate = self.cluster.folder / "key", self.cluster.folder / "certificate"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=a",
                        "-keyout", key, "-out", certificate], check=True, capture_output=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, key)
        first = self.cluster.start_broker()
        second = self.start_standby(store=self.address_over(TlsLink(tls), self.postgres, "require"))
        second.signal(signal.SIGSTOP)  # Afterwards, the standby reads several commits at once.
        jobs = [self.submit("large", json.dumps("x" * 9500)) for _ in range(3)]
        second.signal(signal.SIGCONT)
        first.kill()
        second.wait_ready(READY)
        self.assertEqual({self.show(job)["state"] for job in jobs}, {"ready"})


class SystemRoots(Connected):
    """Tests sslrootcert=system. SSL_CERT_FILE stands in for the system's certificates."""

    def setUp(self):
        super().setUp()
        self.stranger, self.trusted = map(self.make_certificate, ("stranger", "trusted"))
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.trusted, f"{self.trusted}.key")
        self.link = self.close_at_cleanup(TlsLink(tls))
        self.port = self.link.to_unix_socket(self.postgres.socket, "127.0.0.1")
        self.url = (f"postgresql://muster@localhost:{self.port}/{self.database}"
                    "?hostaddr=127.0.0.1&gssencmode=disable")
        self.system = f"{self.url}&sslrootcert=system"
        services = self.cluster.folder / "services"
        services.write_text(f"[system]\nsslrootcert=system\n[own]\nsslrootcert={self.stranger}\n")
        self.enterContext(unittest.mock.patch.dict(os.environ, SSL_CERT_FILE=self.trusted,
                                                   PGSERVICEFILE=str(services)))

    def make_certificate(self, name):
        path = str(self.cluster.folder / name)
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj",
                        "/CN=localhost", "-keyout", f"{path}.key", "-out", path], check=True,
                       capture_output=True)
        return path

    def error_of(self, store, **environment):
        with unittest.mock.patch.dict(os.environ, environment):
            status, _, err = self.musterd("--migrate", store=store)
        self.assertEqual(bool(status), bool(err), err)
        return err

    def test_each_spelling_verifies_the_authority_and_the_host(self):
        pairs = (f"host=localhost hostaddr=127.0.0.1 port={self.port} user=muster "
                 f"dbname={self.database} gssencmode=disable sslrootcert = 'system'")
        for store, env in ((self.system, {}), (pairs, {}), (f"{self.url}&service=system", {}),
                           (f"{self.system}&sslmode=verify-full", {"PGSSLMODE": "disable"}),
                           (self.url, {"PGSSLROOTCERT": "system"})):
            with self.subTest(store):
                self.assertEqual(self.error_of(store, **env), "")
                self.assertIn("does not match host name",
                              self.error_of(store.replace("localhost", "other.invalid"), **env))
                self.assertIn("certificate verify failed",
                              self.error_of(store, SSL_CERT_FILE=self.stranger, **env))

    def test_weaker_modes_are_refused(self):
        for mode in "disable", "allow", "prefer", "require", "verify-ca":
            self.assertIn("verify-full", self.error_of(f"{self.system}&sslmode={mode}"))
            self.assertIn("verify-full", self.error_of(self.system, PGSSLMODE=mode))
        self.assertEqual(self.link.connections, 0)

    def test_a_missing_file_is_refused(self):
        self.assertIn("certificate", self.error_of(self.system, SSL_CERT_FILE="/nonexistent"))

    def test_a_named_file_overrides_the_environment(self):
        for option in "service=own", f"sslrootcert={self.stranger}":
            self.assertIn("certificate verify failed", self.error_of(
                f"{self.url}&sslmode=verify-full&{option}", PGSSLROOTCERT="system"))

    def test_a_broker_serves_and_reconnects(self):
        self.cluster.start_broker(store=f"{self.system}&sslmode=verify-full")
        self.link.drop_client_sides()
        self.submit("after", "--timeout=20s")
        self.sql("SELECT muster.submit('sql')")
        wait_for(lambda: self.sql("SELECT count(*) FROM muster.inbox") == "0", "an empty inbox")


class Settings(Connected):
    def test_a_passfile_that_libpq_ignores_is_named(self):
        passfile = self.cluster.folder / "pgpass"
        passfile.write_text("*:*:*:careless:winter\n")
        passfile.chmod(0o644)
        self.sql("CREATE ROLE careless SUPERUSER LOGIN PASSWORD 'winter'")
        self.require_password("careless")
        store = self.cluster.settings["store"].replace("muster@", "careless@")
        status, _, err = self.musterd(store=f"{store}&passfile={passfile}")
        self.assertEqual(status, 2)
        self.assertIn(f"{passfile} cannot be used: it must be owned by the broker's user", err)

    def test_a_changed_password_is_read_again(self):
        passfile = self.cluster.folder / "pgpass"
        passfile.touch(0o600)

        def set_password(word):
            self.sql(f"ALTER ROLE rotating PASSWORD '{word}'")
            passfile.write_text(f"*:*:*:rotating:{word}\n")
        self.sql("CREATE ROLE rotating SUPERUSER LOGIN")
        set_password("spring")
        self.require_password("rotating")
        store = self.cluster.settings["store"].replace("muster@", "rotating@")
        self.cluster.settings["store"] = f"{store}&passfile={passfile}"
        first, second = self.cluster.start_broker(), self.start_standby()
        set_password("autumn")
        self.kill_broker_connections()
        self.submit("after", "--timeout=20s")
        first.kill()
        second.wait_ready(READY)
        self.sql("SELECT muster.submit('from.sql')")
        wait_for(lambda: self.json("list", "--kind=from.sql"), "the job from SQL")

    def test_the_applications_defaults_do_not_apply(self):
        for setting in ("default_transaction_isolation = serializable", "exit_on_error = on",
                        "standard_conforming_strings = off", "search_path = ''"):
            self.sql(f"ALTER DATABASE {self.database} SET {setting}")
        self.cluster.start_broker(sql_views=100)
        application = self.close_at_cleanup(Session(self.postgres.address_of(self.database)))
        # This transaction keeps its locks while it is open.
        application.sql("BEGIN; SELECT muster.submit('first')")
        self.sql("SELECT muster.submit('second')")
        wait_for(lambda: self.sql("SELECT count(*) FROM muster.jobs") == "1", "the second job")
        self.assertEqual(self.sql(
            "SELECT count(*) FROM pg_locks JOIN pg_stat_activity USING (pid)"
            " WHERE mode = 'SIReadLock' AND application_name LIKE 'musterd%'"), "0")
        application.sql("COMMIT")
        wait_for(lambda: self.json("list", "--kind=first"), "the first job")

    def test_no_message_quotes_a_secret(self):
        nowhere = f"host={self.cluster.folder}"
        config = self.cluster.folder / "musterd.yaml"
        stores = [f"{scheme}://muster:{password}@/x?{nowhere}"
                  for scheme in ("postgresql", "postgresql+psycopg", "jdbc:postgresql")
                  for password in ("Xk7%qTz9", "Xk7/qTz9", "Xk7@%2FqTz9", 'Xk7"%qTz9',
                                   "Xk7/?qTz9=1")]
        stores += [f"postgresql://muster@/x?{nowhere}&password=Xk7%qTz9",
                   f"postgresql://muster@/x?{nowhere}&password=Xk7&qTz9",
                   f"{nowhere} password=Xk7 qTz9", f"{nowhere} sslpassword=Xk7 qTz9=1"]
        texts = [f"store: {json.dumps(store)}\n" for store in stores]
        texts += [text % "postgresql://muster:Xk7qTz9@/x" for text in (
            "store: [%s]\n", 'store: "%s\n', "stor: %s\n", "store %s\n", "store:%s\n")]
        runs = [(text, ["--migrate", f"--config={config}"]) for text in texts]
        runs += [("", [words % "postgresql://muster:Xk7qTz9@/x"])
                 for words in ("%s", "--stoer=%s", "--store=%s", "--restore=%s")]
        runs += [("", [f"--restore={nowhere} password=Xk7qTz9"])]
        for text, flags in runs:
            config.write_text(text)
            done = subprocess.run([bin_folder() / "musterd", f"--data={self.cluster.data}", *flags],
                                  capture_output=True, text=True, check=False, timeout=60)
            with self.subTest(text or flags):
                self.assertIn(done.returncode, (1, 2))
                self.assertRegex(done.stderr, "^musterd: ")
                self.assertNotRegex(done.stdout + done.stderr, "Xk7|qTz9")
        self.assertIn("users in ps", self.musterd(store=f"{nowhere} sslpassword=Xk7")[2])


class Replicated(Connected):
    def setUp(self):
        super().setUp()
        self.replica = self.close_at_cleanup(Postgres(primary=self.postgres))
        self.addCleanup(self.alter_system, "synchronous_standby_names", "")

    def test_no_acknowledgement_without_the_replica(self):
        self.sql(f"ALTER DATABASE {self.database} SET client_min_messages = error")
        make_replication_synchronous(self.postgres)
        self.cluster.start_broker()
        for interrupt in ("pg_cancel_backend", "pg_terminate_backend"):
            client = self.cluster.client()
            client.submit("before")
            self.replica.stop()
            submit = self.cluster.start_muster(interrupt, "submit", "during", "--timeout=60s")
            # Interrupt the commit, and then the broker's attempts to confirm it.
            for _ in range(3):
                wait_for(lambda: self.sql(
                    f"SELECT {interrupt}(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
                    " AND query ~ 'muster.append|FROM muster.shard'"), "a wait for the replica")
            self.assertEqual((submit.alive(), submit.out()), (True, ""))
            self.replica.start()
            self.assertEqual(submit.wait(), 0)
        self.assertEqual(len(self.json("list", "--kind=during")), 2)

    def test_weak_settings_are_told_when_they_appear(self):
        broker = self.cluster.start_broker()

        def wait_logged(words):
            wait_for(lambda: words in broker.log(), broker.log)
        wait_logged("fsync is off")
        wait_logged("has a replica, but synchronous_standby_names is empty")
        self.assertNotIn("synchronous_commit", broker.log())
        make_replication_synchronous(self.postgres)
        for name, value in (("full_page_writes", "off"), ("synchronous_commit", "off"),
                            ("synchronous_commit", "local"),
                            ("synchronous_commit", "remote_write")):
            self.addCleanup(self.alter_system, name, "on")
            self.alter_system(name, value)
            wait_logged(f"{name} is {value} in PostgreSQL")
        self.assertEqual(broker.log().count("fsync is off"), 1)

    def test_the_error_is_that_of_the_host_that_matters(self):
        self.sql("CREATE ROLE guarded LOGIN")
        self.require_password("guarded")
        wait_for(lambda: self.replica.sql("SELECT 1 FROM pg_roles WHERE rolname = 'guarded'"),
                 "the role on the replica")
        down, replica, primary = self.cluster.folder, self.replica.folder, self.postgres.folder
        for hosts, role, status, words in (
                ((down, primary), "guarded", 2, "no password supplied"),
                ((replica, primary), "guarded", 2, "no password supplied"),
                ((down, replica, primary), "guarded", 2, "no password supplied"),
                ((replica, down), "muster", 1, str(down)),
                ((replica, replica), "muster", 1, "in recovery or read-only")):
            store = f"postgresql://{role}@/{self.database}?host={','.join(map(str, hosts))}"
            done = self.musterd(*(f"--{key}={value}" for key, value in ANYWHERE.items()),
                                store=store)
            self.assertEqual(done[0], status, done)
            self.assertIn(words, done[2])


if __name__ == "__main__":
    main()
