/* musl_iconv.h: corrects musl's converters from GB18030, EUC-JP and ISO-2022-JP to UTF-8. */
#ifndef CLIENT_INPUT_MUSL_ICONV_H
#define CLIENT_INPUT_MUSL_ICONV_H

#include <iconv.h>

/* Like iconv(), for those three only. The output needs room for twice the input's bytes. */
size_t musl_iconv_corrected(iconv_t converter, char **from, size_t *left, char **to, size_t *room);

#endif
