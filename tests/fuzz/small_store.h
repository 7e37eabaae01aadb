/* small_store.h: a valid store with a few rows of every sort. */
#ifndef TESTS_FUZZ_SMALL_STORE_H
#define TESTS_FUZZ_SMALL_STORE_H

#include "tests/unit/broker/store/fixture.h"

/* The store is in memory. End it with fixture_down(). */
struct fixture *small_store_new(void);

#endif
