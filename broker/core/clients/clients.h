/* clients.h: client sessions, and their SUBMIT numbers that they have not confirmed. */
#ifndef BROKER_CORE_CLIENTS_CLIENTS_H
#define BROKER_CORE_CLIENTS_CLIENTS_H

#include "broker/core/core.h"
#include "proto/base/list.h"
#include "proto/base/map.h"

struct submit_entry { /* a SUBMIT after `confirmed` */
    uint64_t number;
    bool stored; /* otherwise it is being stored */
    uint64_t first_id;
    uint32_t count;
    uint8_t *outcomes;         /* own memory; NULL: all new */
    uint64_t *ids;             /* own memory, with outcomes */
    struct submit_entry *next; /* in core->spare_entries */
};

struct client {
    uint8_t id[SESSION_ID_BYTES];
    struct list link; /* core->clients, by `heard` */
    route_t route;    /* 0: none */
    uint64_t owner;   /* identifies its key; 0: none */
    const struct access *access;
    bool known;            /* its stored row has been read */
    bool knows_queue_full; /* as in its HELLO */
    uint64_t read_ms;      /* Unix time at which it was last read */
    uint64_t hello;
    uint64_t hello_request; /* for WELCOME */
    uint64_t heard;         /* monotonic */
    uint64_t batch;         /* the last batch that changed it */
    uint64_t confirmed;
    struct idmap entries; /* by number */
    uint64_t done_taken, done_sent, done_last;
    bool done_loading;
    bool done_full;       /* its socket accepts no more; wait until it sends something */
    bool acks_unsent;     /* the same for SUBMIT_ACKs, which are then sent again */
    uint32_t done_frames; /* sent since its last DONE_ACK */
};

struct client *client_find(const struct core *core, const uint8_t id[SESSION_ID_BYTES]);
struct client *client_on(const struct core *core, route_t route);
struct client *client_new(struct core *core, const uint8_t id[SESSION_ID_BYTES]);
void client_free(struct core *core, struct client *c);
void client_touch(struct core *core, struct client *c);
/* Call when the wall clock has leapt forward, as after a sleep: their rows now look unused. */
void clients_keep(struct core *core);
/* Returns NULL if the number is unknown, or no longer known. */
struct submit_entry *client_entry(const struct client *c, uint64_t number);
/* Adds a number that is unknown and within the window. NULL: the core has failed. */
struct submit_entry *client_entry_add(struct core *core, struct client *c, uint64_t number);
void client_entry_drop(struct core *core, struct client *c, struct submit_entry *e);
/* The client has all acknowledgements up to `number`. */
void client_confirm(struct core *core, struct client *c, uint64_t number);
void client_entries_fini(struct core *core);
/* Removes clients from memory that have been silent for long. Their rows remain in the store. */
void clients_tick(struct core *core);

#endif
