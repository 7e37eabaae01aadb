/* limits.h: limits that both sides of the wire, or several modules, must agree on. */
#ifndef PROTO_BASE_LIMITS_H
#define PROTO_BASE_LIMITS_H

#define PROTOCOL_VERSION       1
#define PROTOCOL_MAGIC         "MUSTER"
#define SESSION_ID_BYTES       16
#define PRIORITY_COUNT         10
#define PRIORITY_DEFAULT       5
#define BATCH_JOBS_MAX         512     /* maximum number of jobs in one SUBMIT, JOBS or RESULTS */
#define BATCH_BYTES_TARGET     65536   /* a sender closes a batch at about this size */
#define FRAME_OVERHEAD_BYTES   65536   /* a frame may exceed the payload limit by this much */
#define MAX_PAYLOAD_DEFAULT    4194304 /* args or result of one job */
#define VALUE_DEPTH_MAX        32      /* nesting of arrays and maps in args and results */
#define META_MAX_BYTES         1024
#define KEY_MAX_BYTES          256 /* idempotency key */
#define TRACEPARENT_BYTES      55
#define CODE_MAX_BYTES         128        /* error code of an attempt */
#define MESSAGE_MAX_BYTES      1024       /* error message of an attempt */
#define LOG_LAST_BYTES         65536      /* log kept of the last attempt */
#define LOG_EARLIER_BYTES      1024       /* log kept of earlier attempts */
#define LOG_PART_BYTES         32768      /* maximum size of one LOG_PART */
#define CHECKPOINT_MAX_BYTES   65536      /* one checkpoint */
#define PROGRESS_TEXT_BYTES    200        /* text of a progress report */
#define PROGRESS_PERCENT_ALL   10000      /* 100 %, in progress reports with a total of 0 */
#define PROGRESS_COUNT         UINT64_MAX /* as their total: it is not known */
#define ATTEMPTS_KEPT          100        /* the newest attempts are kept */
#define RUN_TIMEOUT_GRACE_MS   30000      /* after a run's time limit, until the broker ends it */
#define QUEUES_PER_WORKER      256
#define KINDS_PER_WORKER       1024
#define WEIGHT_MAX             1000000 /* weight of a worker's queue */
#define SLOTS_MAX              65536
#define CREDIT_MAX             1000000
#define IDS_PER_REQUEST        1000 /* GET, WAIT, CANCEL, PARKED */
#define LIST_MAX               1000
#define LIST_DEFAULT           100  /* jobs in the answer to a LIST without a limit */
#define COUNT_MAX_MS           5000 /* after this long, a count returns its total so far */
#define PREVIEW_MIN            1    /* for a reader that needs no values at all */
#define PREVIEW_MAX            1048576
#define CLIENT_WINDOW_SUBMITS  4096 /* unconfirmed SUBMITs of a client session */
#define CLIENT_WINDOW_BYTES    (8 << 20)
#define RESULTS_WINDOW_BYTES   (64 << 20) /* unacknowledged RESULTS, shared by all sessions */
#define HELLO_HELD_MAX         8192       /* held jobs in one part of a HELLO */
#define MAX_ATTEMPTS_DEFAULT   25
#define MAX_ATTEMPTS_MAX       1000000
#define MAX_LOSSES             3
#define ADVANCES_MAX           10 /* times max_attempts, for a job that makes progress */
#define RUN_TIMEOUT_DEFAULT_MS 1800000
#define RUN_TIMEOUT_MAX_MS     4294967294u     /* 49 days: fits a u32 column */
#define DELAY_MAX_MS           315360000000ull /* ten years */
#define REPLY_HOLD_MS          60000 /* maximum delay of a reply that waits for something */
#define SCHEDULES_MAX          1000000
#define SCHEDULES_BYTES_MAX    (256u << 20) /* definitions of all schedules */
#define SCHEDULE_RUNS_MAX      1000         /* runs of a schedule considered for overlap */
#define FIRE_MAX               512          /* nominal times in one FIRE */
#define SCHEDULES_PER_PUT      512
#define SCHEDULES_PAGE         1000
#define LEDGER_PAGE            1000
#define KINDS_PER_REPLY        1000
#define LANES_MAX              100000
#define LANE_NUMBER_MAX        0xffffff /* a larger number in the store means damage */
#define DEFAULTS_MAX           1000     /* kinds and queues with defaults of their own */
#define TOPIC_MAX_BYTES        200
#define SPREAD_MAX_MS          60000   /* random delay of reconnects, whatever a broker says */
#define STRS_ENTRY_MAX_BYTES   255     /* one string in an array of strings */
#define TRANSFER_MAX_MS        600000  /* how long the bytes of one message are a sign of life */
#define MAX_SILENCE_MAX_MS     3600000 /* the longest silence that a worker may ask for */
#define PROBE_REQUEST_BASE     (1ull << 52) /* a LOG with a request number from here is a probe */

#endif
