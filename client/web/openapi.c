/* openapi.c: embeds openapi.json in the program, and serves it. */
#include "client/web/routes.h"

__asm__(".pushsection .rodata\n"
        "openapi_begin: .incbin \"openapi.json\"\n"
        "openapi_end: .byte 0\n"
        ".popsection");
extern const char openapi_begin[], openapi_end[];

void web_openapi(struct request *r)
{
    http_answer_without_copy(r, 200, "application/json",
                             slice_of(openapi_begin, (size_t)(openapi_end - openapi_begin)));
}
