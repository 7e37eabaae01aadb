/* broker.h: the two places where a broker can run. All functions are about `world.broker`. */
#ifndef TESTS_SIM_BROKER_H
#define TESTS_SIM_BROKER_H

#include "tests/sim/model/model.h"
#include "tests/sim/world.h"

/* As in broker/store/pg/: how long a broker answers after a beat, and a standby waits. */
#define SPEAK_MS   2000
#define SILENCE_MS 3000

void brokers_init(void);
/* NULL while it does not run. */
const struct core *broker_core(void);
struct model_time broker_time(void);
/* For the tally: what no peer need see. */
void broker_count_ends(const struct batch *b);

/* It starts again a little later. */
void broker_crash(void);
void broker_pause(uint64_t ms);
/* It cannot reach its database. */
void broker_cut_off(uint64_t ms);
/* Until when it is paused or cut off. */
uint64_t broker_away_until_ms(void);
/* The other place, if nothing runs there or is about to; otherwise NULL. */
struct process *broker_standby(void);

#endif
