/* broker.h: the simulated brokers, an active one and a standby. Unless a function says otherwise,
 * it is about the active one, `world.broker`. */
#ifndef TESTS_SIM_BROKER_H
#define TESTS_SIM_BROKER_H

#include "tests/sim/model/model.h"
#include "tests/sim/world.h"

/* As in broker/store/pg/: how long a broker may answer after it has renewed its lease, and how long
 * a standby waits before it takes over. */
#define SPEAK_MS   2000
#define SILENCE_MS 3000

void brokers_init(void);
/* Returns NULL while the broker is not running. */
const struct core *broker_core(void);
struct model_time broker_time(void);
/* Counts the jobs that expire in this batch for the summary, since no peer may ever see them
 * end. */
void tally_expired_jobs_in_batch(const struct batch *b);

/* Crashes the broker, which restarts a little later. */
void broker_crash(void);
void broker_pause(uint64_t ms);
/* Cuts the broker off from its database for `ms`. */
void broker_cut_off_from_database(uint64_t ms);
/* Returns the time until which the broker is paused or cut off from its database. */
uint64_t broker_unavailable_until_ms(void);
/* Returns the slot of the second broker, or NULL if a broker runs there or is about to start. */
struct process *broker_unused_standby(void);

#endif
