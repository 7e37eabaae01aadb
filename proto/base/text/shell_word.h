/* shell_word.h: quotes a name for a command line that people are told to type. */
#ifndef PROTO_BASE_TEXT_SHELL_WORD_H
#define PROTO_BASE_TEXT_SHELL_WORD_H

#define SHELL_WORD_BYTES 400

/* Returns the word itself, or `out` with the quoted word; cut if it is too long. */
const char *shell_word_quote(const char *word, char out[SHELL_WORD_BYTES]);

#endif
