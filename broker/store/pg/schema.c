/* schema.c: runs numbered migrations, and sets up the views for roles that only read. */
#include "broker/store/pg/schema.h"

#include <poll.h>
#include <stdio.h>

#include "broker/store/pg/heartbeat.h"
#include "broker/store/pg/pg.h"

#define LINGER_MS 1000 /* how long a stopped broker's connections may still be listed */
#define POLL_MS   50

static const struct {
    const char *object, *sql;
} migrations[] = {
#define MIGRATION(number, object, sql) [(number)-1] = {(object), (sql)},
#include "broker/store/pg/schema.def"
};
#define VERSION (sizeof migrations / sizeof migrations[0])
/* The oldest schema that a broker can serve. Later migrations only add arguments to
 * muster.submit(), so they are optional and can be applied while brokers run. */
#define VERSION_SERVED 5

/* ---- the version ---- */

static int has_object(struct db *db, const char *name, uint64_t *ret)
{
    return db_query_numbers(
        db, ret, 1, "SELECT num_nonnulls(to_regclass('muster.%s'), to_regproc('muster.%s'))", name,
        name);
}

/* Reads the schema's version, which is 0 if there are no tables. */
static int read_version(struct db *db, uint64_t *ret)
{
    uint64_t found;
    *ret = 0;
    int error = has_object(db, "version", &found);
    if (!error && found)
        error = db_query_numbers(db, ret, 1, "SELECT max(version) FROM muster.version");
    while (!error && found && *ret < VERSION) { /* releases up to 0.6.0 recorded at most 6 */
        error = has_object(db, migrations[*ret].object, &found);
        if (!error && found)
            ++*ret;
    }
    return error;
}

static int report_newer_schema(struct db *db, uint64_t version)
{
    snprintf(db->error, sizeof db->error,
             "a newer musterd has migrated the database (the schema is at version %llu, but this "
             "musterd supports up to %zu): use the newer musterd",
             (unsigned long long)version, VERSION);
    return MUSTER_ENEWER;
}

/* A standby only reads, so it would not miss these privileges until it takes over. */
static int check_write_privileges(struct db *db)
{
    uint64_t granted;
    int error = db_query_numbers(
        db, &granted, 1,
        "SELECT bool_and(has_table_privilege('muster.' || name, privilege))::int FROM (VALUES"
        " ('shard', 'INSERT'), ('shard', 'UPDATE'), ('beat', 'INSERT'), ('beat', 'UPDATE'),"
        " ('log', 'INSERT')) needed (name, privilege)");
    if (error || granted)
        return error;
    snprintf(db->error, sizeof db->error,
             "PostgreSQL: permission denied to write to muster's tables: connect with the role "
             "that ran musterd --migrate");
    return MUSTER_EDENIED;
}

int schema_check_version(struct db *db)
{
    uint64_t version;
    int error = read_version(db, &version);
    if (error)
        return error;
    if (version > VERSION)
        return report_newer_schema(db, version);
    if (version >= VERSION_SERVED)
        return 0;
    snprintf(db->error, sizeof db->error, "%s: run musterd --migrate once with the same settings",
             version ? "the database schema is out of date"
                     : "the database has not been set up for muster yet");
    return MUSTER_ENOTFOUND;
}

int schema_check(struct db *db)
{
    int error = schema_check_version(db);
    return error ? error : check_write_privileges(db);
}

/* ---- migrating ---- */

/* Creates the schema if it is missing and this role may create it. IF NOT EXISTS is not used,
 * because it needs that right even if the schema exists. If the role cannot create objects in the
 * schema, appends to `ret_fix` the statement that would allow it. */
static int ensure_schema(struct db *db, const char *name, bool *ret_usable, struct buf *ret_fix)
{
    PGresult *row;
    int error = db_query_rows(
        db, &row, name,
        "SELECT n.oid IS NULL, CASE"
        " WHEN n.oid IS NULL AND NOT has_database_privilege(current_database(), 'CREATE')"
        "  THEN format('CREATE SCHEMA %%I AUTHORIZATION %%I;', $1::text, current_user)"
        " WHEN NOT (has_schema_privilege(n.oid, 'CREATE') AND has_schema_privilege(n.oid, 'USAGE'))"
        "  THEN format('GRANT USAGE, CREATE ON SCHEMA %%I TO %%I;', $1::text, current_user) END"
        " FROM (SELECT) one LEFT JOIN pg_namespace n ON nspname = $1::text");
    if (error)
        return error;
    bool missing = *PQgetvalue(row, 0, 0) == 't';
    *ret_usable = PQgetisnull(row, 0, 1);
    if (!*ret_usable)
        (void)buf_printf(ret_fix,
                         "this role is not allowed to set up the schema %s. Ask an administrator "
                         "to run the following, then run --migrate again:\n"
                         "  %s",
                         name, PQgetvalue(row, 0, 1));
    PQclear(row);
    return missing && *ret_usable ? db_run(db, "CREATE SCHEMA %s", name) : 0;
}

static int create_version_table(struct db *db, struct buf *ret_text)
{
    bool usable;
    int error = ensure_schema(db, "muster", &usable, ret_text);
    if (error || !usable)
        return error ? error : MUSTER_EDENIED;
    return db_run(db, "CREATE TABLE IF NOT EXISTS muster.version (version int4 PRIMARY KEY,"
                      " since timestamptz NOT NULL DEFAULT now())");
}

/* Returns MUSTER_EINUSE if a broker is connected. Brokers are recognized by their lock or their
 * connection's name (standby_state.h). One that waits for our lock on muster.version is ignored: it
 * is starting, and will see the new version. */
static int check_no_brokers(struct db *db)
{
    PGresult *row;
    int error = db_query_rows(
        db, &row, NULL,
        "SELECT string_agg(DISTINCT application_name, ', '), pg_stat_clear_snapshot()"
        " FROM pg_stat_activity WHERE datname = current_database()"
        " AND (application_name ~ '^musterd (serving|standby|no-room) shard ' OR pid IN"
        "  (SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND classid = %d))"
        " AND pg_backend_pid() <> ALL (pg_blocking_pids(pid))",
        LOCK_CLASS);
    if (error)
        return error;
    if (!PQgetisnull(row, 0, 0)) {
        snprintf(db->error, sizeof db->error,
                 "an older broker is using the database (%.110s): stop all brokers, standbys "
                 "first, then run --migrate again",
                 PQgetvalue(row, 0, 0));
        error = MUSTER_EINUSE;
    }
    PQclear(row);
    return error;
}

/* Makes sure that no broker runs. An older broker checks the version only when it starts, and would
 * drop the job options that it does not know. The new epoch stops a broker that is only cut off. */
static int require_no_brokers_and_fence(struct db *db)
{
    int error = db_run(db, "LOCK muster.version");
    if (!error)
        error = check_no_brokers(db);
    for (int ms = 0; error == MUSTER_EINUSE && ms < LINGER_MS; ms += POLL_MS) {
        poll(NULL, 0, POLL_MS);
        error = check_no_brokers(db);
    }
    if (error)
        return error;
    db->error[0] = '\0';
    return db_run(db, "UPDATE muster.shard SET epoch = epoch + 1;"
                      "UPDATE muster.beat SET epoch = epoch + 1");
}

static int apply_migrations(struct db *db, struct buf *ret_text)
{
    uint64_t from;
    int error = read_version(db, &from);
    if (error || from > VERSION)
        return error ? error : report_newer_schema(db, from);
    if (from == 0)
        error = create_version_table(db, ret_text);
    else if (from < VERSION_SERVED)
        error = require_no_brokers_and_fence(db);
    for (uint64_t i = from; i < VERSION && !error; i++)
        error = db_run_script(db, migrations[i].sql);
    if (!error)
        error = db_run(db,
                       "DO $$ BEGIN IF NOT EXISTS (SELECT FROM muster.version WHERE version = %zu)"
                       " THEN INSERT INTO muster.version SELECT generate_series(1, %zu)"
                       " ON CONFLICT DO NOTHING; END IF; END $$",
                       VERSION, VERSION);
    if (error)
        return error;
    if (from == VERSION)
        return buf_printf(ret_text, "the database is ready (version %zu)", VERSION);
    return buf_printf(ret_text, "the database was prepared (version %zu, previously %llu)", VERSION,
                      (unsigned long long)from);
}

/* ---- readers ---- */

/* Creating the views is not a migration, because it may have to wait for an administrator. Views of
 * an older version get the new columns, if this role may change them. */
static int create_views(struct db *db, struct buf *ret_text)
{
    uint64_t count;
    bool usable;
    struct buf fix;
    int error = db_query_numbers(
        db, &count, 1,
        "SELECT count(*) FROM pg_class v JOIN pg_class own USING (relname)"
        " WHERE v.relnamespace = to_regnamespace('muster_views') AND"
        " own.relnamespace = 'muster'::regnamespace AND relname IN ('jobs', 'runs')"
        " AND (v.relnatts >= own.relnatts OR NOT pg_has_role(v.relowner, 'USAGE'))");
    if (error || count == 2)
        return error;
    buf_init(&fix, ret_text->max);
    error = ensure_schema(db, "muster_views", &usable, &fix);
    if (fix.len)
        (void)buf_printf(ret_text, "\nThere are no views for read-only roles yet: %.*s",
                         SLICE_FMT(buf_slice(&fix)));
    buf_fini(&fix);
    if (error || !usable)
        return error;
    return db_run(db, "CREATE OR REPLACE VIEW muster_views.jobs AS SELECT * FROM muster.jobs;"
                      "CREATE OR REPLACE VIEW muster_views.runs AS SELECT * FROM muster.runs");
}

/* Lists the roles that can both read the views and submit jobs, except those of brokers. Each row
 * has the role's name, the views that it can read, and the roles through which it can submit. */
static const char submitting_readers[] =
    "WITH users AS (SELECT grantee FROM pg_namespace, aclexplode(nspacl)"
    "  WHERE nspname = 'muster' AND privilege_type = 'USAGE'),"
    " views AS (SELECT c.oid, relname, relacl FROM pg_class c JOIN pg_namespace n ON n.oid ="
    "  relnamespace WHERE nspname IN ('muster', 'muster_views') AND relname IN ('jobs', 'runs')),"
    " roles AS (SELECT grantee AS id, coalesce(rolname, 'public') AS name,"
    "  coalesce(quote_ident(rolname), 'PUBLIC') AS quoted FROM (TABLE users UNION SELECT grantee"
    "  FROM views, aclexplode(relacl)) g LEFT JOIN pg_roles ON oid = grantee)"
    " SELECT r.quoted, string_agg(DISTINCT 'muster_views.' || relname, ', '),"
    "  string_agg(DISTINCT u.quoted, ', ') FROM roles r, views v, roles u"
    " WHERE has_table_privilege(r.name, v.oid, 'SELECT')"
    "  AND NOT has_table_privilege(r.name, 'muster.log', 'INSERT') AND u.id IN (TABLE users)"
    "  AND (u.id = 0 OR r.id <> 0 AND pg_has_role(r.id, u.id, 'USAGE')) GROUP BY 1 ORDER BY 1";

static int warn_of_submitting_readers(struct db *db, struct buf *ret_text)
{
    PGresult *rows;
    int error = db_query_rows(db, &rows, NULL, "%s", submitting_readers);
    if (error)
        return error;
    for (int i = 0; i < PQntuples(rows); i++) {
        const char *role = PQgetvalue(rows, i, 0), *through = PQgetvalue(rows, i, 2);
        (void)buf_printf(ret_text,
                         "\nThe role %s can read the views, and can also submit jobs. To make it "
                         "read-only, run the following and have it use the schema muster_views:\n"
                         "  GRANT USAGE ON SCHEMA muster_views TO %s;\n"
                         "  GRANT SELECT ON %s TO %s;\n"
                         "  REVOKE USAGE ON SCHEMA muster FROM %s;%s",
                         role, role, PQgetvalue(rows, i, 1), role, through,
                         strcmp(role, through) != 0 ? " -- this also affects other roles" : "");
    }
    PQclear(rows);
    return 0;
}

static int migrate_and_create_views(struct db *db, struct buf *ret_text)
{
    int error = db_run(db, "BEGIN; SELECT pg_advisory_xact_lock(hashtext('muster'))");
    if (!error)
        error = apply_migrations(db, ret_text);
    if (!error)
        error = create_views(db, ret_text);
    if (!error)
        error = warn_of_submitting_readers(db, ret_text);
    return error ? error : db_run(db, "COMMIT");
}

int pg_migrate(const char *address, struct buf *ret_text)
{
    struct db db = {0};
    int error = db_open(&db, address, "musterd --migrate");
    if (!error)
        error = migrate_and_create_views(&db, ret_text);
    if (error && *db.error) {
        buf_reset(ret_text);
        (void)buf_printf(ret_text, "%s", db.error);
    }
    db_close(&db);
    return error;
}
