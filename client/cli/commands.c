/* commands.c: finds a command by its words, and prints --help. */
#include "client/cli/commands.h"

#include <stdio.h>
#include <string.h>

#include "proto/base/text/nearest.h"

#define NAME_COLUMN 19

static const struct command commands[] = {
#define HEADING(title)
#define COMMAND(symbol, name, usage, about) {name, usage, about, &cmd_##symbol},
#include "client/cli/commands.def"
};
#define COMMAND_COUNT (sizeof commands / sizeof commands[0])

/* Returns how many words the name has, if all of them are at the beginning of the words; otherwise
 * 0. */
static int match(const char *name, char **words, int count)
{
    const char *space = strchr(name, ' ');
    size_t first = space ? (size_t)(space - name) : strlen(name);
    if (count < 1 || strlen(words[0]) != first || memcmp(words[0], name, first) != 0)
        return 0;
    if (!space)
        return 1;
    return count > 1 && strcmp(words[1], space + 1) == 0 ? 2 : 0;
}

const struct command *command_find(char **words, int count, int *ret_words)
{
    const struct command *found = NULL;
    *ret_words = 0;
    for (size_t i = 0; i < COMMAND_COUNT; i++) {
        int used = match(commands[i].name, words, count);
        if (used > *ret_words) { /* "workers drain" is not "workers" */
            *ret_words = used;
            found = &commands[i];
        }
    }
    return found;
}

struct synonym {
    const char *word, *ours;
};

/* What other programs call a command with one word, or its subject. */
static const struct synonym first_words[] = {
    {"ls", "list"},
    {"ps", "list"},
    {"jobs", "list"},
    {"job", "show"},
    {"get", "show"},
    {"info", "show"},
    {"describe", "show"},
    {"inspect", "show"},
    {"log", "logs"},
    {"result", "show"},
    {"add", "submit"},
    {"create", "submit"},
    {"enqueue", "submit"},
    {"new", "submit"},
    {"push", "submit"},
    {"put", "submit"},
    {"run", "submit"},
    {"send", "submit"},
    {"abort", "cancel"},
    {"clear", "cancel"},
    {"delete", "cancel"},
    {"kill", "cancel"},
    {"purge", "cancel"},
    {"remove", "cancel"},
    {"rm", "cancel"},
    {"stop", "cancel"},
    {"replay", "retry"},
    {"requeue", "retry"},
    {"rerun", "retry"},
    {"promote", "run-now"},
    {"events", "monitor"},
    {"follow", "monitor"},
    {"tail", "monitor"},
    {"top", "monitor"},
    {"watch", "monitor"},
    {"ping", "health"},
    {"dead", "parked list"},
    {"failed", "parked list"},
    {"cron", "schedule list"},
    {"schedules", "schedule list"},
    {"limits", "limit list"},
    {"batches", "batch list"},
    {"version", "--version"},
};

/* What they call the second word, if there is such a command. */
static const struct synonym synonyms[] = {
    {"rm", "delete"},     {"remove", "delete"}, {"del", "delete"},     {"drop", "delete"},
    {"ls", "list"},       {"add", "put"},       {"create", "put"},     {"new", "put"},
    {"set", "put"},       {"run", "trigger"},   {"fire", "trigger"},   {"run", "retry"},
    {"rerun", "retry"},   {"requeue", "retry"}, {"get", "show"},       {"info", "show"},
    {"describe", "show"}, {"log", "history"},   {"runs", "history"},   {"stop", "pause"},
    {"disable", "pause"}, {"start", "resume"},  {"enable", "resume"},  {"validate", "check"},
    {"cancel", "delete"}, {"clear", "delete"},  {"purge", "delete"},   {"replay", "retry"},
    {"retry", "trigger"}, {"edit", "put"},      {"update", "put"},     {"status", "show"},
    {"stop", "drain"},    {"pause", "drain"},   {"undrain", "resume"}, {"put", "set"},
    {"delete", "unset"},  {"remove", "unset"},  {"show", "list"},
};

/* Returns the second word of a name if this is its first one, otherwise NULL. */
static const char *second_word(const char *name, const char *first)
{
    size_t len = strlen(first);
    return strncmp(name, first, len) == 0 && name[len] == ' ' ? name + len + 1 : NULL;
}

static bool means(const char *word, const char *ours)
{
    for (size_t i = 0; i < sizeof synonyms / sizeof synonyms[0]; i++)
        if (strcmp(synonyms[i].word, word) == 0 && strcmp(synonyms[i].ours, ours) == 0)
            return true;
    return false;
}

/* Returns the most similar command in a group. */
static const char *nearest_second(const char *first, const char *word)
{
    struct nearest n;
    nearest_init(&n, slice_str(word));
    for (size_t i = 0; i < COMMAND_COUNT; i++) {
        const char *second = second_word(commands[i].name, first);
        if (second && means(word, second))
            return commands[i].name;
        if (second)
            nearest_offer_as(&n, second, commands[i].name);
    }
    const char *best = nearest_close(&n);
    bool begun_alike = n.best && strlen(word) > 3 && *second_word(n.best, first) == *word;
    return best || n.distance > 2 || !begun_alike ? best : n.best;
}

/* "queue list" is "queues". */
const char *command_after(const char *subject, char **words, int count)
{
    static const char *const subjects[] = {"job", "jobs", "queue", "queues", "worker", "workers"};
    int used;
    size_t i = 0;
    if (count && command_is_group(subject) && nearest_second(subject, words[0]))
        return nearest_second(subject, words[0]);
    while (i < sizeof subjects / sizeof subjects[0] && strcmp(subjects[i], subject) != 0)
        i++;
    const struct command *c = i < sizeof subjects / sizeof subjects[0] && count
                                  ? command_find(words, count, &used)
                                  : NULL;
    bool seen = c && (strcmp(c->name, "list") == 0 || strcmp(c->name, "show") == 0);
    return c && (i < 2 || !seen) ? c->name : NULL;
}

static const char *other_name(const char *word)
{
    for (size_t i = 0; i < sizeof first_words / sizeof first_words[0]; i++)
        if (strcmp(first_words[i].word, word) == 0)
            return first_words[i].ours;
    return NULL;
}

const char *command_nearest(char **words, int count)
{
    char two[80];
    const char *meant = command_after(words[0], words + 1, count - 1);
    meant = meant ? meant : other_name(words[0]);
    if (meant || (count > 1 && command_is_group(words[0])))
        return meant;
    (void)snprintf(two, sizeof two, "%s %s", words[0], count > 1 ? words[1] : "");
    struct nearest one, both;
    nearest_init(&one, slice_str(words[0]));
    nearest_init(&both, slice_str(two));
    for (size_t i = 0; i < COMMAND_COUNT; i++)
        nearest_offer(strchr(commands[i].name, ' ') ? &both : &one, commands[i].name);
    const char *best = nearest_close(&both);
    return best && both.distance <= one.distance ? best : nearest_close(&one);
}

bool command_is_group(const char *word)
{
    size_t len = strlen(word);
    for (size_t i = 0; i < COMMAND_COUNT; i++)
        if (strncmp(commands[i].name, word, len) == 0 && commands[i].name[len] == ' ')
            return true;
    return false;
}

static void print_line(const char *name, const char *about)
{
    printf("  %-*s%s\n", NAME_COLUMN, name, about);
}

void command_print_all(void)
{
    printf("muster submits jobs to a musterd broker, tracks them, and manages its queues.\n\n"
           "Usage: muster [options] COMMAND ...\n");
#define HEADING(title)                      printf("\n%s:\n", title);
#define COMMAND(symbol, name, usage, about) print_line(name, about);
#include "client/cli/commands.def"
    printf("\nOptions, before or after the command:\n");
    options_print(cli_global_rows);
    printf("\n"
           "Exit status: 0 success; 1 a job is parked, cancelled or expired, lines or\n"
           "schedules were refused, or the broker is unhealthy; 2 usage error; 3 not found;\n"
           "4 no broker; 5 refused; 6 timed out.\n"
           "Run muster COMMAND --help for help with a command.\n");
}

void command_print_group(const char *word)
{
    size_t len = strlen(word);
    printf("Commands:\n");
    for (size_t i = 0; i < COMMAND_COUNT; i++)
        if (strncmp(commands[i].name, word, len) == 0)
            print_line(commands[i].name, commands[i].about);
    printf("\nRun muster %s COMMAND --help for help with a command.\n", word);
}

void command_print_help(const struct command *c)
{
    printf("Usage: muster %s%s%s\n\n%c%s.\n", c->name, *c->usage ? " " : "", c->usage,
           c->about[0] - 'a' + 'A', c->about + 1);
    if (c->body->details)
        printf("\n%s\n", c->body->details);
    if (c->body->rows) {
        printf("\nOptions:\n");
        options_print(c->body->rows);
    }
    printf("\nGlobal options:\n");
    options_print(cli_global_rows);
}
