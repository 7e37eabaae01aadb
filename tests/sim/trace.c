/* trace.c: prints the trace of a seed: frames with the field names of messages.def, commits, and
 * the programs' own logs. */
#include "tests/sim/trace.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "broker/run/log.h"
#include "proto/base/text/text.h"
#include "proto/wire/wire.h"
#include "proto/wire/wire_table.h"
#include "tests/lib/say.h"
#include "tests/sim/broker.h"
#include "tests/sim/network.h"
#include "tests/sim/system.h"

#define LINE_BYTES (1u << 20)
#define NAMES_KEPT 16

static void print_line_prefix(const struct process *who)
{
    printf("%10.3f %-10s ", (double)world.now_ms / 1000, who->name);
}

void trace_line(const struct process *who, const char *format, ...)
{
    va_list args;
    print_line_prefix(who);
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    putchar('\n');
}

static void print_names_of_bits(const char *title, uint32_t bits, const char *const *names,
                                unsigned count)
{
    printf("%s:", title);
    for (unsigned i = 0; i < count; i++)
        if (bits >> i & 1)
            printf(" %s", names[i]);
    putchar('\n');
}

void trace_plan(void)
{
    static const char *const faults[] = {
#define FAULT(name, victim, inject, text) #name,
#include "tests/sim/faults.def"
    };
    static const char *const features[] = {
#define FEATURE(name, text) #name,
#include "tests/sim/features.def"
    };
    const struct seed_plan *p = &world.plan;
    if (!world.checks.traces)
        return;
    printf("seed %" PRIu64 ": heartbeat %" PRIu64 " ms, lease %" PRIu64
           " ms, restart-grace %" PRIu64 " ms%s\n",
           world.seed, p->pace_ms, p->lease_ms, p->restart_grace_ms,
           p->standby ? ", with a standby" : "");
    if (USES(slow_links))
        printf("large jobs: %" PRIu32 " bytes of args, %" PRIu32 " bytes of results\n",
               p->large_args, p->large_results);
    if (p->max_silence_ms)
        printf("max-silence %" PRIu64 " ms\n", p->max_silence_ms);
    if (p->hides_bytes)
        puts("kernels do not report received bytes");
    print_names_of_bits("faults", p->faults, faults, FAULT_KINDS);
    print_names_of_bits("features", p->features, features, FEATURES);
}

/* ---- names ---- */

static char *next_name_buffer(void)
{
    static char names[NAMES_KEPT][2 * NAME_BYTES];
    static unsigned next;
    return names[next++ % NAMES_KEPT];
}

const char *trace_job_name(uint64_t id)
{
    const struct known_job *j = world.model ? model_find_job(world.model, id) : NULL;
    char *name = next_name_buffer();
    job_id_format(id, name);
    return j ? j->args : name;
}

const char *trace_outcome_name(uint8_t outcome)
{
    static const char *const names[OUTCOME_COUNT] = {"completed", "failed",  "parked",
                                                     "discarded", "snoozed", "released",
                                                     "cancelled", "timeout"};
    return names[outcome];
}

static const char *job_name_callback(void *ctx, uint64_t id)
{
    (void)ctx;
    return trace_job_name(id);
}

static const char *format_route_name(void *ctx, route_t route)
{
    const char *peer = "gone";
    char *name = next_name_buffer();
    (void)ctx;
    for (unsigned i = 0; i < world.process_count; i++)
        if (route && world.processes[i]->number == network_peer_number(route))
            peer = world.processes[i]->name;
    snprintf(name, 2 * (size_t)NAME_BYTES, "%s/%" PRIu64, peer, route);
    return name;
}

static const char *format_session_id_prefix(void *ctx, const uint8_t *id)
{
    char *name = next_name_buffer();
    (void)ctx;
    snprintf(name, NAME_BYTES, "%02x%02x%02x%02x", id[0], id[1], id[2], id[3]);
    return name;
}

/* ---- frames ---- */

static void print_field_number_or_name(const struct wire_desc *message, const char *field,
                                       uint64_t value)
{
    if (strstr(field, "ids") || strcmp(field, "id") == 0 || strcmp(field, "first_id") == 0)
        printf("%s", trace_job_name(value));
    else if (message == &wire_descs[MSG_RESULTS] && strcmp(field, "outcomes") == 0)
        printf("%s", trace_outcome_name((uint8_t)value));
    else if (strcmp(field, "states") == 0)
        printf("%s", job_state_name((enum job_state)value));
    else
        printf("%" PRIu64, value);
}

static void print_column(const struct wire_desc *message, const struct wire_field *f,
                         struct slice s)
{
    size_t width = wire_column_width(f->kind);
    for (size_t i = 0; i < s.len / width; i++) {
        fputs(i ? "," : "", stdout);
        print_field_number_or_name(message, f->name,
                                   width == 8   ? slice_u64_at(s, i)
                                   : width == 4 ? slice_u32_at(s, i)
                                                : s.data[i]);
    }
}

/* Prints only the runs of printable characters in args, keys or results, with commas between
 * them. */
static void print_legible_bytes(struct slice bytes)
{
    bool apart = false, any = false;
    for (size_t i = 0; i < bytes.len; i++) {
        bool legible = bytes.data[i] > ' ' && bytes.data[i] < 0x7f;
        if (legible)
            printf("%s%c", apart && any ? "," : "", bytes.data[i]);
        apart = !legible;
        any |= legible;
    }
}

static void print_field(const struct wire_desc *message, const struct wire_field *f, const void *at)
{
    const struct slice *bytes = at;
    if (strstr(f->name, "lengths") || strcmp(f->name, "body") == 0)
        return;
    printf(" %s=", f->name);
    if (f->kind == FIELD_NUM)
        print_field_number_or_name(message, f->name, *(const uint64_t *)at);
    else if (f->kind == FIELD_STR)
        printf("%.*s", SLICE_FMT(*bytes));
    else if (f->kind == FIELD_STRS)
        print_legible_bytes(((const struct strs *)at)->raw);
    else if (strcmp(f->name, "session") == 0)
        printf("%s", format_session_id_prefix(NULL, bytes->data));
    else if (f->kind == FIELD_BIN)
        print_legible_bytes(*bytes);
    else
        print_column(message, f, *bytes);
}

/* For a frame that a peer reads, the fields are left out: the broker's line has shown them. */
void trace_frame(const struct process *who, const char *verb, const struct connection *c,
                 struct slice frame)
{
    char why[128];
    struct msg m;
    if (!world.checks.traces || wire_decode(frame, &m, why, sizeof why) != 0)
        return;
    const struct wire_desc *message = &wire_descs[m.type];
    const char *fields = (const char *)&m.hello;
    print_line_prefix(who);
    printf("%s %s", verb, message->name);
    if (who != c->peer)
        printf(" [%s]", format_route_name(NULL, c->route));
    if (m.request)
        printf(" request=%" PRIu64, m.request);
    for (size_t i = 0; who != c->peer && i < message->field_count; i++)
        if (m.hello.has & MSG_KEY_BIT(message->fields[i].key))
            print_field(message, &message->fields[i], fields + message->fields[i].offset);
    putchar('\n');
}

/* ---- commits, and events that the core ignores ---- */

static void print_batch_or_ignored(const struct process *who, const struct batch *b,
                                   const struct ignored *ignored)
{
    const struct namer namer = {NULL, broker_core(), job_name_callback, format_route_name,
                                format_session_id_prefix};
    struct buf line;
    buf_init(&line, LINE_BYTES);
    if (b)
        say_batch(&line, &namer, b);
    else
        say_ignored(&line, &namer, ignored);
    print_line_prefix(who);
    for (size_t i = 0; i < line.len; i++)
        if (line.data[i] >= ' ' && line.data[i] < 0x7f) /* values have msgpack's header */
            putchar(line.data[i]);
    putchar('\n');
    buf_fini(&line);
}

void trace_batch(const struct process *who, const struct batch *b)
{
    if (world.checks.traces)
        print_batch_or_ignored(who, b, NULL);
}

void trace_ignored(void *ctx, const struct ignored *ignored)
{
    (void)ctx;
    print_batch_or_ignored(world.running, NULL, ignored);
}

/* ---- logs ---- */

void INSTEAD_OF(log_write)(enum log_level level, const char *message,
                           const struct log_field *fields)
{
    (void)level;
    if (!world.checks.traces)
        return;
    print_line_prefix(world.running);
    printf("logs: %s", message);
    for (const struct log_field *f = fields; f->key; f++) {
        if (f->is_number)
            printf(" %s=%" PRIu64, f->key, f->number);
        else
            printf(" %s=%.*s", f->key, SLICE_FMT(f->text));
    }
    putchar('\n');
}

__attribute__((format(printf, 2, 3))) void INSTEAD_OF(log_line)(const char *level,
                                                                const char *format, ...)
{
    char text[1024];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    TRACE(world.running, "logs: %s: %s", level, text);
}
