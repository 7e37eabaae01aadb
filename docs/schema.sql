-- muster's PostgreSQL schema, version 8, as `musterd --migrate` creates it.
--
-- This file is for reading. To create or upgrade the schema, run `musterd --migrate`, which applies
-- the migrations in broker/store/pg/schema.def. A test checks that both produce the same objects.
--
-- The schema needs no extension and no superuser. muster.enqueue() is its only SECURITY DEFINER
-- function. Applications use muster.submit(), muster.submit_many() and the views; sql.md explains
-- them and the privileges they need.
--
-- Contents:
--   1. The broker's store
--   2. The inbox
--   3. Validating options
--   4. Submitting jobs
--   5. Reading the inbox
--   6. Views of jobs and runs

CREATE SCHEMA muster;

-- A broker refuses to start if this table lists a version that it does not know.
CREATE TABLE muster.version (
    version int4 PRIMARY KEY,
    since timestamptz NOT NULL DEFAULT now()
);


-- 1. The broker's store ---------------------------------------------------------------------------

-- The epoch identifies the broker that serves a shard. It increases with every takeover, and
-- when a broker stops.
CREATE TABLE muster.shard (
    shard int4 PRIMARY KEY,
    epoch int8 NOT NULL,
    moved_to text  -- set once `musterd --restore` has moved the shard's jobs elsewhere
);

-- One row per commit, numbered without gaps, with the records that the commit writes and deletes.
CREATE TABLE muster.log (
    shard int4,
    number int8,
    epoch int8 NOT NULL,
    body bytea NOT NULL,
    PRIMARY KEY (shard, number)
);

-- A snapshot of all records as of one commit, split into parts. It replaces the older log rows.
CREATE TABLE muster.snap (
    shard int4,
    number int8,
    part int4,
    epoch int8 NOT NULL,
    body bytea NOT NULL,
    PRIMARY KEY (shard, number, part)
);

-- Compressing these bytes would save little.
ALTER TABLE muster.log ALTER body SET STORAGE EXTERNAL;
ALTER TABLE muster.snap ALTER body SET STORAGE EXTERNAL;

-- The heartbeat: a counter that increases while the serving broker is healthy.
CREATE TABLE muster.beat (
    shard int4 PRIMARY KEY,
    epoch int8 NOT NULL,
    beat int8 NOT NULL
) WITH (fillfactor = 10);

-- Reserved disk space. The broker releases it when the disk is full, so that jobs can complete.
CREATE UNLOGGED TABLE muster.reserve (
    filler text
) WITH (autovacuum_enabled = false, vacuum_truncate = false);

ALTER TABLE muster.reserve ALTER filler SET STORAGE PLAIN;

-- Makes the caller the serving broker of shard s, and returns its epoch. Epochs are based on the
-- clock, so they stay unique across copies and restored backups.
CREATE FUNCTION muster.take_over(s int4) RETURNS int8
LANGUAGE plpgsql AS $$
DECLARE
    e int8;
    now int8 := extract(epoch FROM clock_timestamp()) * 1000;
BEGIN
    INSERT INTO muster.shard AS old VALUES (s, now)
    ON CONFLICT (shard) DO UPDATE SET epoch = greatest(now, old.epoch + 1)
    RETURNING epoch INTO e;

    INSERT INTO muster.beat AS old VALUES (s, e, 1)
    ON CONFLICT (shard) DO UPDATE SET epoch = e, beat = old.beat + 1;

    RETURN e;
END $$;

-- Appends commit number n with body b to the log of shard s, provided that epoch e is current.
CREATE FUNCTION muster.append(s int4, e int8, n int8, b bytea) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    latest int8;
BEGIN
    -- The lock makes take_over() wait for this commit.
    SELECT epoch INTO latest FROM muster.shard WHERE shard = s FOR SHARE;
    IF latest > e THEN
        RAISE EXCEPTION 'another broker serves shard %', s USING ERRCODE = 'MU001';
    END IF;

    -- Restoring the database under a running broker must not leave a gap in the log.
    IF latest IS DISTINCT FROM e
        OR (n > 1 AND NOT EXISTS (SELECT FROM muster.log WHERE shard = s AND number = n - 1))
    THEN
        RAISE EXCEPTION 'the log of shard % lacks commits', s USING ERRCODE = 'MU002';
    END IF;

    INSERT INTO muster.log VALUES (s, n, e, b);
END $$;


-- 2. The inbox ------------------------------------------------------------------------------------

-- The shards that take jobs from the inbox. A shard that is asleep needs a notification.
CREATE TABLE muster.intake (
    shard int4 PRIMARY KEY,
    asleep bool NOT NULL
);

-- Jobs from muster.submit() wait here until a broker has stored them. Refused rows remain.
CREATE TABLE muster.inbox (
    id int8 GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    shard int4,
    since timestamptz NOT NULL DEFAULT now(),
    kind text NOT NULL,
    args text NOT NULL,
    key text NOT NULL,  -- the idempotency key
    options jsonb NOT NULL,
    refused text,  -- the reason, if the broker refused the job
    tx xid8 NOT NULL DEFAULT pg_current_xact_id()
);

ALTER TABLE muster.inbox ADD CHECK (id > 0) NOT VALID;

CREATE INDEX arrived ON muster.inbox (shard, tx, id) WHERE refused IS NULL;
CREATE INDEX refused ON muster.inbox (shard) WHERE refused IS NOT NULL;

-- Ordered and unique jobs must be stored in the order of their submits. The rows that share a queue
-- and a group form a line.
CREATE INDEX inbox_lines ON muster.inbox (
    hashtextextended(coalesce(options ->> 'queue', 'default') || ' ' ||
                     coalesce(options ->> 'group_key', options ->> 'unique_key'), 0),
    id
) WHERE refused IS NULL AND (options ?| '{ordered, unique_key}');

CREATE INDEX inbox_members ON muster.inbox ((options ->> 'batch'), id)
WHERE refused IS NULL AND options ? 'batch';

-- Inbox rows that have become jobs, but were locked and could not be deleted yet. The key includes
-- tx because TRUNCATE can make the inbox reuse an id.
CREATE TABLE muster.inbox_stored (
    id int8,
    tx xid8,
    PRIMARY KEY (id, tx)
);

-- Groups, unique jobs and batches all live on the lowest shard.
CREATE FUNCTION muster.to_lowest_shard() RETURNS trigger
LANGUAGE plpgsql AS $$
BEGIN
    NEW.shard := least(NEW.shard, (SELECT min(shard) FROM muster.intake));
    RETURN NEW;
END $$;

CREATE TRIGGER grouped BEFORE INSERT OR UPDATE OF shard ON muster.inbox
FOR EACH ROW
WHEN (NEW.shard IS NOT NULL AND NEW.options ?| '{group_key, unique_key, batch, after}')
EXECUTE FUNCTION muster.to_lowest_shard();


-- 3. Validating options ---------------------------------------------------------------------------
--
-- The functions named *options() validate some of the arguments of muster.submit() and return them
-- as JSON, with durations and times in milliseconds. The variable `wrong` holds the name of the
-- first invalid argument, and a hint.

CREATE FUNCTION muster.options(
    kind text,
    queue text DEFAULT NULL,
    priority int4 DEFAULT NULL,
    delay interval DEFAULT NULL,
    at timestamptz DEFAULT NULL,
    max_attempts int4 DEFAULT NULL,
    backoff text DEFAULT NULL,
    run_timeout interval DEFAULT NULL,
    expires_in interval DEFAULT NULL,
    idempotency_key text DEFAULT NULL,
    meta text DEFAULT NULL,
    stall interval DEFAULT NULL,
    total_timeout interval DEFAULT NULL,
    traceparent text DEFAULT NULL
) RETURNS jsonb
LANGUAGE plpgsql AS $$
DECLARE
    name text := '^[A-Za-z0-9][A-Za-z0-9._:/-]{0,127}$';
    is_name text :=
        'a name has 1 to 128 characters of A-Z a-z 0-9 . _ : / - and begins with a letter or digit';
    years int8 := 315360000000;  -- 10 years
    days int8 := 4294967294;  -- 49 days
    delay_ms int8 := extract(epoch FROM delay) * 1000;
    run_ms int8 := extract(epoch FROM run_timeout) * 1000;
    expires_ms int8 := extract(epoch FROM expires_in) * 1000;
    stall_ms int8 := extract(epoch FROM stall) * 1000;
    total_ms int8 := extract(epoch FROM total_timeout) * 1000;
    wrong text[] := CASE
        WHEN kind IS NULL OR kind !~ name THEN
            ARRAY['kind', is_name]
        WHEN queue !~ name THEN
            ARRAY['queue', is_name]
        WHEN priority NOT BETWEEN 0 AND 9 THEN
            ARRAY['priority', 'use 0 (first) to 9']
        WHEN delay_ms NOT BETWEEN 0 AND years THEN
            ARRAY['delay', 'use 0 to 3650 days']
        WHEN at NOT BETWEEN '1970-01-01 00:00:01Z' AND '9999-12-31 23:59:59Z' THEN
            ARRAY['at', 'use a time from 1970 to 9999']
        WHEN at IS NOT NULL AND delay IS NOT NULL THEN
            ARRAY['at', 'use either delay or at, not both']
        WHEN max_attempts NOT BETWEEN 1 AND 1000000 THEN
            ARRAY['max_attempts', 'use 1 to 1000000']
        WHEN backoff !~ '^(exponential|linear|fixed)(:([0-9]+(d|h|ms|m|s))+){1,2}$' THEN
            ARRAY['backoff', 'write it as exponential:2s:1h, linear:5s:10m or fixed:30s']
        WHEN run_ms NOT BETWEEN 1 AND days THEN
            ARRAY['run_timeout', 'use more than 0, up to 49 days']
        WHEN expires_ms NOT BETWEEN 1 AND years THEN
            ARRAY['expires_in', 'use more than 0, up to 3650 days']
        WHEN octet_length(idempotency_key) NOT BETWEEN 1 AND 256 THEN
            ARRAY['idempotency_key', 'use 1 to 256 bytes']
        WHEN octet_length(meta) > 1024 THEN
            ARRAY['meta', 'use up to 1024 bytes']
        WHEN stall_ms NOT BETWEEN 1 AND days THEN
            ARRAY['stall', 'use more than 0, up to 49 days']
        WHEN total_ms NOT BETWEEN 1 AND years THEN
            ARRAY['total_timeout', 'use more than 0, up to 3650 days']
        WHEN traceparent !~
            '^(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$' THEN
            ARRAY['traceparent',
                'write it as 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01']
    END;
BEGIN
    IF wrong IS NOT NULL THEN
        RAISE EXCEPTION 'muster.submit: wrong %', wrong[1] USING ERRCODE = '22023', HINT = wrong[2];
    END IF;
    RETURN jsonb_strip_nulls(jsonb_build_object(
        'queue', queue,
        'priority', priority,
        'delay', delay_ms,
        'at', (extract(epoch FROM at) * 1000)::int8,
        'max_attempts', max_attempts,
        'backoff', backoff,
        'run_timeout', run_ms,
        'expires_in', expires_ms,
        'meta', meta,
        'stall', stall_ms,
        'total_timeout', total_ms,
        'traceparent', traceparent
    ));
END $$;

-- The options of groups, unique jobs and batches.
CREATE FUNCTION muster.flow_options(
    delay interval,
    at timestamptz,
    group_key text DEFAULT NULL,
    ordered bool DEFAULT NULL,
    skip_parked bool DEFAULT NULL,
    unique_key text DEFAULT NULL,
    unique_until text DEFAULT NULL,
    debounce interval DEFAULT NULL,
    debounce_max interval DEFAULT NULL,
    batch text DEFAULT NULL,
    after text[] DEFAULT NULL,
    run_if text DEFAULT NULL,
    expect int8 DEFAULT NULL,
    keep_result bool DEFAULT NULL
) RETURNS jsonb
LANGUAGE plpgsql AS $$
DECLARE
    years int8 := 315360000000;
    period_ms int8 := extract(epoch FROM debounce) * 1000;
    most_ms int8 := extract(epoch FROM debounce_max) * 1000;
    names text := CASE WHEN cardinality(after) > 0 THEN array_to_string(after, ',') END;
    name text := '^(?![6-9][0-9a-hjkmnp-tv-z]{12}$)[A-Za-z0-9][A-Za-z0-9._:/-]{0,127}$';
    is_name text :=
        'a batch has a name like that of a queue, such as order-17/pay, and not the ID of a job';
    wrong text[] := CASE
        WHEN octet_length(convert_to(group_key, 'UTF8')) NOT BETWEEN 1 AND 256 THEN
            ARRAY['group_key', 'use 1 to 256 bytes']
        WHEN octet_length(convert_to(unique_key, 'UTF8')) NOT BETWEEN 1 AND 256 THEN
            ARRAY['unique_key', 'use 1 to 256 bytes']
        WHEN unique_until NOT IN ('started', 'ended') THEN
            ARRAY['unique_until', 'use started or ended']
        WHEN period_ms NOT BETWEEN 1 AND years THEN
            ARRAY['debounce', 'use more than 0, up to 3650 days']
        WHEN most_ms NOT BETWEEN 1 AND years THEN
            ARRAY['debounce_max', 'use more than 0, up to 3650 days']
        WHEN ordered AND group_key IS NULL AND unique_key IS NULL THEN
            ARRAY['ordered', 'give the job a group_key']
        WHEN skip_parked AND ordered IS NOT TRUE
            AND (group_key IS NOT NULL OR unique_key IS NULL) THEN
            ARRAY['skip_parked', 'use it with ordered => true']
        WHEN unique_until = 'ended' AND unique_key IS NULL THEN
            ARRAY['unique_until', 'give the job a unique_key']
        WHEN debounce IS NOT NULL AND unique_key IS NULL THEN
            ARRAY['debounce', 'give the job a unique_key']
        WHEN debounce IS NOT NULL AND (unique_until = 'ended' OR delay > '0' OR at IS NOT NULL) THEN
            ARRAY['debounce', 'use it without delay, at and unique_until => ''ended''']
        WHEN debounce_max IS NOT NULL AND (period_ms <= most_ms) IS NOT TRUE THEN
            ARRAY['debounce_max', 'use it with debounce, and make it at least as long']
        WHEN NOT ordered AND unique_key IS NOT NULL AND group_key IS NULL THEN
            ARRAY['ordered',
          'give the job a group_key; without one, jobs with the same unique_key run one at a time']
        WHEN batch !~ name THEN
            ARRAY['batch', is_name]
        WHEN cardinality(after) > 32 THEN
            ARRAY['after', 'use up to 32 batches']
        WHEN batch = ANY (after) THEN
            ARRAY['after', 'leave out its own batch: the job would wait for itself']
        WHEN run_if NOT IN ('completed', 'ended', 'failed') THEN
            ARRAY['run_if', 'use completed, ended or failed']
        WHEN expect NOT BETWEEN 0 AND 1e12 THEN
            ARRAY['expect', 'use 0 to 1000000000000']
        WHEN run_if IS NOT NULL AND names IS NULL THEN
            ARRAY['run_if', 'use it with after']
        WHEN expect IS NOT NULL AND names IS NULL THEN
            ARRAY['expect', 'use it with after']
        WHEN keep_result AND batch IS NULL THEN
            ARRAY['keep_result', 'give the job a batch']
        WHEN unique_key IS NOT NULL AND coalesce(batch, names) IS NOT NULL THEN
            ARRAY['unique_key', 'use an idempotency_key with batch and after']
    END;
BEGIN
    IF wrong IS NULL AND names IS NOT NULL THEN
        SELECT CASE
            WHEN bool_or((n ~ name) IS NOT TRUE) THEN ARRAY['after', is_name]
            WHEN count(DISTINCT n) < count(*) THEN ARRAY['after', 'name each batch once']
        END INTO wrong
        FROM unnest(after) n;
    END IF;
    IF wrong IS NOT NULL THEN
        RAISE EXCEPTION 'muster.submit: wrong %', wrong[1] USING ERRCODE = '22023', HINT = wrong[2];
    END IF;
    RETURN jsonb_strip_nulls(jsonb_build_object(
        'group_key', group_key,
        'ordered', nullif(ordered::int4, 0),
        'skip_parked', nullif(skip_parked::int4, 0),
        'unique_key', unique_key,
        'unique_until', CASE unique_until WHEN 'ended' THEN 1 END,
        'debounce', period_ms,
        'debounce_max', most_ms,
        'batch', batch,
        'after', names,
        'run_if', CASE run_if WHEN 'ended' THEN 1 WHEN 'failed' THEN 2 END,
        'expect', expect,
        'keep_result', nullif(keep_result::int4, 0)
    ));
END $$;

CREATE FUNCTION muster.failure_options(
    on_failure text DEFAULT NULL,
    discard_failed bool DEFAULT NULL
) RETURNS jsonb
LANGUAGE plpgsql AS $$
BEGIN
    IF on_failure !~ '^[A-Za-z0-9][A-Za-z0-9._:/-]{0,127}$' THEN
        RAISE EXCEPTION 'muster.submit: wrong on_failure' USING ERRCODE = '22023', HINT =
        'a name has 1 to 128 characters of A-Z a-z 0-9 . _ : / - and begins with a letter or digit';
    END IF;
    RETURN jsonb_strip_nulls(jsonb_build_object(
        -- An empty string turns off a failure handler that is set as a default.
        'on_failure', CASE on_failure WHEN 'none' THEN '' ELSE on_failure END,
        'discard_failed', discard_failed::int4
    ));
END $$;

CREATE FUNCTION muster.cancel_options(handle_cancelled bool) RETURNS jsonb
LANGUAGE sql AS $$
    SELECT jsonb_build_object('handle_cancelled', handle_cancelled::int4)
$$;

CREATE FUNCTION muster.lifetime_options(
    idempotency_key text,
    idempotency_until text,
    retain_for interval
) RETURNS jsonb
LANGUAGE plpgsql AS $$
DECLARE
    retain_ms int8 := extract(epoch FROM retain_for) * 1000;
    wrong text[] := CASE
        WHEN idempotency_until NOT IN ('ended', 'deleted') THEN
            ARRAY['idempotency_until', 'use ended or deleted']
        WHEN idempotency_until IS NOT NULL AND idempotency_key IS NULL THEN
            ARRAY['idempotency_until', 'give the job an idempotency_key']
        WHEN retain_ms NOT BETWEEN 0 AND 315360000000 THEN
            ARRAY['retain_for', 'use 0 to 3650 days']
    END;
BEGIN
    IF wrong IS NOT NULL THEN
        RAISE EXCEPTION 'muster.submit: wrong %', wrong[1] USING ERRCODE = '22023', HINT = wrong[2];
    END IF;
    RETURN jsonb_strip_nulls(jsonb_build_object(
        'retain_for', retain_ms,
        'idempotency_until', CASE idempotency_until WHEN 'ended' THEN 1 WHEN 'deleted' THEN 2 END
    ));
END $$;

-- Parses a duration such as 1h30m. Returns NULL if it is invalid.
CREATE FUNCTION muster.duration_ms(value text) RETURNS numeric
LANGUAGE plpgsql AS $$
DECLARE
    n numeric[] := regexp_match(
        value, '^(?:([0-9]+)d)?(?:([0-9]+)h)?(?:([0-9]+)m)?(?:([0-9]+)s)?(?:([0-9]+)ms)?$');
BEGIN
    RETURN CASE WHEN n IS NOT NULL AND length(value) BETWEEN 1 AND 31 THEN
        coalesce(n[1], 0) * 86400000
        + coalesce(n[2], 0) * 3600000
        + coalesce(n[3], 0) * 60000
        + coalesce(n[4], 0) * 1000
        + coalesce(n[5], 0)
    END;
END $$;

-- Text that cannot be converted to UTF-8 would fail the whole query that returns it to the broker.
CREATE FUNCTION muster.fits_utf8(value text) RETURNS bool
LANGUAGE plpgsql AS $$
BEGIN
    RETURN convert_to(value, 'UTF8') IS NOT NULL;
EXCEPTION WHEN character_not_in_repertoire OR untranslatable_character THEN
    RETURN false;
END $$;


-- 4. Submitting jobs ------------------------------------------------------------------------------
--
-- submit() and submit_many() call put(), which calls enqueue().

-- Requires USAGE on the schema. has_schema_privilege() would also admit pg_read_all_data.
CREATE FUNCTION muster.check_caller() RETURNS bool
LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM FROM pg_namespace
    WHERE nspname = 'muster' AND (
        pg_has_role(nspowner, 'USAGE')
        OR EXISTS (
            SELECT FROM aclexplode(nspacl)
            WHERE privilege_type = 'USAGE' AND (grantee = 0 OR pg_has_role(grantee, 'USAGE'))
        )
    );
    IF NOT FOUND THEN
        RAISE EXCEPTION 'permission denied to submit jobs' USING ERRCODE = '42501', HINT = format(
            'The right to read all data is not enough: GRANT USAGE ON SCHEMA muster TO %I',
            current_user);
    END IF;
    RETURN true;
END $$;

-- A SECURITY DEFINER function cannot see who called it, but an argument of this type is checked
-- with the caller's privileges. Only NULL can bypass the check, and enqueue() rejects NULL.
CREATE DOMAIN muster.permit AS bool CHECK (muster.check_caller());

-- Inserts jobs into the inbox and returns their idempotency keys. It runs as its owner, so callers
-- need no privileges on the tables.
CREATE FUNCTION muster.enqueue(
    permit muster.permit,
    kind text,
    jobs jsonb,
    many bool,
    key text,
    options jsonb
) RETURNS text[]
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_variable
DECLARE
    keys text[];
    called timestamptz := clock_timestamp();
    notifies bool := coalesce(nullif(current_setting('muster.notify', true), ''), 'on');
BEGIN
    IF permit IS NULL THEN
        RAISE EXCEPTION 'permission denied to submit jobs' USING ERRCODE = '42501';
    END IF;
    IF key IS NULL THEN
        options := options || '{"temporary_keys": 1}';
    END IF;

    WITH new AS (
        INSERT INTO muster.inbox AS i (shard, since, kind, args, key, options)
        SELECT
            (SELECT i.shard FROM muster.intake i ORDER BY hashtextextended(j.own, i.shard) LIMIT 1),
            called, kind, j.args, j.own, options
        FROM (
            SELECT a.args, CASE
                WHEN key IS NULL THEN gen_random_uuid()::text
                WHEN many THEN key || '/' || a.n
                ELSE key
            END AS own
            FROM jsonb_array_elements(jobs) WITH ORDINALITY a (args, n)
        ) j
        RETURNING i.key
    )
    SELECT array_agg(new.key) INTO keys FROM new;

    PERFORM pg_notify('muster_inbox_' || i.shard, '')
    FROM muster.intake i
    WHERE i.asleep AND notifies;

    RETURN keys;
END $$;

-- Runs the remaining checks with the caller's privileges. Sizes are counted in bytes of UTF-8.
CREATE FUNCTION muster.put(kind text, jobs jsonb, many bool, key text, options jsonb) RETURNS text[]
LANGUAGE plpgsql AS $$
DECLARE
    backoff text[] := string_to_array(options ->> 'backoff', ':');
    first_ms numeric := CASE WHEN backoff IS NOT NULL THEN muster.duration_ms(backoff[2]) END;
    longest_ms numeric :=
        CASE WHEN backoff[3] IS NULL THEN first_ms ELSE muster.duration_ms(backoff[3]) END;
    wrong text[] := CASE
        WHEN jsonb_typeof(jobs) IS DISTINCT FROM 'array' THEN
            ARRAY['args', 'use an array with the args of each job: [{"to": 1}, {"to": 2}]']
        WHEN getdatabaseencoding() <> 'UTF8' AND NOT muster.fits_utf8(jobs::text) THEN
            ARRAY['args', 'use text that can be converted to UTF-8']
        WHEN backoff IS NOT NULL AND first_ms + longest_ms IS NULL THEN
            ARRAY['backoff', 'use the units d, h, m, s and ms in this order, as in fixed:1h30m']
        WHEN first_ms > longest_ms THEN
            ARRAY['backoff', 'put the shorter delay first, as in exponential:2s:1h']
        WHEN longest_ms > 315360000000 THEN
            ARRAY['backoff', 'use delays of up to 3650 days']
        WHEN octet_length(convert_to(
            CASE WHEN many THEN key || '/' || jsonb_array_length(jobs) ELSE key END, 'UTF8'
        )) > 256 THEN
            ARRAY['idempotency_key',
                'use up to 256 bytes, including the /n that muster.submit_many() appends']
        WHEN octet_length(convert_to(options ->> 'meta', 'UTF8')) > 1024 THEN
            ARRAY['meta', 'use up to 1024 bytes']
    END;
BEGIN
    IF wrong IS NOT NULL THEN
        RAISE EXCEPTION 'muster.submit%: wrong %', CASE WHEN many THEN '_many' ELSE '' END, wrong[1]
            USING ERRCODE = '22023', HINT = wrong[2];
    END IF;
    RETURN muster.enqueue(true, kind, jobs, many, key, options);
END $$;

-- Submits a job as part of the caller's transaction, and returns its idempotency key.
CREATE FUNCTION muster.submit(
    kind text,
    args jsonb DEFAULT '{}',
    queue text DEFAULT NULL,
    priority int4 DEFAULT NULL,
    delay interval DEFAULT NULL,
    at timestamptz DEFAULT NULL,
    max_attempts int4 DEFAULT NULL,
    backoff text DEFAULT NULL,
    run_timeout interval DEFAULT NULL,
    expires_in interval DEFAULT NULL,
    idempotency_key text DEFAULT NULL,
    meta text DEFAULT NULL,
    stall interval DEFAULT NULL,
    total_timeout interval DEFAULT NULL,
    traceparent text DEFAULT NULL,
    group_key text DEFAULT NULL,
    ordered bool DEFAULT NULL,
    skip_parked bool DEFAULT NULL,
    unique_key text DEFAULT NULL,
    unique_until text DEFAULT NULL,
    debounce interval DEFAULT NULL,
    debounce_max interval DEFAULT NULL,
    batch text DEFAULT NULL,
    after text[] DEFAULT NULL,
    run_if text DEFAULT NULL,
    expect int8 DEFAULT NULL,
    keep_result bool DEFAULT NULL,
    on_failure text DEFAULT NULL,
    discard_failed bool DEFAULT NULL,
    handle_cancelled bool DEFAULT NULL,
    idempotency_until text DEFAULT NULL,
    retain_for interval DEFAULT NULL
) RETURNS text
LANGUAGE plpgsql AS $$
BEGIN
    RETURN (muster.put(
        kind, jsonb_build_array(coalesce(args, '{}')), false, idempotency_key,
        muster.options(kind, queue, priority, delay, at, max_attempts, backoff, run_timeout,
                       expires_in, idempotency_key, meta, stall, total_timeout, traceparent)
        || CASE WHEN num_nonnulls(
                group_key, ordered, skip_parked, unique_key, unique_until, debounce, debounce_max,
                batch, after, run_if, expect, keep_result) = 0 THEN '{}'
           ELSE muster.flow_options(
                delay, at,
                group_key, ordered, skip_parked, unique_key, unique_until, debounce, debounce_max,
                batch, after, run_if, expect, keep_result) END
        || CASE WHEN num_nonnulls(on_failure, discard_failed) = 0 THEN '{}'
           ELSE muster.failure_options(on_failure, discard_failed) END
        || CASE WHEN handle_cancelled IS NULL THEN '{}'
           ELSE muster.cancel_options(handle_cancelled) END
        || CASE WHEN num_nonnulls(idempotency_until, retain_for) = 0 THEN '{}'
           ELSE muster.lifetime_options(idempotency_key, idempotency_until, retain_for) END
    ))[1];
END $$;

-- Submits one job for each element of the array args, and returns their idempotency keys.
CREATE FUNCTION muster.submit_many(
    kind text,
    args jsonb,
    queue text DEFAULT NULL,
    priority int4 DEFAULT NULL,
    delay interval DEFAULT NULL,
    at timestamptz DEFAULT NULL,
    max_attempts int4 DEFAULT NULL,
    backoff text DEFAULT NULL,
    run_timeout interval DEFAULT NULL,
    expires_in interval DEFAULT NULL,
    idempotency_key text DEFAULT NULL,
    meta text DEFAULT NULL,
    stall interval DEFAULT NULL,
    total_timeout interval DEFAULT NULL,
    traceparent text DEFAULT NULL,
    group_key text DEFAULT NULL,
    ordered bool DEFAULT NULL,
    skip_parked bool DEFAULT NULL,
    unique_key text DEFAULT NULL,
    unique_until text DEFAULT NULL,
    debounce interval DEFAULT NULL,
    debounce_max interval DEFAULT NULL,
    batch text DEFAULT NULL,
    after text[] DEFAULT NULL,
    run_if text DEFAULT NULL,
    expect int8 DEFAULT NULL,
    keep_result bool DEFAULT NULL,
    on_failure text DEFAULT NULL,
    discard_failed bool DEFAULT NULL,
    handle_cancelled bool DEFAULT NULL,
    idempotency_until text DEFAULT NULL,
    retain_for interval DEFAULT NULL
) RETURNS SETOF text
LANGUAGE sql AS $$
    SELECT unnest(muster.put(
        kind, coalesce(args, '[]'), true, idempotency_key,
        muster.options(kind, queue, priority, delay, at, max_attempts, backoff, run_timeout,
                       expires_in, idempotency_key, meta, stall, total_timeout, traceparent)
        || CASE WHEN num_nonnulls(
                group_key, ordered, skip_parked, unique_key, unique_until, debounce, debounce_max,
                batch, after, run_if, expect, keep_result) = 0 THEN '{}'
           ELSE muster.flow_options(
                delay, at,
                group_key, ordered, skip_parked, unique_key, unique_until, debounce, debounce_max,
                batch, after, run_if, expect, keep_result) END
        || CASE WHEN num_nonnulls(on_failure, discard_failed) = 0 THEN '{}'
           ELSE muster.failure_options(on_failure, discard_failed) END
        || CASE WHEN handle_cancelled IS NULL THEN '{}'
           ELSE muster.cancel_options(handle_cancelled) END
        || CASE WHEN num_nonnulls(idempotency_until, retain_for) = 0 THEN '{}'
           ELSE muster.lifetime_options(idempotency_key, idempotency_until, retain_for) END
    ))
$$;


-- 5. Reading the inbox ----------------------------------------------------------------------------
--
-- Only brokers call these functions. OFFSET 0 keeps the planner from flattening a subquery.

-- The age of a row. `since` may be any time, even an infinite one.
CREATE FUNCTION muster.age_ms(since timestamptz) RETURNS int8
LANGUAGE sql STABLE AS $$
    SELECT (1000 * date_part('epoch', now() - least(now(), greatest(since, 'epoch'))))::int8
$$;

-- Up to `most` rows of shard s that the snapshot `done` did not see, after (after_tx, after_id).
CREATE FUNCTION muster.new_rows(s int4, done pg_snapshot, after_tx xid8, after_id int8, most int4)
RETURNS TABLE (id int8, tx xid8, since timestamptz, kind text, args text, key text, options jsonb)
LANGUAGE sql STABLE AS $$
    SELECT id, tx, since, kind, args, key, options
    FROM (
        SELECT x AS low, x AS high FROM pg_snapshot_xip(done) x
        UNION ALL
        SELECT greatest(pg_snapshot_xmax(done), after_tx), '18446744073709551615'
    ) span,
    LATERAL (
        SELECT * FROM muster.inbox r
        WHERE shard = s
            AND refused IS NULL
            AND (tx, id) > (low, CASE WHEN low = after_tx THEN after_id ELSE 0 END)
            AND tx <= high
            AND NOT (
                EXISTS (SELECT FROM muster.inbox_stored)
                AND EXISTS (SELECT FROM muster.inbox_stored WHERE id = r.id AND tx = r.tx OFFSET 0)
            )
        ORDER BY tx, id
        LIMIT most
    ) r
    WHERE high >= after_tx
    ORDER BY tx, id
    LIMIT most
$$;

-- The rows of new_rows(), limited to about `most_bytes` of args. If a row is too large or cannot be
-- sent, `fault` gives the reason and the row's contents are left out.
CREATE FUNCTION muster.read_inbox(
    s int4,
    done pg_snapshot,
    after_tx xid8,
    after_id int8,
    most int4,
    most_bytes int4,
    args_max int4
) RETURNS TABLE (
    id int8, tx xid8, kind text, args text, key text, options text, age_ms int8, fault text
)
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
BEGIN
    RETURN QUERY
    WITH counted AS (
        SELECT r.*, sum(least(octet_length(args), args_max))
            OVER (ORDER BY tx, id ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING) AS bytes_before
        FROM muster.new_rows(s, done, after_tx, after_id, most) r
    ),
    batch AS (
        -- The stored size bounds the text only if there is no nesting and no huge number.
        SELECT id, tx, since, kind, args, key, CASE
            WHEN pg_column_size(options) > 8192 THEN NULL
            WHEN NOT options @?
                'strict $.* ? (@.type() != "string" && (@.type() != "number" || @ < 0 || @ > 1e18))'
                THEN options::text
        END AS options
        FROM counted
        WHERE coalesce(bytes_before, 0) < most_bytes
        OFFSET 0
    ),
    checked AS (
        SELECT batch.*, CASE
            WHEN octet_length(args) > args_max THEN format(
                'args: %s bytes of JSON are beyond max-payload or max-memory', octet_length(args))
            WHEN octet_length(kind) > 128 THEN 'kind: too long'
            WHEN octet_length(key) > 256 THEN 'key: too long'
            WHEN (octet_length(options) <= 8192) IS NOT TRUE THEN
                'options: must be a small object whose values are texts, or numbers from 0 to 1e18'
            WHEN getdatabaseencoding() = 'UTF8' THEN NULL
            WHEN NOT muster.fits_utf8(concat_ws(' ', kind, args, key, options)) THEN
                'it has text that cannot be converted to UTF-8'
        END AS fault
        FROM batch
        OFFSET 0
    )
    SELECT
        id,
        tx,
        CASE
            WHEN octet_length(kind) > 128 THEN NULL
            WHEN fault IS NULL OR kind ~ '^[!-~]*$' THEN kind
        END,
        CASE WHEN fault IS NULL THEN args END,
        CASE WHEN fault IS NULL THEN key END,
        CASE WHEN fault IS NULL THEN options END,
        muster.age_ms(since),
        fault
    FROM checked
    ORDER BY tx, id;
END $$;

-- The previous row in the same line (see inbox_lines) that has not become a job yet, or NULL.
CREATE FUNCTION muster.row_before(s int4, own_id int8, own jsonb) RETURNS int8
LANGUAGE plpgsql STABLE STRICT SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN CASE WHEN (own ?| '{ordered, unique_key}') THEN (
        SELECT id FROM muster.inbox r
        WHERE refused IS NULL
            AND (options ?| '{ordered, unique_key}')
            AND hashtextextended(coalesce(options ->> 'queue', 'default') || ' ' ||
                                 coalesce(options ->> 'group_key', options ->> 'unique_key'), 0)
              = hashtextextended(coalesce(own ->> 'queue', 'default') || ' ' ||
                                 coalesce(own ->> 'group_key', own ->> 'unique_key'), 0)
            AND id < own_id
            AND coalesce(shard, s) = s
            AND NOT EXISTS (SELECT FROM muster.inbox_stored WHERE id = r.id AND tx = r.tx OFFSET 0)
        ORDER BY id DESC
        LIMIT 1
    ) END;
END $$;

-- The ids of the earlier members of the batches in `after` that have not become jobs yet, newest
-- first. A trailing 0 means that they need a separate commit, because there are too many to list or
-- some belong to a different queue.
CREATE FUNCTION muster.members_before(s int4, own_id int8, after text, queue text) RETURNS text
LANGUAGE plpgsql STABLE STRICT SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN (
        SELECT CASE
            WHEN count(*) < 50 AND bool_and(alike) THEN string_agg(id::text, ' ' ORDER BY id DESC)
            ELSE max(id) || ' 0'
        END
        FROM unnest(string_to_array(after, ',')) name,
        LATERAL (
            SELECT id, coalesce(options ->> 'queue', 'default') = queue AS alike
            FROM muster.inbox r
            WHERE refused IS NULL
                AND options ? 'batch'
                AND options ->> 'batch' = name
                AND id < own_id
                AND coalesce(shard, s) = s
                AND NOT EXISTS (
                    SELECT FROM muster.inbox_stored WHERE id = r.id AND tx = r.tx OFFSET 0)
            ORDER BY id DESC
            LIMIT 50
        ) member
    );
END $$;

-- Appends a commit, and deletes the inbox rows that it has turned into jobs. Locked rows must not
-- hold up the log, so they are recorded in inbox_stored instead. Sequential scans are off because a
-- plan that was made while the inbox was small would read the whole table.
CREATE FUNCTION muster.append(s int4, e int8, n int8, b bytea, taken int8[]) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    deleted int8;
BEGIN
    PERFORM muster.append(s, e, n, b);

    DELETE FROM muster.inbox
    WHERE id IN (SELECT id FROM muster.inbox WHERE id = ANY (taken) FOR UPDATE SKIP LOCKED);

    GET DIAGNOSTICS deleted = ROW_COUNT;
    IF deleted < cardinality(taken) THEN
        INSERT INTO muster.inbox_stored
        SELECT id, tx FROM muster.inbox WHERE id = ANY (taken)
        ON CONFLICT DO NOTHING;
    END IF;
END $$;


-- 6. Views of jobs and runs -----------------------------------------------------------------------

-- A copy of the newest jobs, which the broker maintains only if its sql-views setting is on. The
-- columns are named as in `muster show --json`.
CREATE TABLE muster.job_rows (
    id text COLLATE "C",
    kind text,
    queue text,
    state text,
    priority int4,
    args jsonb,
    result jsonb,
    error jsonb,
    progress jsonb,
    checkpoint jsonb,
    created_at timestamptz,
    run_at timestamptz,
    started_at timestamptz,
    finished_at timestamptz,
    expires_at timestamptz,
    worker text,
    failures int4,
    losses int4,
    max_attempts int4,
    schedule text,
    nominal_time timestamptz,
    meta text,
    traceparent text,
    attempts jsonb,
    shard int4,
    group_key text,
    unique_key text,
    waits jsonb,
    batch text,
    after text[],
    PRIMARY KEY (shard, id)
);

-- A shard's job_rows include every change up to as_of.
CREATE TABLE muster.job_rows_of (
    shard int4 PRIMARY KEY,
    as_of timestamptz
) WITH (fillfactor = 10);

-- Replaces the rows in `ids`, and those in the range [low, high), with the array `jobs`. An element
-- without a state stands for a job that no longer exists.
CREATE FUNCTION muster.replace_job_rows(
    s int4,
    low text,
    high text,
    ids text[],
    jobs jsonb,
    complete_at timestamptz
) RETURNS void
LANGUAGE sql AS $$
    DELETE FROM muster.job_rows WHERE shard = s AND (id = ANY (ids) OR (id >= low AND id < high));

    INSERT INTO muster.job_rows
    SELECT r.* FROM jsonb_populate_recordset(
        jsonb_populate_record(NULL::muster.job_rows, jsonb_build_object('shard', s)),
        jsonb_path_query_array(jobs, '$[*] ? (exists(@.state))')
    ) r;

    INSERT INTO muster.job_rows_of AS old VALUES (s, complete_at)
    ON CONFLICT (shard) DO UPDATE SET as_of = coalesce(excluded.as_of, old.as_of)
$$;

-- Rows are not updated when a job becomes due or expires, so the view compares the times.
CREATE VIEW muster.jobs AS
SELECT
    id, kind, queue,
    CASE
        WHEN state IN ('scheduled', 'ready') AND expires_at <= now() THEN 'expired'
        WHEN state = 'scheduled' AND run_at <= now() THEN 'ready'
        ELSE state
    END AS state,
    priority, args, result, error, progress, checkpoint,
    created_at, run_at, started_at, finished_at, expires_at,
    worker, failures, losses, max_attempts, schedule, nominal_time, meta, traceparent,
    shard, as_of, group_key, unique_key, waits, batch, after
FROM muster.job_rows JOIN muster.job_rows_of USING (shard);

CREATE VIEW muster.runs AS
SELECT id AS job, kind, queue, r.*, shard, as_of
FROM muster.job_rows JOIN muster.job_rows_of USING (shard),
    jsonb_to_recordset(attempts) AS r (
        attempt int4, worker text, started_at timestamptz, ended_at timestamptz, outcome text,
        code text, message text, exit_status int4, signal text, log text, progress jsonb
    );

-- The same views for read-only roles, because USAGE on the schema muster lets a role submit jobs.
CREATE SCHEMA muster_views;
CREATE VIEW muster_views.jobs AS SELECT * FROM muster.jobs;
CREATE VIEW muster_views.runs AS SELECT * FROM muster.runs;
