/* worker_settings.h: the part of fuzz_settings.c that needs the worker's struct config. */
#ifndef TESTS_FUZZ_WORKER_SETTINGS_H
#define TESTS_FUZZ_WORKER_SETTINGS_H

void fuzz_worker_settings(const char *path);

#endif
