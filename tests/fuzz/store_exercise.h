/* store_exercise.h: does with a store what a broker does. Any step may find it damaged. */
#ifndef TESTS_FUZZ_STORE_EXERCISE_H
#define TESTS_FUZZ_STORE_EXERCISE_H

#include "broker/store/store.h"

/* Opens, boots, reads and writes the store, and destroys the engine. Returns false if the broker
 * would have stopped with a message. */
bool store_exercise(struct engine *engine, const struct store_options *options);

#endif
