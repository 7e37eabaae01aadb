"""The same idempotency key and JSON from a client and from SQL, where jsonb sorts the keys of
objects and rewrites numbers."""
from lib.key_args import CONFLICT, OTHER_JSON, SAME_JSON, keyed_arg_pairs_with_outcomes
from lib.main import main
from lib.postgres_case import FromSql


class Jsonb(FromSql):
    def test_only_other_values_are_refused(self):
        self.cluster.start_broker()
        statements, conflicts = [], []
        for key, first, second, outcome in keyed_arg_pairs_with_outcomes(SAME_JSON, OTHER_JSON):
            self.submit("--idempotency-key", key, "--", "k", first)
            statements += [f"SELECT muster.submit('k', '{args}', idempotency_key => '{key}');"
                           for args in (first, second)]
            conflicts += [key] * (outcome == CONFLICT)
        self.sql("".join(statements))
        self.wait_inbox_empty()
        self.assertEqual(self.sql("SELECT key FROM muster.inbox ORDER BY id").split(),
                         conflicts)
        self.assertEqual(len(self.json("list")), len(SAME_JSON) + len(OTHER_JSON))

    def test_a_duplicate_for_another_batch_is_refused(self):
        self.cluster.start_broker()
        for batch in "monday", "monday", "tuesday":
            self.sql(f"SELECT muster.submit('k', idempotency_key => 'key', batch => '{batch}')")
        self.wait_inbox_empty()
        [refused] = self.sql("SELECT inbox::text FROM muster.inbox").splitlines()
        self.assertRegex(refused, "a different kind, args or batch; use a new key")
        self.assertIn("tuesday", refused)


if __name__ == "__main__":
    main()
