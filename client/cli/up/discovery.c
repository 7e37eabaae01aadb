/* discovery.c: the frontend goes into the name of an abstract socket, which stays open. Unlike a
 * file, that needs no writable directory, and ends with the process. */
#include "client/cli/up/discovery.h"

#include <limits.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "client/cli/up/addresses.h"

#define LABEL_BYTES 64

/* How the name begins. The first process of a container stands for all of it, by its root. */
#define UP_IN_DIRECTORY "@muster-up-0-"
#define UP_IN_CONTAINER "@muster-up-1-"

struct found {
    unsigned count;
    char frontend[UP_ADDRESS_BYTES]; /* of the last one */
};

/* Commands use this broker without being told to, so it has to be the user's own. */
static const char *dev_prefix(void)
{
    static char prefix[LABEL_BYTES / 2];
    (void)snprintf(prefix, sizeof prefix, "@muster-dev-%u-", geteuid());
    return prefix;
}

static void format_label(const char *prefix, const char *directory, char ret[LABEL_BYTES])
{
    struct stat info = {0};
    (void)stat(directory, &info);
    (void)snprintf(ret, LABEL_BYTES, "%s%jx-%jx=", prefix, (uintmax_t)info.st_dev,
                   (uintmax_t)info.st_ino);
}

void discovery_publish(const struct up *up, const char *frontend)
{
    static int fd = -1;
    char label[LABEL_BYTES];
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    if (!up->dev && getpid() == 1)
        format_label(UP_IN_CONTAINER, "/", label);
    else
        format_label(up->dev ? dev_prefix() : UP_IN_DIRECTORY, ".", label);
    size_t len = (size_t)snprintf(name.sun_path, sizeof name.sun_path, "%s%s", label, frontend);
    name.sun_path[0] = '\0';
    if (fd >= 0)
        (void)close(fd);
    fd = len < sizeof name.sun_path ? socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0) : -1;
    if (fd >= 0)
        (void)!bind(fd, (struct sockaddr *)&name, (socklen_t)(sizeof name.sun_family + len));
}

/* Collects the lines of muster's sockets, with a final NUL. */
static void read_socket_names(struct buf *names)
{
    char line[UP_ADDRESS_BYTES];
    FILE *sockets = fopen("/proc/net/unix", "re");
    while (sockets && fgets(line, sizeof line, sockets))
        if (strstr(line, "@muster-"))
            (void)buf_append(names, line, strlen(line));
    if (sockets)
        (void)fclose(sockets);
    (void)buf_append(names, "", 1);
}

/* Adds the frontends that were published for the directory. Returns whether there is any name,
 * even a standby's. */
static bool find(const char *names, const char *prefix, const char *directory, struct found *found)
{
    char label[LABEL_BYTES];
    format_label(prefix, directory, label);
    const char *first = strstr(names, label);
    for (const char *at = first; at; at = strstr(at + 1, label))
        found->count += sscanf(at + strlen(label), "%200[^\n]", found->frontend) == 1;
    return first != NULL;
}

/* A nearer `muster up` ends the search: its directory is not part of the project above. */
static void find_nearest_dev(const char *names, struct found *found)
{
    char path[PATH_MAX];
    struct found up = {0};
    if (!getcwd(path, sizeof path))
        return;
    for (char *slash; (slash = strrchr(path, '/')); *slash = '\0')
        if (find(names, dev_prefix(), path, found) || find(names, UP_IN_DIRECTORY, path, &up))
            return;
}

void discovery_find_broker(struct cli *cli, bool use_up)
{
    static struct found up, dev; /* `cli` borrows their frontends */
    struct buf text;
    buf_init(&text, SIZE_MAX / 2);
    read_socket_names(&text);
    const char *names = text.error ? "" : (const char *)text.data;
    bool up_is_here = find(names, UP_IN_DIRECTORY, ".", &up);
    bool up_is_init = find(names, UP_IN_CONTAINER, "/", &up);
    find_nearest_dev(names, &dev);
    buf_fini(&text);
    if (dev.count > 1)
        cli_remark(cli, "warning: more than one `muster dev` is running here, so the default "
                        "broker is used; choose another with --broker");
    if (dev.count == 1)
        cli->broker = dev.frontend;
    else if ((up_is_here || up_is_init) && up.count <= 1)
        cli->broker_of_up = up.frontend;
    if (use_up && cli->broker_of_up && up.count && !address_of_default_broker_is_in_use())
        cli->broker = up.frontend;
}
