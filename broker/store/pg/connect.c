/* connect.c: opens a PostgreSQL session that no other client shares, or explains why that fails. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/store/pg/db.h"
#include "broker/store/pg/pg.h"
#include "proto/base/os/ca_file.h"

#define PROBE_ROUNDS  16
#define PROBE_WAIT_MS 100
#define LIBPQ_16      160000

/* The session settings that muster relies on, whatever the role or database has set. Time limits
 * would interrupt long statements. Under SERIALIZABLE, our reads would make the application's
 * commits fail. A warning may be the only sign that a replica lacks a commit. JIT compilation can
 * take seconds, and does not help our statements. The four TCP settings let the server detect a
 * dead host within seconds, and release its locks. The join skips settings that an older server
 * lacks. */
static const char settings[] =
    "SELECT count(set_config(name, value, false)) FROM pg_settings JOIN (VALUES"
    " ('statement_timeout', '0'), ('lock_timeout', '0'), ('transaction_timeout', '0'),"
    " ('idle_in_transaction_session_timeout', '0'), ('idle_session_timeout', '0'),"
    " ('default_transaction_isolation', 'read committed'), ('client_min_messages', 'warning'),"
    " ('standard_conforming_strings', 'on'), ('array_nulls', 'on'), ('exit_on_error', 'off'),"
    " ('enable_indexscan', 'on'), ('jit', 'off'),"
    " ('tcp_user_timeout', '5000'), ('tcp_keepalives_idle', '2'),"
    " ('tcp_keepalives_interval', '1'), ('tcp_keepalives_count', '3'))"
    " AS wanted (name, value) USING (name)";

/* ---- messages without secrets ---- */

/* The part of SCHEME://USER:PASSWORD@HOST that was probably meant as the password. */
static struct slice find_url_password(const char *address)
{
    const char *slashes = strstr(address, "//"), *user = slashes ? slashes + 2 : address;
    const char *colon = user + strcspn(user, ":@"), *at = strrchr(colon, '@');
    return *colon == ':' && at ? slice_of(colon + 1, (size_t)(at - colon - 1)) : SLICE_EMPTY;
}

/* Whether libpq would mistake a part of the password for a host, a port or the like, and so might
 * quote it in an error. */
static bool is_password_misparsed(const char *address)
{
    struct slice password = find_url_password(address);
    return password.len && strcspn((const char *)password.data, "@/") < password.len;
}

/* Sets db->error to the first line of libpq's `text`. With `hide`, anything that the text quotes is
 * left out. */
static void format_redacted_error(struct db *db, const char *before, const char *text, bool hide,
                                  const char *advice)
{
    size_t len = strcspn(text, "\n"), head = strcspn(text, "\"");
    if (!hide || head >= len) {
        snprintf(db->error, sizeof db->error, "PostgreSQL: %s%.*s%s", before, (int)len, text,
                 advice);
        return;
    }
    const char *last = memrchr(text, '"', len), *tail = last > text + head ? last + 1 : text + len;
    snprintf(db->error, sizeof db->error, "PostgreSQL: %s%.*s\"...\"%.*s%s%s", before, (int)head,
             text, (int)(text + len - tail), tail, advice,
             find_url_password(db->address).len
                 ? "; in a password, write % as %25, @ as %40, / as %2F"
                 : "");
}

/* Refuses an address that is not a connection string. libpq would treat it as the name of a local
 * database. */
static int check_connection_string(struct db *db)
{
    char *why = NULL;
    PQconninfoOption *options = PQconninfoParse(db->address, &why);
    bool secret = find_url_password(db->address).len || strcasestr(db->address, "pass") ||
                  strcasestr(db->address, "pwd") || strcasestr(db->address, "secret");
    if (!options)
        format_redacted_error(db, "invalid address: ", why ? why : "", secret,
                              "; write it as postgresql://USER@HOST/DATABASE");
    PQfreemem(why);
    PQconninfoFree(options);
    return options ? 0 : MUSTER_ENOTFOUND;
}

/* ---- why a connection fails ---- */

/* Why a host has refused the connection, in rising order of importance. A replica is expected to
 * refuse, and a server that answers says more than one that cannot be reached. */
enum refusal { REFUSAL_READ_ONLY, REFUSAL_UNREACHED, REFUSAL_FOR_NOW, REFUSAL_PERMANENT };

/* libpq has no error codes for failed connections, so this matches their texts. Temporary failures
 * have too many texts to list, and are the default. */
static enum refusal classify_refusal(const char *line, size_t len)
{
    static const struct {
        const char *text;
        enum refusal refusal;
    } rows[] = {{"session is read-only", REFUSAL_READ_ONLY},
                {"password", REFUSAL_PERMANENT},
                {"does not exist", REFUSAL_PERMANENT},
                {"authentication", REFUSAL_PERMANENT},
                {"pg_hba.conf", REFUSAL_PERMANENT},
                {"permission denied", REFUSAL_PERMANENT},
                {"not permitted", REFUSAL_PERMANENT},
                {"FATAL", REFUSAL_FOR_NOW},
                {"SSL", REFUSAL_FOR_NOW},
                {"certificate", REFUSAL_FOR_NOW}};
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        if (memmem(line, len, rows[i].text, strlen(rows[i].text)))
            return rows[i].refusal;
    return REFUSAL_UNREACHED;
}

static const char *find_option(const PQconninfoOption *options, const char *keyword)
{
    for (const PQconninfoOption *o = options; o && o->keyword; o++)
        if (strcmp(o->keyword, keyword) == 0)
            return o->val;
    return NULL;
}

/* libpq skips a passfile that it cannot read, or that other users can. */
static bool is_passfile_ignored(const char *path)
{
    struct stat file;
    if (access(path, R_OK) != 0)
        return errno == EACCES;
    return stat(path, &file) == 0 && (file.st_mode & (S_IRWXG | S_IRWXO)) != 0;
}

static bool explain_ignored_passfile(struct db *db)
{
    PQconninfoOption *options = PQconninfo(db->conn);
    const char *path = find_option(options, "passfile");
    bool ignored = path && is_passfile_ignored(path);
    if (ignored)
        snprintf(db->error, sizeof db->error,
                 "PostgreSQL needs a password, but %.100s cannot be used: it must be owned by the "
                 "broker's user (chown) and be private (chmod 600)",
                 path);
    PQconninfoFree(options);
    return ignored;
}

/* libpq reports a line for each host, and indents its hints. Keeps the line that matters most. */
static int explain_connect_failure(struct db *db)
{
    if (PQconnectionNeedsPassword(db->conn) && explain_ignored_passfile(db))
        return MUSTER_EDENIED;
    const char *worst = NULL;
    enum refusal refusal = REFUSAL_READ_ONLY;
    for (const char *line = PQerrorMessage(db->conn); *line;) {
        size_t len = strcspn(line, "\n");
        if (len && *line != '\t' && classify_refusal(line, len) > refusal) {
            refusal = classify_refusal(line, len);
            worst = line;
        }
        line += len;
        if (*line == '\n')
            line++;
    }
    if (!worst)
        snprintf(db->error, sizeof db->error,
                 "the PostgreSQL server is in recovery or read-only: specify the address of the "
                 "primary, or list all hosts (postgresql://one,two/...)");
    else
        format_redacted_error(
            db, "", worst, is_password_misparsed(db->address),
            memmem(worst, strcspn(worst, "\n"), "password", strlen("password"))
                ? "; put the password in ~/.pgpass, or set PGPASSFILE or passfile="
                : "");
    return refusal == REFUSAL_PERMANENT ? MUSTER_EDENIED : MUSTER_ECLOSED;
}

/* ---- sslrootcert=system ---- */

static bool has_option(const PQconninfoOption *options, const char *keyword, const char *value)
{
    const char *found = find_option(options, keyword);
    return found && strcmp(found, value) == 0;
}

/* Starts a connection that an invalid value stops before it uses the network. The password keeps it
 * from reading the passfile. */
static PGconn *start_offline(const char *address)
{
    const char *const keys[] = {"dbname", "password", "target_session_attrs", NULL};
    const char *const values[] = {address, "unused", "invalid", NULL};
    return PQconnectStartParams(keys, values, 1);
}

/* Returns the options that the address, a service file and the environment yield together. libpq
 * shows them only for a connection. */
static PQconninfoOption *resolve_options(const char *address)
{
    PGconn *conn = start_offline(address);
    PQconninfoOption *options = PQconninfo(conn);
    PQfinish(conn);
    return options;
}

static bool is_sslmode_default(const char *address, const PQconninfoOption *resolved)
{
    PQconninfoOption *written = PQconninfoParse(address, NULL);
    bool chosen = has_option(written, "sslmode", "prefer") || getenv("PGSSLMODE");
    PQconninfoFree(written);
    return !chosen && has_option(resolved, "sslmode", "prefer");
}

/* Before version 16, libpq takes "system" for the name of a file. Sets *ret_path to the file to use
 * instead, if any. The host must then be verified, since anybody can get a certificate from a
 * public authority. */
static int find_system_roots(struct db *db, const char **ret_path)
{
    PQconninfoOption *options = PQlibVersion() < LIBPQ_16 ? resolve_options(db->address) : NULL;
    const char *problem = NULL;
    *ret_path = NULL;
    if (has_option(options, "sslrootcert", "system")) {
        bool verifies = has_option(options, "sslmode", "verify-full") ||
                        is_sslmode_default(db->address, options);
        problem = verifies ? ca_file_find(ret_path) : "the sslmode is too weak; use verify-full";
    }
    PQconninfoFree(options);
    if (problem)
        snprintf(db->error, sizeof db->error, "PostgreSQL: sslrootcert=system: %s", problem);
    return problem ? MUSTER_EDENIED : 0;
}

/* ---- checking without connecting ---- */

/* libpq checks the options in turn, and gets to our invalid one only if the others are valid. It
 * looks at the port later. */
static int check_option_values(struct db *db)
{
    PGconn *conn = start_offline(db->address);
    const char *text = PQerrorMessage(conn), *port = PQport(conn);
    bool valid = strstr(text, "target_session_attrs") != NULL;
    if (valid && port &&
        (port[strspn(port, "0123456789, ")] || strtoul(port, NULL, 10) > UINT16_MAX)) {
        text = "the port must be a number up to 65535";
        valid = false;
    }
    if (!valid)
        format_redacted_error(db, "invalid address: ", text, is_password_misparsed(db->address),
                              "");
    PQfinish(conn);
    return valid ? 0 : MUSTER_ENOTFOUND;
}

int pg_check_address(const char *address, char *why, size_t why_size)
{
    struct db db = {.address = address};
    const char *roots;
    int error = check_connection_string(&db);
    error = error ? error : find_system_roots(&db, &roots);
    error = error ? error : check_option_values(&db);
    snprintf(why, why_size, "%s", db.error);
    return error;
}

/* ---- connecting ---- */

/* Connects, but does not change the session's settings. */
static int open_connection(struct db *db)
{
    const char *roots;
    int error = find_system_roots(db, &roots);
    if (error)
        return error;
    const char *sslmode = roots ? "verify-full" : NULL;
    /* The address overrides the entries before it, but not those after it, unless they are NULL. */
    const char *const keys[] = {"connect_timeout",
                                "keepalives_idle",
                                "keepalives_interval",
                                "keepalives_count",
                                "tcp_user_timeout",
                                "dbname",
                                "target_session_attrs",
                                "client_encoding",
                                "sslrootcert",
                                "sslmode",
                                NULL};
    const char *const values[] = {"5",          "2",    "1",   "3",     "5000", db->address,
                                  "read-write", "UTF8", roots, sslmode, NULL};
    db->conn = PQconnectdbParams(keys, values, 1);
    db->unreplicated = false;
    db->abandoned = false;
    if (!db->conn) {
        snprintf(db->error, sizeof db->error, "out of memory");
        return MUSTER_ENOMEM;
    }
    (void)PQsetNoticeReceiver(db->conn, db_note_unreplicated_commit,
                              db); /* otherwise libpq prints notices */
    /* Sending to a stalled server must not block. */
    return PQstatus(db->conn) == CONNECTION_OK && !PQsetnonblocking(db->conn, 1)
               ? 0
               : explain_connect_failure(db);
}

static const char ask_pid[] = "SELECT pg_backend_pid()";

/* Returns the ID of the server process that answers `other`, or 0 while a pooler keeps it waiting
 * for one. */
static uint64_t try_query_backend_pid(struct db *other)
{
    uint64_t pid = 0;
    if (PQtransactionStatus(other->conn) == PQTRANS_IDLE)
        (void)PQsendQuery(other->conn, ask_pid);
    for (PGresult *r; db_await_result_ready(other, PROBE_WAIT_MS) && (r = PQgetResult(other->conn));
         PQclear(r))
        if (PQntuples(r))
            pid = db_number_at(r, 0, 0);
    return pid;
}

/* Detects a pooler in transaction mode, which cannot simply be asked for its mode. Such a pooler
 * either gives our server process to another client (last in, first out), or gives us another
 * process (round robin, or when it is busy). */
static int refuse_transaction_pooler(struct db *db)
{
    struct db other = {.address = db->address, .serving = db->serving, .part = SERVING_PARTS};
    bool shared = false;
    int error = open_connection(&other);
    if (error)
        snprintf(db->error, sizeof db->error, "%s", other.error);
    for (int i = 0; i < 2 * PROBE_ROUNDS && !error && !shared; i++) {
        uint64_t pid;
        error = db_query_numbers(db, &pid, 1, ask_pid);
        shared = !error && (pid != db->pid || (i % 2 && try_query_backend_pid(&other) == db->pid));
    }
    db_close(&other);
    if (!shared)
        return error;
    snprintf(db->error, sizeof db->error,
             "detected a connection pooler (PgBouncer) in transaction mode, but musterd needs "
             "dedicated sessions: use session mode, or connect directly to PostgreSQL");
    return MUSTER_EDENIED;
}

/* The settings are made last, because behind a pooler in transaction mode they would affect other
 * clients. */
static int open_session(struct db *db)
{
    uint64_t pid = 0, count;
    int error = open_connection(db);
    if (!error)
        error = db_query_numbers(db, &pid, 1, ask_pid);
    db->pid = pid;
    if (!error && db->pid != (uint64_t)PQbackendPID(db->conn))
        error = refuse_transaction_pooler(db);
    if (!error)
        error = db_query_numbers(db, &count, 1, settings);
    if (!error)
        error = db_set_application_name(db, db->name);
    if (error)
        db_close(db);
    else
        db->sessions++;
    return error;
}

int db_open(struct db *db, const char *address, const char *name)
{
    db->address = address;
    snprintf(db->name, sizeof db->name, "%s", name);
    int error = check_connection_string(db);
    return error ? error : open_session(db);
}

/* PQreset() is not used, because it would keep the password of the first connection forever. */
int db_reopen(struct db *db)
{
    db_close(db);
    return open_session(db) ? MUSTER_ECLOSED : 0;
}

int db_ensure_open(struct db *db, const char *address, const char *name, bool *ret_new)
{
    *ret_new = PQstatus(db->conn) != CONNECTION_OK;
    if (!*ret_new)
        return 0;
    db_close(db);
    return db_open(db, address, name);
}

int db_set_application_name(struct db *db, const char *name)
{
    if (name != db->name)
        snprintf(db->name, sizeof db->name, "%s", name);
    return db_run(db, "SET application_name = '%s'", db->name);
}

void db_close(struct db *db)
{
    PQfinish(db->conn);
    db->conn = NULL;
}
