/* ca_file.c: looks for trusted certificates where the common systems keep them. */
#include "proto/base/os/ca_file.h"

#include <stdlib.h>

#include "proto/base/os/file.h"

#define PEM_MAX (16u << 20)

/* A library knows only the path of the system that built it, and bundled programs run on others. */
static const char *const system_files[] = {
    "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Ubuntu, Arch */
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, Red Hat, Amazon Linux */
    "/etc/pki/tls/certs/ca-bundle.crt",                  /* older versions of those three */
    "/etc/ssl/ca-bundle.pem",                            /* SUSE */
    "/etc/ssl/cert.pem",                                 /* Alpine */
};

static bool file_has_certificate(const char *path)
{
    struct buf text;
    buf_init(&text, PEM_MAX);
    bool has = !file_read(path, &text) && !buf_append(&text, "", 1) &&
               strstr((const char *)text.data, "CERTIFICATE-----");
    buf_fini(&text);
    return has;
}

const char *ca_file_chosen(void)
{
    const char *path = getenv("SSL_CERT_FILE");
    return path && *path ? path : NULL;
}

const char *ca_file_find(const char **ret_path)
{
    *ret_path = ca_file_chosen();
    if (*ret_path)
        return file_has_certificate(*ret_path)
                   ? NULL
                   : "SSL_CERT_FILE must name a readable file of certificates in PEM format";
    for (size_t i = 0; i < sizeof system_files / sizeof system_files[0]; i++) {
        *ret_path = system_files[i];
        if (file_has_certificate(*ret_path))
            return NULL;
    }
    return "this system has no trusted certificates; install the package ca-certificates, or set "
           "SSL_CERT_FILE";
}
