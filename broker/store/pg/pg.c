/* pg.c: opens the PostgreSQL store, and tries again with a new local copy if the old one is
 * damaged. */
#include "broker/store/pg/pg.h"

#include <stdio.h>

#include "broker/store/inner.h"
#include "broker/store/pg/local_copy.h"

static int open_and_boot_store(struct store **ret, struct boot *ret_boot,
                               const struct store_options *options, const struct pg_options *pg,
                               char *why, size_t why_size)
{
    struct engine *engine;
    int error = engine_pg_open(&engine, options, pg, why, why_size);
    if (!error)
        error = store_open_engine(ret, engine, options, why, why_size);
    if (error)
        return error;
    error = store_boot(*ret, ret_boot, why, why_size);
    if (error)
        store_close(ret);
    return error;
}

int store_open_pg(struct store **ret, struct boot *ret_boot, const struct store_options *options,
                  const struct pg_options *pg, char *why, size_t why_size)
{
    int error = open_and_boot_store(ret, ret_boot, options, pg, why, why_size);
    if (error != MUSTER_EDAMAGED)
        return error;
    local_copy_invalidate(options->directory); /* maybe only the copy is damaged */
    error = open_and_boot_store(ret, ret_boot, options, pg, why, why_size);
    if (error != MUSTER_EINUSE)
        return error;
    /* LMDB failed in the damaged copy, which could then not be closed. */
    snprintf(why, why_size, "the local copy is damaged; it will be recreated at the next start");
    return MUSTER_EIO;
}

void pg_invalidate_copy(const char *data)
{
    local_copy_invalidate(data);
}

bool pg_has_password(const char *address)
{
    bool found = false;
    PQconninfoOption *all = PQconninfoParse(address, NULL);
    for (const PQconninfoOption *o = all; o && o->keyword; o++)
        found = found || (strcmp(o->dispchar, "*") == 0 && o->val && *o->val);
    PQconninfoFree(all);
    return found;
}
