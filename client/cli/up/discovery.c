/* discovery.c: the frontend goes into the name of an abstract socket, which stays open. Unlike a
 * file, that needs no writable directory, and ends with the process. `muster dev` also leaves it in
 * a file, so that its project's commands do not reach another project once it has stopped. */
#include "client/cli/up/discovery.h"

#include <errno.h>
#include <limits.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "client/cli/up/addresses.h"
#include "client/cli/up/data_dir.h"
#include "client/cli/up/dev_log.h"
#include "proto/base/os/file.h"

#define LABEL_BYTES   64
#define LAST_FRONTEND DEV_DATA "/frontend"

/* How the name begins. The first process of a container stands for all of it, by its root. */
#define UP_IN_DIRECTORY "@muster-up-0-"
#define UP_IN_CONTAINER "@muster-up-1-"
#define DEV_OF_ANY_USER "@muster-dev-"

struct found {
    unsigned count;
    char frontend[UP_ADDRESS_BYTES]; /* of the last one */
};

/* Commands use this broker without being told to, so it has to be the user's own. */
static const char *dev_prefix(void)
{
    static char prefix[LABEL_BYTES / 2];
    (void)snprintf(prefix, sizeof prefix, DEV_OF_ANY_USER "%u-", geteuid());
    return prefix;
}

static void format_label(const char *prefix, const char *directory, char ret[LABEL_BYTES])
{
    struct stat info = {0};
    (void)stat(directory, &info);
    (void)snprintf(ret, LABEL_BYTES, "%s%jx-%jx=", prefix, (uintmax_t)info.st_dev,
                   (uintmax_t)info.st_ino);
}

static bool is_own_file(const char *path)
{
    struct stat info;
    return stat(path, &info) == 0 && info.st_uid == geteuid();
}

/* With --data, DEV_DATA may be missing. It is not created in another user's project, such as one
 * that is mounted into a container, because that user could then not use it. */
static void save_last_frontend(const struct up *up, const char *frontend)
{
    if (is_own_file("."))
        (void)!file_make_data_directory(DEV_DATA);
    if (is_own_file(DEV_DATA) && !file_replace_with_line(LAST_FRONTEND, frontend))
        dev_log(up, "warn", "cannot write " LAST_FRONTEND ": %s", strerror(errno));
}

/* Replaces the socket in *fd. */
static void bind_name(int *fd, const char *prefix, const char *directory, const char *frontend)
{
    char label[LABEL_BYTES];
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    format_label(prefix, directory, label);
    size_t len = (size_t)snprintf(name.sun_path, sizeof name.sun_path, "%s%s", label, frontend);
    name.sun_path[0] = '\0';
    if (*fd >= 0)
        (void)close(*fd);
    *fd = len < sizeof name.sun_path ? socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0) : -1;
    if (*fd >= 0)
        (void)!bind(*fd, (struct sockaddr *)&name, (socklen_t)(sizeof name.sun_family + len));
}

bool discovery_serves_project(const struct up *up)
{
    return up->dev || address_falls_back_to_ipc(up, SOCKET_FRONTEND);
}

void discovery_publish(const struct up *up, const char *frontend)
{
    static int as_up = -1, as_dev = -1;
    if (!up->dev && getpid() == 1)
        bind_name(&as_up, UP_IN_CONTAINER, "/", frontend);
    else if (!up->dev)
        bind_name(&as_up, UP_IN_DIRECTORY, ".", frontend);
    if (*frontend && discovery_serves_project(up))
        bind_name(&as_dev, dev_prefix(), ".", frontend);
    if (*frontend && up->dev)
        save_last_frontend(up, frontend);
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

/* Whether a `muster dev` or `muster up` whose name begins with the label has the default port. */
static bool serves_default_port(const char *names, const char *label)
{
    char frontend[UP_ADDRESS_BYTES];
    for (const char *at = names; (at = strstr(at, label)); at++)
        if (sscanf(at + strcspn(at, "=\n"), "=%200[^\n]", frontend) == 1 &&
            address_has_default_broker_port(frontend))
            return true;
    return false;
}

static bool any_project_serves_default_port(const char *names)
{
    return serves_default_port(names, DEV_OF_ANY_USER) ||
           serves_default_port(names, UP_IN_DIRECTORY);
}

/* Returns false if `muster dev` was never run there. One that could not start, as when another
 * project had its ports, has left no address. */
static bool read_last_frontend(const char *directory, char ret[UP_ADDRESS_BYTES])
{
    char path[PATH_MAX + sizeof "/" LAST_FRONTEND];
    (void)snprintf(path, sizeof path, "%s/" DEV_DATA, directory);
    if (!is_own_file(path))
        return false;
    (void)snprintf(path, sizeof path, "%s/" LAST_FRONTEND, directory);
    if (!file_read_line(path, ret, UP_ADDRESS_BYTES))
        (void)snprintf(ret, UP_ADDRESS_BYTES, MUSTER_DEFAULT_BROKER);
    return true;
}

/* A plain musterd names no project, so it counts as that of every project with its address. */
static bool may_use_default_broker(const char *names, const char *project, const char *last)
{
    char own_up[LABEL_BYTES];
    format_label(UP_IN_DIRECTORY, project, own_up);
    if (serves_default_port(names, own_up))
        return true;
    return address_has_default_broker_port(last) && !any_project_serves_default_port(names);
}

/* Looks for the nearest project. Returns its directory if its `muster dev` has stopped and the
 * default broker is not its own, otherwise NULL. A nearer `muster up` ends the search: its
 * directory is not part of the project above. */
static const char *find_nearest_dev(const char *names, struct found *found)
{
    static char path[PATH_MAX];
    char last[UP_ADDRESS_BYTES];
    struct found up = {0};
    if (!getcwd(path, sizeof path))
        return NULL;
    for (char *slash; (slash = strrchr(path, '/')); *slash = '\0') {
        if (find(names, dev_prefix(), path, found))
            return NULL;
        if (read_last_frontend(path, last))
            return may_use_default_broker(names, path, last) ? NULL : path;
        if (find(names, UP_IN_DIRECTORY, path, &up))
            return NULL;
    }
    return NULL;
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
    cli->project_to_stay_in = find_nearest_dev(names, &dev);
    if (!dev.count && up_is_here && up.count == 1 &&
        !address_has_default_broker_port(up.frontend) && any_project_serves_default_port(names))
        cli->project_to_stay_in = ".";
    buf_fini(&text);
    if (dev.count > 1)
        cli_remark(cli, "warning: more than one `muster dev` is running here, so the default "
                        "broker is used; choose another with --broker");
    if (dev.count == 1)
        cli->broker = dev.frontend;
    else if ((up_is_here || up_is_init) && up.count <= 1)
        cli->broker_of_up = up.frontend;
    if (use_up && cli->broker_of_up && up.count && !address_of_default_broker_is_in_use()) {
        cli->broker = up.frontend;
        cli->project_to_stay_in = NULL;
    }
}
