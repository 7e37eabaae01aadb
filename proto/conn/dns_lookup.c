/* dns_lookup.c: runs getaddrinfo() in detached threads. The threads share only the struct
 * dns_lookup with its owner, and whoever is the last to use it frees it. */
#include "proto/conn/dns_lookup.h"

#include <dlfcn.h>
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "proto/base/os/thread.h"

#define THREADS_MAX      4  /* the most threads that one lookup has at a time */
#define NI_NUMERIC_BYTES 80 /* "v6%interface" */

/* ---- addresses ---- */

static bool contains_address(const struct addresses *a, const char *text)
{
    for (size_t i = 0; i < a->count; i++)
        if (strcmp(a->text[i], text) == 0)
            return true;
    return false;
}

static void add_address(struct addresses *to, const struct addrinfo *from,
                        const struct host_port *of)
{
    char host[NI_NUMERIC_BYTES];
    if (to->count == ADDRESSES_MAX ||
        getnameinfo(from->ai_addr, from->ai_addrlen, host, sizeof host, NULL, 0, NI_NUMERICHOST))
        return;
    bool v6 = from->ai_family == AF_INET6;
    (void)snprintf(to->text[to->count], ADDRESS_BYTES, "tcp://%s%s%s%s:%s", of->source,
                   v6 ? "[" : "", host, v6 ? "]" : "", of->port);
    if (!contains_address(to, to->text[to->count]))
        to->count++;
}

/* Adds the host's addresses to `ret`. Returns 0, EAI_NONAME or EAI_AGAIN. */
static int resolve_host(const struct host_port *of, int flags, struct addresses *ret)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = flags};
    struct addrinfo *found = NULL;
    int error = getaddrinfo(of->host, NULL, &hints, &found);
    for (const struct addrinfo *it = error ? NULL : found; it; it = it->ai_next)
        add_address(ret, it, of);
    if (!error && found) {
        freeaddrinfo(found);
        return 0;
    }
    return !error || error == EAI_NONAME || error == EAI_NODATA || error == EAI_ADDRFAMILY
               ? EAI_NONAME
               : EAI_AGAIN;
}

bool addresses_parse_numeric(const struct host_port *of, struct addresses *ret)
{
    ret->count = 0;
    return resolve_host(of, AI_NUMERICHOST, ret) == 0;
}

int addresses_resolve(const struct host_port *of, struct addresses *ret)
{
    ret->count = 0;
    return resolve_host(of, 0, ret);
}

bool addresses_parse_all_numeric(const struct hosts *of, struct addresses *ret)
{
    ret->count = 0;
    for (size_t i = 0; i < of->count; i++)
        if (resolve_host(&of->list[i], AI_NUMERICHOST, ret))
            return false;
    return true;
}

/* Succeeds if at least one of the hosts has an address. */
static int resolve_hosts(const struct hosts *of, struct addresses *ret)
{
    int worst = EAI_NONAME;
    ret->count = 0;
    for (size_t i = 0; i < of->count; i++)
        if (resolve_host(&of->list[i], 0, ret) == EAI_AGAIN)
            worst = EAI_AGAIN;
    return ret->count ? 0 : worst;
}

/* ---- lookups ---- */

struct dns_lookup {
    pthread_mutex_t lock;
    struct hosts of;
    int fd;
    unsigned threads; /* threads that are still running */
    bool wanted;      /* dns_lookup_end() has not been called */
    bool answered;
    int error;
    struct addresses found;
};

/* Unlocks the lookup, and frees it if its owner has ended it and no thread is left. */
static void unlock_and_free_if_unused(struct dns_lookup *l)
{
    bool last = !l->wanted && l->threads == 0;
    (void)pthread_mutex_unlock(&l->lock);
    if (!last)
        return;
    (void)close(l->fd);
    (void)pthread_mutex_destroy(&l->lock);
    free(l);
}

static void *lookup_thread(void *arg)
{
    struct dns_lookup *l = arg;
    struct addresses found;
    int error = resolve_hosts(&l->of, &found);
    (void)pthread_mutex_lock(&l->lock);
    l->threads--;
    /* "no name server answered" is final only when no thread is asking any more */
    if (!l->answered && (error != EAI_AGAIN || l->threads == 0)) {
        l->answered = true;
        l->error = error;
        l->found = found;
        (void)thread_wake(l->fd);
    }
    unlock_and_free_if_unused(l);
    return NULL;
}

/* Keeps the library with this code from being unloaded, because a thread may outlive its lookup. */
static void prevent_library_unload(void)
{
    static const char here;
    Dl_info us;
    if (dladdr(&here, &us) && us.dli_fname)
        (void)dlopen(us.dli_fname, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE);
}

static int start_thread(struct dns_lookup *l)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_attr_t attributes;
    pthread_t thread;
    if (pthread_attr_init(&attributes))
        return MUSTER_ENOMEM;
    (void)pthread_once(&once, prevent_library_unload);
    (void)pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    int error = thread_start(&thread, &attributes, lookup_thread, l);
    (void)pthread_attr_destroy(&attributes);
    return error ? MUSTER_ENOMEM : 0;
}

int dns_lookup_begin(struct dns_lookup **ret, const struct hosts *of)
{
    struct dns_lookup *l = calloc(1, sizeof *l);
    if (!l)
        return MUSTER_ENOMEM;
    *l = (struct dns_lookup){.of = *of, .threads = 1, .wanted = true};
    (void)pthread_mutex_init(&l->lock, NULL);
    l->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (l->fd >= 0 && !start_thread(l)) {
        *ret = l;
        return 0;
    }
    l->threads = 0;
    dns_lookup_end(&l);
    return MUSTER_ENOMEM;
}

void dns_lookup_add_thread(struct dns_lookup *l)
{
    (void)pthread_mutex_lock(&l->lock);
    if (!l->answered && l->threads < THREADS_MAX && !start_thread(l))
        l->threads++;
    (void)pthread_mutex_unlock(&l->lock);
}

int dns_lookup_fd(const struct dns_lookup *l)
{
    return l->fd;
}

bool dns_lookup_poll_answer(struct dns_lookup *l, struct addresses *ret, int *ret_error)
{
    (void)pthread_mutex_lock(&l->lock);
    bool answered = l->answered;
    if (answered) {
        *ret = l->found;
        *ret_error = l->error;
    }
    (void)pthread_mutex_unlock(&l->lock);
    return answered;
}

void dns_lookup_end(struct dns_lookup **lookup)
{
    struct dns_lookup *l = *lookup;
    if (!l)
        return;
    *lookup = NULL;
    (void)pthread_mutex_lock(&l->lock);
    l->wanted = false;
    unlock_and_free_if_unused(l);
}
