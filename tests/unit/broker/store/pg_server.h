/* pg_server.h: a PostgreSQL of this test program's own. */
#ifndef TESTS_UNIT_BROKER_STORE_PG_SERVER_H
#define TESTS_UNIT_BROKER_STORE_PG_SERVER_H

/* Its address, prepared for muster. It is started when that is first asked for, and ends with this
 * process. */
const char *pg_server(void);

#endif
