/* worker_settings.c: reads a file as the worker's settings. */
#include "tests/fuzz/worker_settings.h"

#include "tests/fuzz/fuzz.h"
#include "worker/config.h"

void fuzz_worker_settings(const char *path)
{
    struct config config;
    char why[1024] = "";
    CHECK(config_init(&config) == 0);
    if (settings_read_file(&config_settings, path, config_take, &config, why, sizeof why))
        CHECK(why[0] != '\0');
    config_fini(&config);
}
