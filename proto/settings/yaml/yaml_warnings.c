/* yaml_warnings.c: warns about unquoted values that people may have meant differently. Each check
 * returns true if it has written a warning to `ret`. */
#include "proto/settings/yaml/yaml_warnings.h"

#include <stdio.h>
#include <stdlib.h>

#define DIGITS    "0123456789"
#define TEXT_MAX  64 /* longer values are not numbers that people write */
#define TEXT_SIZE (4 * TEXT_MAX + 160)

struct walk {
    const struct yaml_tree *tree;
    yaml_warning_fn *warn;
    void *user;
};

static size_t sign_length(const char *text)
{
    return *text == '-' || *text == '+' ? 1 : 0;
}

/* ---- texts that are something else in YAML 1.1 ---- */

/* `in_yaml_1_1` is the value that YAML 1.1 would read. */
static bool format_read_as_text_warning(const char *text, const char *in_yaml_1_1, char *ret)
{
    (void)snprintf(
        ret, TEXT_SIZE,
        "%s is the string \"%s\" here, not %s as in YAML 1.1; write %s, or \"%s\" in quotes", text,
        text, in_yaml_1_1, in_yaml_1_1, text);
    return true;
}

static bool warn_if_yaml11_boolean(const char *text, char *ret)
{
    static const struct {
        const char *words[3], *value;
    } switches[] = {{{"no", "No", "NO"}, "false"},
                    {{"off", "Off", "OFF"}, "false"},
                    {{"yes", "Yes", "YES"}, "true"},
                    {{"on", "On", "ON"}, "true"}};
    for (size_t i = 0; i < sizeof switches / sizeof switches[0]; i++)
        for (size_t j = 0; j < 3; j++)
            if (strcmp(text, switches[i].words[j]) == 0)
                return format_read_as_text_warning(text, switches[i].value, ret);
    return false;
}

/* Checks for forms such as 1_000 and 0b101, which are numbers only in YAML 1.1. */
static bool warn_if_yaml11_number(const char *text, char *ret)
{
    char plain[TEXT_MAX + 1];
    size_t len = 0, sign = sign_length(text);
    if (strncmp(text, "0b", 2) == 0 && text[2] && !text[2 + strspn(text + 2, "01")]) {
        (void)snprintf(plain, sizeof plain, "%llu", strtoull(text + 2, NULL, 2));
        return format_read_as_text_warning(text, plain, ret);
    }
    if (!memchr(DIGITS, text[sign], 10) || !strchr(text, '_') ||
        text[sign + strspn(text + sign, DIGITS "_")])
        return false;
    for (const char *p = text; *p; p++)
        if (*p != '_')
            plain[len++] = *p;
    plain[len] = '\0';
    return format_read_as_text_warning(text, plain, ret);
}

/* ---- numbers that lose part of what was written ---- */

/* `note` names the number that YAML 1.1 would read, if that is another one. */
static bool format_read_as_number_warning(const char *text, const char *value, const char *note,
                                          char *ret)
{
    (void)snprintf(ret, TEXT_SIZE,
                   "%s is the number %s here%s; write \"%s\" in quotes to keep it as text", text,
                   value, note, text);
    return true;
}

/* Checks for integers that lose leading zeros or a plus sign, such as 08901, 0755 and +4930123. */
static bool warn_if_lossy_integer(const char *text, char *ret)
{
    const char *first = text + sign_length(text);
    size_t zeros = strspn(first, "0");
    char value[TEXT_MAX + 2], note[64] = "";
    if (zeros > 0 && !first[zeros]) /* the last zero is the number itself */
        zeros--;
    if (zeros == 0 && *text != '+')
        return false;
    (void)snprintf(value, sizeof value, "%s%s", *text == '-' ? "-" : "", first + zeros);
    unsigned long long octal = strtoull(first, NULL, 8);
    if (!first[strspn(first, "01234567")] && octal != strtoull(first, NULL, 10))
        (void)snprintf(note, sizeof note, ", not %s%llu as in YAML 1.1", *text == '-' ? "-" : "",
                       octal);
    return format_read_as_number_warning(text, value, note, ret);
}

/* Checks for floats that will not look as they were written, such as 1.10, 08.5 and 12e4. */
static bool warn_if_lossy_float(const char *text, size_t whole, char *ret)
{
    char *end, value[TEXT_MAX];
    double number = strtod(text, &end);
    const char *first = text + sign_length(text), *point = first + whole;
    size_t part = *point == '.' ? strspn(point + 1, DIGITS) : 0;
    bool cut = part > 1 && point[part] == '0' && !point[part + 1];
    bool exponent = (*point | 0x20) == 'e';
    if (*end || !(cut || exponent || (whole > 1 && *first == '0')))
        return false;
    (void)snprintf(value, sizeof value, "%.15g", number);
    return format_read_as_number_warning(text, value, "", ret);
}

static bool warn_if_ambiguous_value(const char *text, char *ret)
{
    size_t sign = sign_length(text), whole = strspn(text + sign, DIGITS);
    if (strlen(text) > TEXT_MAX)
        return false;
    if (whole && !text[sign + whole])
        return warn_if_lossy_integer(text, ret);
    return warn_if_yaml11_boolean(text, ret) || warn_if_yaml11_number(text, ret) ||
           (whole && warn_if_lossy_float(text, whole, ret));
}

/* ---- the tree ---- */

/* The recursion is limited, because yaml_to_msgpack() has accepted the node. */
static void warn_recursively(const struct walk *w, const struct yaml_node *node)
{
    struct yaml_pair pair = {0};
    char text[TEXT_SIZE];
    if (node->kind == YAML_TEXT && node->style == YAML_PLAIN &&
        warn_if_ambiguous_value(yaml_cstr(w->tree, node), text))
        w->warn(w->user, node, text);
    while (yaml_next_pair(w->tree, node, &pair))
        warn_recursively(w, pair.value);
    for (const struct yaml_node *item = NULL;
         node->kind == YAML_LIST && (item = yaml_next(w->tree, node, item));)
        warn_recursively(w, item);
}

void yaml_find_warnings(const struct yaml_tree *t, const struct yaml_node *node,
                        yaml_warning_fn *warn, void *user)
{
    const struct walk w = {t, warn, user};
    warn_recursively(&w, node);
}
