/* test_no_shell.c: which commands need no shell, namely those that a shell would execute word by
 * word as they stand. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>
#include <string.h>

#include "worker/process/no_shell.h"

/* `wanted` is the command's words with "|" between them, or "shell" if the command needs a
 * shell. */
static void expect_split(const char *command, const char *wanted)
{
    char **words = no_shell_split_simple_exec(command), text[200] = "";

    for (char **word = words; word && *word; word++)
        snprintf(text + strlen(text), sizeof text - strlen(text), "%s%s", *text ? "|" : "", *word);
    if (strcmp(words ? text : "shell", wanted) != 0)
        fail_msg("%s: %s instead of %s", command, words ? text : "shell", wanted);
    free(words);
}

static void exec_with_a_path_and_plain_words_needs_no_shell(void **state)
{
    (void)state;
    expect_split("exec /bin/true", "/bin/true");
    expect_split("exec ./a.py", "./a.py");
    expect_split("exec  bin/run\t--to=a,b  -n 5% x@y:1+2 ", "bin/run|--to=a,b|-n|5%|x@y:1+2");
}

static void all_other_commands_need_a_shell(void **state)
{
    static const char *const commands[] = {
        "",
        "exec",
        "exec ",
        "exec true",
        "/bin/true",
        " exec ./a",
        "execute ./a",
        "exec -c ./a",
        "exec -/a",
        "exec ./a $HOME",
        "exec ./a &",
        "exec ./a;b",
        "exec ./a|./b",
        "exec ./a >b",
        "exec ./a 'b c'",
        "exec ~/a",
        "exec ./a *",
        "exec ./a {b,c}",
        "exec ./a # b",
        "exec ./a \\b",
        "exec ./a\nb",
        "exec ./a `b`",
        "exec ./a (b)",
        "exec ./a [b]",
        "exec ./a ?",
        "exec ./a !b",
        "exec ./a \"b\"",
        "exec ./\xc3\xa4",
        "exec ./a <b",
        "exec ./a ^b",
    };

    (void)state;
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++)
        expect_split(commands[i], "shell");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(exec_with_a_path_and_plain_words_needs_no_shell),
        cmocka_unit_test(all_other_commands_need_a_shell),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
