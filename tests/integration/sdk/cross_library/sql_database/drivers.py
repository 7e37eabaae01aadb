"""submit_sql() and asubmit_sql() with each kind of connection."""
import json
import unittest

import asyncpg
import muster
import psycopg
from sqlalchemy import NullPool, create_engine, orm
from sqlalchemy.ext import asyncio as aio

ARGS = {"text": "it's :jobs, 100%s $1 \\ é", "number": 2**63}
JOBS = [muster.prepare("a", ARGS, idempotency_key="first", priority=1, group_key=7, ordered=True,
                       run_timeout="1m500ms", at="2030-01-31T09:00:00Z"),
        *[muster.prepare("b", None, after=["null", "b"], expires_in="3650d")] * 2]


class OwnSession(orm.Session):
    """As in Flask-SQLAlchemy."""


class Drivers(unittest.IsolatedAsyncioTestCase):
    """muster is down, so the jobs stay in the inbox."""

    def check_inbox(self, keys):
        with psycopg.connect() as connection:
            rows = connection.execute("SELECT key, args::json, options FROM muster.inbox "
                                      "ORDER BY id").fetchall()
            connection.execute("DELETE FROM muster.inbox")
        self.assertEqual([row[:2] for row in rows], [*zip(keys, [ARGS, None, None], strict=True)])
        self.assertEqual([keys[0], rows[0][2]["run_timeout"]], ["first", 60500])

    def test_sqlalchemy(self):
        for driver in "psycopg", "psycopg2":
            engine = create_engine(f"postgresql+{driver}://", poolclass=NullPool)
            scoped = orm.scoped_session(orm.sessionmaker(engine))
            for database in engine.connect(), OwnSession(engine), scoped:
                for end in database.rollback, database.commit:
                    keys = muster.submit_sql(database, *JOBS)
                    end()
                database.close()
                self.check_inbox(keys)

    async def test_async_sqlalchemy(self):
        for driver in "psycopg", "asyncpg":
            engine = aio.create_async_engine(f"postgresql+{driver}://", poolclass=NullPool)
            scoped = aio.async_scoped_session(aio.async_sessionmaker(engine), lambda: 1)
            for database in await engine.connect(), aio.AsyncSession(engine), scoped:
                self.assertRaisesRegex(TypeError, "asubmit_sql", muster.submit_sql, database, *JOBS)
                for end in database.rollback, database.commit:
                    keys = await muster.asubmit_sql(database, *JOBS)
                    await end()
                await database.close()
                self.check_inbox(keys)

    async def test_asyncpg(self):
        async with asyncpg.create_pool(min_size=1) as pool, pool.acquire() as connection:
            await connection.set_type_codec("jsonb", schema="pg_catalog", encoder=json.dumps,
                                            decoder=json.loads)
            for end in "ROLLBACK", "COMMIT":
                await connection.execute("BEGIN")
                keys = await muster.asubmit_sql(connection, *JOBS)
                await connection.execute(end)
        self.check_inbox(keys)

    async def test_psycopg(self):
        async with await psycopg.AsyncConnection.connect(row_factory=psycopg.rows.dict_row) as one:
            keys = await muster.asubmit_sql(one.cursor(), *JOBS)
        self.check_inbox(keys)

    async def test_connections_of_psycopg(self):
        with psycopg.connect(autocommit=True, row_factory=psycopg.rows.scalar_row) as one:
            self.check_inbox(muster.submit_sql(one, *JOBS))
        async with await psycopg.AsyncConnection.connect(autocommit=True) as one:
            self.check_inbox(await muster.asubmit_sql(one, *JOBS))

    async def test_a_sync_session_in_a_coroutine(self):
        with orm.Session(create_engine("postgresql+psycopg://", poolclass=NullPool)) as session:
            keys = await muster.asubmit_sql(session, *JOBS)
            session.commit()
        self.check_inbox(keys)
