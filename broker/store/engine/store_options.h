/* store_options.h: what a store and its engine are opened with. */
#ifndef BROKER_STORE_ENGINE_STORE_OPTIONS_H
#define BROKER_STORE_ENGINE_STORE_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

struct store_options {
    const char *directory;  /* LMDB: created if missing (0700) */
    uint64_t now_ms;        /* Unix ms, for deleting old data when opening */
    uint64_t retain_age_ms; /* this and the next two limit the history of finished jobs */
    uint64_t retain_jobs;
    uint64_t retain_bytes;
    uint64_t retain_args; /* per job; larger args are deleted when it ends */
    /* Then jobs with retain_for keep all args, and others none while history_turns_over(). */
    bool retain_args_is_default;
    uint64_t parked_age_ms;     /* 0: no limit */
    uint64_t parked_bytes;      /* 0: a quarter of the filesystem */
    uint64_t disk_reserve;      /* bytes kept free for completions */
    uint64_t key_age_ms;        /* how long idempotency keys and client sessions are kept */
    uint64_t map_bytes;         /* address space to map; 0: as much as possible */
    uint64_t transaction_bytes; /* see store_commit(); 0: 8 MiB */
    uint64_t census_rows;       /* that one OP_CENSUS counts; 0: as many as fit into its time */
    bool copy;      /* the data is also stored elsewhere, so it is never synced (pg/local_copy.h) */
    bool new_store; /* skip the checks of backup/other_store.h */
    void (*warn)(const char *text); /* called if opening may have lost data; may be NULL */
};

#define STORE_OPTIONS_DEFAULT                                                                      \
    ((struct store_options){.retain_age_ms = 7ull * 86400000,                                      \
                            .retain_jobs = 100000,                                                 \
                            .retain_bytes = 256u << 20,                                            \
                            .disk_reserve = 64u << 20,                                             \
                            .key_age_ms = 86400000})

#endif
