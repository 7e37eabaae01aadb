/* ca_file.h: finds the file of the certificates that this system trusts. */
#ifndef PROTO_BASE_OS_CA_FILE_H
#define PROTO_BASE_OS_CA_FILE_H

/* Returns the file that SSL_CERT_FILE names, or NULL. */
const char *ca_file_chosen(void);
/* Sets *ret_path to the chosen file, or else the system's. Returns NULL, or a message if that has
 * no certificates. Nothing is cached, so installing them needs no restart. */
const char *ca_file_find(const char **ret_path);

#endif
