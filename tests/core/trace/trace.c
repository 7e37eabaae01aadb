/* trace.c: plays a script against a core, and compares the output with what the script expects.
 *
 *   core_trace FILE              exits with 0 if the output is as expected
 *   core_trace --write FILE      writes the output into the script, for a person to review
 *   core_trace --fail FILE...    with failing allocations and engine; see trace_failures.c */
#include "tests/core/trace/trace.h"

#include <stdlib.h>

static struct buf script; /* the script with the core's actual output, for --write */

static bool accept_any_output(struct trace *t, struct slice output, struct slice expected)
{
    (void)t;
    (void)output;
    (void)expected;
    return true;
}

static bool report_if_output_differs(struct trace *t, struct slice output, struct slice expected)
{
    if (!slice_eq(output, expected)) {
        fprintf(stderr, "%s:%u: expected\n%.*sbut it said\n%.*s", t->file, t->line,
                SLICE_FMT(expected), SLICE_FMT(output));
        t->wrong++;
    }
    return true;
}

/* Passes a command's output to `check`, with the expected output: the lines after the command that
 * begin with ">". */
static bool check_command_output(struct trace *t, const struct buf *expected, trace_check_fn *check)
{
    buf_append(&script, t->out.data, t->out.len);
    bool goes_on = check(t, buf_slice(&t->out), buf_slice(expected));
    buf_reset(&t->out);
    return goes_on;
}

static void run_command(struct trace *t, const char *line)
{
    static struct command c;
    bool goes_on = line[0] == '+'; /* with a "+", the turn does not end after this command */
    command_parse(t, &c, goes_on ? line + 1 : line);
    if (c.count == 0)
        return;
    if (!trace_run_peer_command(t, &c) && !trace_run_schedule_command(t, &c) &&
        !trace_run_broker_command(t, &c))
        trace_fail(t, "expected a command of tests/core/README.md, not \"%.40s\"", c.words[0]);
    if (goes_on)
        return;
    harness_turn(&t->h);
    if (t->settles)
        harness_settle(&t->h);
}

void trace_run_script(struct trace *t, FILE *file, trace_check_fn *check)
{
    static char line[4096];
    struct buf expected;
    bool open = false, any = false;
    buf_init(&expected, 1 << 20);
    buf_reset(&script);
    for (unsigned at = 1;; at++) {
        bool more = fgets(line, sizeof line, file);
        if (more && line[0] == '>' && !open) {
            t->line = at;
            trace_fail(t, "expected a command before this answer");
        }
        if (more && line[0] == '>') {
            buf_printf(&expected, "%s", line);
            continue;
        }
        if ((open && !check_command_output(t, &expected, check)) || !more)
            break;
        buf_reset(&expected);
        buf_printf(&script, "%s", line);
        t->line = at;
        open = line[0] != '#' && line[0] != '\n';
        any |= open;
        if (open)
            run_command(t, line);
    }
    buf_fini(&expected);
    if (!any)
        trace_fail(t, "expected a text with commands of tests/core/README.md, and found none");
}

static int rewrite_script_file(const char *path)
{
    FILE *file = fopen(path, "w");
    if (!file)
        return 1;
    size_t written = fwrite(script.data, 1, script.len, file);
    return fclose(file) == 0 && written == script.len ? 0 : 1;
}

static int check_or_rewrite_script(struct trace *t, FILE *file, bool writes)
{
    struct core_options options = CORE_OPTIONS_DEFAULT;
    trace_boot(t, &options);
    buf_reset(&t->out);
    trace_run_script(t, file, writes ? accept_any_output : report_if_output_differs);
    harness_stop(&t->h);
    return writes ? rewrite_script_file(t->file) : t->wrong != 0;
}

int main(int argc, char **argv)
{
    static struct trace t;
    bool writes = argc == 3 && strcmp(argv[1], "--write") == 0;
    bool fails = argc > 2 && strcmp(argv[1], "--fail") == 0;
    int status = 0;
    if (!writes && !fails && (argc != 2 || argv[1][0] == '-')) {
        bool asked = argc == 2 && strcmp(argv[1], "--help") == 0;
        fputs("usage: core_trace [--write] FILE, or core_trace --fail FILE...\n",
              asked ? stdout : stderr);
        return asked ? 0 : 2;
    }
    buf_init(&t.out, 1 << 24);
    buf_init(&script, 1 << 24);
    for (int i = 1 + (writes || fails); i < argc; i++) {
        t.file = argv[i];
        FILE *file = fopen(t.file, "r");
        if (!file) {
            fprintf(stderr,
                    "core_trace: cannot read %s; expected a trace, as in tests/core/traces/\n",
                    t.file);
            return 2;
        }
        status |=
            fails ? trace_sweep_failures(&t, file) != 0 : check_or_rewrite_script(&t, file, writes);
        fclose(file);
    }
    buf_fini(&t.out);
    buf_fini(&script);
    return status;
}
