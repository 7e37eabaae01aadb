/* secret.h: values of a rule that must not be shown: URLs and keys for signing. No message about
 * them quotes them. */
#ifndef CLIENT_ALERTS_RULES_SECRET_H
#define CLIENT_ALERTS_RULES_SECRET_H

#include "client/alerts/rules/rules.h"
#include "proto/settings/yaml/yaml_tree.h"

/* Both functions store the node's value in the rule. They return NULL, or what is wrong. The node
 * is {file: PATH} or {env: NAME}; a URL may also be written directly. */
const char *secret_read_url(const struct yaml_tree *t, const struct yaml_node *node,
                            struct rule *rule);
const char *secret_read_key(const struct yaml_tree *t, const struct yaml_node *node,
                            struct rule *rule);

#endif
