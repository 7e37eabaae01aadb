/* page.c: serves the files of the web page, which are embedded in the program. embed.cmake
 * compresses them with gzip, and puts a hash of all in their path.
 *
 * All views use the same document, which finds out from its URL what to show. */
#include "client/web/page.h"
#include "client/web/request/pending.h"

#include <strings.h>

#include "client/web/web.h"
#include "proto/base/text/words.h"

#define FOLDER        "/page/"
#define VERSION_BYTES 12
/* Only our own files can be scripts and styles, never anything that a user wrote. */
#define POLICY                                                                                     \
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src "        \
    "'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'; "                        \
    "require-trusted-types-for 'script'; trusted-types 'none'"

#define TYPE_css "text/css; charset=utf-8"
#define TYPE_js  "text/javascript; charset=utf-8"
#define TYPE_svg "image/svg+xml"

#define INCLUDE(symbol, file)                                                                      \
    __asm__(".pushsection .rodata\n"                                                               \
            "page_" #symbol "_begin: .incbin \"" file "\"\n"                                       \
            "page_" #symbol "_end: .byte 0\n"                                                      \
            ".popsection");                                                                        \
    extern const char page_##symbol##_begin[], page_##symbol##_end[];

INCLUDE(index, "index.html")
INCLUDE(version, "version")
#define PAGE_FILE(symbol, name, type)                                                              \
    INCLUDE(symbol, #symbol ".plain") INCLUDE(symbol##_gz, #symbol ".gz")
#define PAGE_VIEW(path)
#define PAGE_CALL(path)
#include "client/web/page/files.def"

static const struct page_file {
    const char *name, *type, *begin, *end, *gzip_begin, *gzip_end;
} files[] = {
#define PAGE_FILE(symbol, name, type)                                                              \
    {name,                                                                                         \
     TYPE_##type,                                                                                  \
     page_##symbol##_begin,                                                                        \
     page_##symbol##_end,                                                                          \
     page_##symbol##_gz_begin,                                                                     \
     page_##symbol##_gz_end},
#define PAGE_VIEW(path)
#define PAGE_CALL(path)
#include "client/web/page/files.def"
};

static const char *const views[] = {
#define PAGE_FILE(symbol, name, type)
#define PAGE_VIEW(path) path,
#define PAGE_CALL(path)
#include "client/web/page/files.def"
};

/* Returns the embedded file for a path such as "/page/HASH/main.js", or NULL if the name or the
 * hash does not match. */
static const struct page_file *find_embedded_file(const char *path)
{
    const size_t folder = strlen(FOLDER), name = folder + VERSION_BYTES + 1;
    if (strncmp(path, FOLDER, folder) != 0 || strlen(path) < name || path[name - 1] != '/' ||
        memcmp(path + folder, page_version_begin, VERSION_BYTES) != 0)
        return NULL;
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++)
        if (strcmp(path + name, files[i].name) == 0)
            return &files[i];
    return NULL;
}

/* Whether Accept-Encoding allows gzip. Its item is "gzip" or "gzip;q=0.5", and a weight of 0
 * refuses it. */
static bool accepts_gzip(const struct request *r)
{
    const char *list = http_header(r, "Accept-Encoding");
    for (struct slice item; item_take(&list, &item);) {
        const char *text = (const char *)item.data, *weight = memchr(text, '=', item.len);
        if (strncasecmp(text, "gzip", strlen("gzip")) == 0)
            return !weight || strtod(weight + 1, NULL) > 0;
    }
    return false;
}

/* Browsers can cache the files forever, since other versions have a different path. */
static void serve_file(struct request *r)
{
    const struct page_file *file = find_embedded_file(r->path);
    bool gzip = accepts_gzip(r);
    const char *begin = gzip ? file->gzip_begin : file->begin;
    const char *end = gzip ? file->gzip_end : file->end;
    http_answer_without_copy(r, 200, file->type, slice_of(begin, (size_t)(end - begin)));
    if (gzip)
        http_add_header(r, "Content-Encoding", "gzip");
    http_add_header(r, "Vary", "Accept-Encoding");
    http_cache_forever(r);
}

/* Tells the browser to preload the API calls that every view makes first. They are left out without
 * a session, since they would be refused. */
static void add_preload_headers(struct request *r)
{
    const struct access_rules *rules = &r->web->rules;
    const char *cookies = http_header(r, "Cookie");
    char session[ACCESS_NAME_BYTES];
    access_cookie_name(rules, slice_str(http_header(r, "Host")), session);
    if (!rules->open && !(cookies && strstr(cookies, session)))
        return;
#define PAGE_FILE(symbol, name, type)
#define PAGE_VIEW(path)
#define PAGE_CALL(path)                                                                            \
    http_add_header(r, "Link", "<" path ">; rel=preload; as=fetch; crossorigin");
#include "client/web/page/files.def"
}

static void serve_index_html(struct request *r)
{
    http_answer_without_copy(
        r, 200, "text/html; charset=utf-8",
        slice_of(page_index_begin, (size_t)(page_index_end - page_index_begin)));
    http_add_header(r, "Content-Security-Policy", POLICY);
    http_add_header(r, "Referrer-Policy", "no-referrer");
    add_preload_headers(r);
}

/* The page uses relative links, so its URL needs the slash after the base path. */
static void redirect_to_slash(struct request *r)
{
    http_answer(r, 308, NULL, NULL);
    add_location_header(r, "/");
}

const struct api_route *page_find_route(const char *path)
{
    static const struct api_route view = {
        .method = "GET", .path = "/", .right = RIGHT_ANYONE, .handle = serve_index_html};
    static const struct api_route file = {
        .method = "GET", .path = FOLDER, .right = RIGHT_ANYONE, .handle = serve_file};
    static const struct api_route slash = {
        .method = "GET", .path = "", .right = RIGHT_ANYONE, .handle = redirect_to_slash};
    if (!*path)
        return &slash;
    for (size_t i = 0; i < sizeof views / sizeof views[0]; i++)
        if (strcmp(path, views[i]) == 0)
            return &view;
    return find_embedded_file(path) ? &file : NULL;
}
