/* yaml_fault.h: errors and warnings about a YAML file, with their positions. A limited number is
 * kept, the rest is counted. */
#ifndef PROTO_SETTINGS_YAML_YAML_FAULT_H
#define PROTO_SETTINGS_YAML_YAML_FAULT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct yaml_fault {
    uint32_t line, column; /* from 1, in characters; 0: the file as a whole */
    char *text;            /* own memory */
};

struct yaml_faults {
    struct yaml_fault *list;
    uint32_t count, max;
    uint32_t more; /* errors that were not kept */
};

/* Keeps the first `max`, which is 1 or more. */
void yaml_faults_init(struct yaml_faults *f, uint32_t max);
void yaml_faults_fini(struct yaml_faults *f);
void yaml_faults_add(struct yaml_faults *f, uint32_t line, uint32_t column, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
bool yaml_faults_any(const struct yaml_faults *f);
/* Sorts them by position. */
void yaml_faults_sort(struct yaml_faults *f);
/* "path:line:column: error", or "path: error" if it has no position. */
void yaml_fault_print(const struct yaml_fault *fault, const char *path, char *out, size_t out_size);
/* "path:line:column: warning: text" */
void yaml_warning_print(const struct yaml_fault *warning, const char *path, char *out,
                        size_t out_size);
/* Whether this text has already been reported for this position. */
bool yaml_faults_has(const struct yaml_faults *f, const struct yaml_fault *fault);

/* Prints the first one like yaml_fault_print(), or "out of memory" if it could not be kept. */
void yaml_faults_print(const struct yaml_faults *f, const char *path, char *out, size_t out_size);

#endif
