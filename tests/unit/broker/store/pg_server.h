/* pg_server.h: a PostgreSQL of this test program's own. */
#ifndef TESTS_UNIT_BROKER_STORE_PG_SERVER_H
#define TESTS_UNIT_BROKER_STORE_PG_SERVER_H

#include <stdbool.h>

bool pg_server_is_installed(void);

/* Returns the address of a database with muster's schema. The first call starts the server, which
 * ends with this process. */
const char *pg_server_start_once(void);

#endif
