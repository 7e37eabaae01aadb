/* step.h: the types and states of a job's durable steps, shared by the wire, the store and JSON. */
#ifndef PROTO_MODEL_STEP_H
#define PROTO_MODEL_STEP_H

#include "proto/base/slice.h"

#define STEP_NAME_MAX_BYTES 128
#define STEP_NAME_RULE      "1 to 128 bytes without control characters"
#define STEP_ORIGIN_BYTES   sizeof "4294967295.4294967295"
#define STEPS_MAX           1000       /* the most steps of one job */
#define STEPS_MAX_BYTES     (4u << 20) /* for all steps of a job, unless max-payload is more */
#define STEP_SIGNALS_MAX    16         /* that one wait can name */
#define STEP_SIGNALS_RULE   "1 to 16 names of " STEP_NAME_RULE

/* The codes that a STEP_RUN can have in place of an error; see PROTOCOL.md. */
#define STEP_CODE_TRYING   "muster.trying"
#define STEP_CODE_LAST_TRY "muster.last_try"
#define STEP_CODE_GIVEN_UP "muster.given_up"
#define STEP_CODE_UNSTORED "muster.unstored"

#define STEP_KEYS_NAME "muster.keys" /* the step whose value is part of the others' keys */

/* These numbers are sent and stored, so they never change. */
enum step_type { STEP_RUN, STEP_SLEEP, STEP_WAIT, STEP_CALL, STEP_TYPE_COUNT };

/* A step is closed in every state except STEP_OPEN, and a closed step never changes. */
enum step_state { STEP_OPEN, STEP_DONE, STEP_FAILED, STEP_TIMEOUT, STEP_STATE_COUNT };

/* The names in JSON, by number. */
extern const char *const step_type_names[STEP_TYPE_COUNT];
extern const char *const step_state_names[STEP_STATE_COUNT];

/* Writes "RUN.NUMBER", which no other step of the job has, even after a retry from the start. */
void step_format_run_and_number(uint32_t run, uint32_t number, char out[STEP_ORIGIN_BYTES]);
/* Whether UTF-8 text obeys STEP_NAME_RULE. */
bool step_name_valid(struct slice name);
/* These two take the signals of a wait, with one name per line. */
bool step_signals_valid(struct slice signals);
bool step_signals_include(struct slice signals, struct slice name);

#endif
