/* frame.c: divides the lines of the screen among the tables. */
#include "client/cli/top/frame.h"

#include <time.h>

#include "client/cli/cluster/totals.h"
#include "client/cli/term/table.h"

#define HEAD_LINES 2 /* of a table: an empty line and the titles */

static const char *plural(size_t count)
{
    return count == 1 ? "" : "s";
}

static void print_line(const struct cli *cli, const char *colour, const char *text)
{
    json_t *cut = table_cut(text, table_room(cli));
    printf("%s%s%s\n", cli_colour(cli, colour), cut ? json_string_value(cut) : "",
           cli_colour(cli, "reset"));
    json_decref(cut);
}

static void print_summary(const struct cli *cli, uint64_t wall_ms, json_t *const rows[SECTIONS])
{
    const json_t *workers = rows[SECTION_WORKERS];
    size_t queues = json_array_size(rows[SECTION_QUEUES]);
    size_t kinds = json_array_size(rows[SECTION_KINDS]) + kinds_omitted(rows[SECTION_KINDS]);
    char text[256];
    struct tm time;
    FILE *out = fmemopen(text, sizeof text, "w");
    if (!out)
        return;
    (void)gmtime_r(&(time_t){(time_t)(wall_ms / 1000)}, &time);
    fprintf(out, "%02d:%02d:%02d UTC  %zu queue%s", time.tm_hour, time.tm_min, time.tm_sec, queues,
            plural(queues));
    if (rows[SECTION_KINDS])
        fprintf(out, ", %zu kind%s", kinds, plural(kinds));
    if (workers)
        fprintf(out, ", %zu worker%s", json_array_size(workers), plural(json_array_size(workers)));
    if (workers_in_trouble(workers))
        fprintf(out, " (%zu in trouble)", workers_in_trouble(workers));
    if (workers)
        fprintf(out, ", %.0f of %.0f slots busy", rows_sum(workers, "running"),
                rows_sum(workers, "slots"));
    (void)fclose(out);
    print_line(cli, "bold", text);
}

/* The tables take turns to get one more row. Kinds and workers get two, since there are usually
 * more of them. */
static void share_lines(json_t *const rows[SECTIONS], int lines, size_t ret_shown[SECTIONS])
{
    static const enum section turns[] = {SECTION_QUEUES, SECTION_KINDS, SECTION_WORKERS,
                                         SECTION_EVENTS, SECTION_KINDS, SECTION_WORKERS};
    for (bool grew = true; grew;) {
        grew = false;
        for (size_t t = 0; t < sizeof turns / sizeof turns[0]; t++) {
            size_t *shown = &ret_shown[turns[t]];
            int needed = *shown ? 1 : HEAD_LINES + 1;
            if (*shown == json_array_size(rows[turns[t]]) || needed > lines)
                continue;
            ++*shown;
            lines -= needed;
            grew = true;
        }
    }
}

void frame_print(const struct cli *cli, const struct frame *frame, int lines)
{
    json_t *rows[SECTIONS];
    size_t shown[SECTIONS] = {0};
    for (enum section s = 0; s < SECTIONS; s++)
        rows[s] = section_prepare(s, frame->rows[s]);
    print_summary(cli, frame->wall_ms, rows);
    lines--;
    for (size_t i = 0; i < FRAME_NOTICES_MAX && lines > 0; i++) {
        if (!frame->notices[i])
            continue;
        print_line(cli, "yellow", frame->notices[i]);
        lines--;
    }
    share_lines(rows, lines, shown);
    for (enum section s = 0; s < SECTIONS; s++) {
        if (shown[s]) {
            (void)putchar('\n');
            section_print(cli, s, rows[s], shown[s], kinds_omitted(rows[s]));
        }
        json_decref(rows[s]);
    }
}
