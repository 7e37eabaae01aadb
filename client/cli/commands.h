/* commands.h: the table of commands.def, with what each needs. */
#ifndef CLIENT_CLI_COMMANDS_H
#define CLIENT_CLI_COMMANDS_H

#include "client/cli/cli.h"

/* Ends a message about something that only the `muster` of a library can do. */
#define WITH_LIBRARIES                                                                             \
    "comes with the client libraries: use `npx --no muster`, `bundle exec muster`, or the "        \
    "`muster` command in your Python environment"

struct command {
    const char *name; /* one word or two */
    const char *usage;
    const char *about;
    const struct cli_command *body;
};

#define HEADING(title)
#define COMMAND(symbol, name, usage, about) extern const struct cli_command cmd_##symbol;
#include "client/cli/commands.def"

/* Returns the command that the words begin with, and the number of its words; NULL if there is
 * none. */
const struct command *command_find(char **words, int count, int *ret_words);
/* Returns the most similar name, or NULL. */
const char *command_nearest(char **words, int count);
/* Returns the command if the words have its subject first, as in "queue pause mail", or NULL. */
const char *command_after(const char *subject, char **words, int count);
/* Whether this is the first word of a command. */
bool command_is_group(const char *word);

void command_print_all(void);
/* Prints the commands that begin with this word. */
void command_print_group(const char *word);
void command_print_help(const struct command *command);

#endif
