/* app_channel.c: opens, reads, writes and closes the channel to a process of --app, and the socket
 * to its reaper. */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "proto/base/text/clean.h"
#include "worker/app/app_state.h"
#include "worker/job_io/exit_status.h"
#include "worker/process/pipes.h"
#include "worker/process/tree.h"

#define READ_BYTES    262144u          /* about the size of a socket's buffer */
#define KEEP_BYTES    (4 * READ_BYTES) /* larger buffers are freed when they are empty */
#define BACKLOG       16
#define EXCERPT_BYTES 80u
#define EXIT_GRACE_US SECOND_US /* how long a process may outlive its channel */

/* ---- start ---- */

bool channel_add_to_epoll(struct app *a, int fd, uint32_t *events)
{
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = events};

    return epoll_ctl(a->pool.fd, EPOLL_CTL_ADD, fd, &event) == 0;
}

static void unwatch_and_close(const struct app_process *p, int *fd)
{
    if (*fd >= 0)
        (void)epoll_ctl(p->app->pool.fd, EPOLL_CTL_DEL, *fd, NULL);
    close_fd(fd);
}

static struct app_process *process_new(struct app *a)
{
    struct app_process *p = calloc(1, sizeof *p);

    if (!p)
        return NULL;
    p->app = a;
    p->channel = p->control = p->listener = -1;
    p->started_us = a->now_us;
    list_init(&p->runs);
    start_marks_init(&p->marks);
    idmap_init(&p->withdrawn);
    buf_init(&p->in, SIZE_MAX / 2);  /* channel_next_line() limits the size */
    buf_init(&p->out, SIZE_MAX / 2); /* UNWRITTEN_MAX limits the size */
    list_push_back(&a->processes, &p->link);
    return p;
}

void channel_free_process(struct app_process *p)
{
    int saved = errno;

    unwatch_and_close(p, &p->channel);
    unwatch_and_close(p, &p->control);
    unwatch_and_close(p, &p->listener);
    buf_fini(&p->in);
    buf_fini(&p->out);
    start_marks_fini(&p->marks);
    idmap_fini(&p->withdrawn);
    list_remove(&p->link);
    free(p);
    errno = saved;
}

static void set_socket_option(int fd, int level, int name, int value)
{
    (void)setsockopt(fd, level, name, &value, sizeof value);
}

/* The listener is an abstract socket, so that no file is ever left behind. Its name fills the whole
 * address, because some runtimes pad shorter names and others do not. */
static bool open_listener(struct app_process *p, char name[SOCKET_NAME_BYTES])
{
    static const char prefix[] = "muster-";
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    uint8_t random[(SOCKET_NAME_BYTES - sizeof prefix) / 2];

    if (getrandom(random, sizeof random, 0) != (ssize_t)sizeof random)
        return false;
    memcpy(name, prefix, sizeof prefix);
    hex_format(slice_of(random, sizeof random), name + sizeof prefix - 1);
    memcpy(address.sun_path + 1, name, sizeof address.sun_path - 1);
    p->listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    return p->listener >= 0 && !bind(p->listener, (struct sockaddr *)&address, sizeof address) &&
           !listen(p->listener, BACKLOG) &&
           channel_add_to_epoll(p->app, p->listener, &p->listener_events);
}

/* Fills in the descriptors that the command gets. */
static bool open_channel_and_stdin(struct app_process *p, int streams[LAUNCH_FDS])
{
    int pair[2];

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
        return false;
    p->channel = pair[0];
    streams[LAUNCH_CHANNEL] = pair[1];
    set_socket_option(p->channel, SOL_SOCKET, SO_PASSCRED, 1);
    streams[0] = open("/dev/null", O_RDONLY | O_CLOEXEC);
    return streams[0] >= 0 && channel_add_to_epoll(p->app, p->channel, &p->channel_events);
}

struct app_process *channel_spawn_process(struct app *a, bool extra)
{
    struct job_env env = {.channel = "3"};
    int streams[LAUNCH_FDS] = {-1, STDOUT_FILENO, STDERR_FILENO, -1}, err = MUSTER_EIO, saved;
    struct reaper_ends reaper = {-1, -1};
    struct app_process *p = process_new(a);

    if (!p)
        return NULL;
    p->extra = extra;
    if (extra)
        env.extra_process[0] = '1';
    if (open_listener(p, env.socket) && open_channel_and_stdin(p, streams))
        err = supervisor_spawn(a->options.host->supervisor, 0, &env, streams, &reaper);
    p->control = reaper.control;
    if (!err && !channel_add_to_epoll(a, p->control, &p->control_events))
        err = MUSTER_EIO;
    saved = err == MUSTER_ECLOSED ? ESRCH : errno;
    close_fd(&streams[0]);
    close_fd(&streams[LAUNCH_CHANNEL]);
    close_fd(&reaper.reports);
    errno = saved;
    if (err)
        channel_free_process(p);
    return err ? NULL : p;
}

struct app_process *channel_accept(struct app *a)
{
    struct app_process *p = process_new(a);

    if (!p)
        return NULL;
    p->channel = accept4(a->listener, NULL, NULL, SOCK_CLOEXEC);
    if (p->channel < 0 || !channel_add_to_epoll(a, p->channel, &p->channel_events)) {
        channel_free_process(p);
        return NULL;
    }
    set_socket_option(p->channel, IPPROTO_TCP, TCP_NODELAY, 1);
    set_socket_option(p->channel, SOL_SOCKET, SO_KEEPALIVE, 1);
    return p;
}

struct app_process *channel_adopt(struct app *a, int fd)
{
    struct app_process *p = process_new(a);
    struct ucred peer;
    socklen_t size = sizeof peer;

    if (!p)
        return NULL;
    if (!getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size))
        p->pid = peer.pid;
    p->channel = fd;
    p->due_us = NEVER;
    return channel_add_to_epoll(a, fd, &p->channel_events) ? p : NULL;
}

/* Every user of the machine can see the listener's name, so only processes that the worker has
 * started are accepted. */
void channel_accept_replacement_socket(struct app_process *p)
{
    int fd = accept4(p->listener, NULL, NULL, SOCK_CLOEXEC);
    struct ucred peer;
    socklen_t size = sizeof peer;

    if (fd < 0 || getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) ||
        !tree_contains(p->app->options.host->supervisor->pid, peer.pid) ||
        !channel_add_to_epoll(p->app, fd, &p->channel_events)) {
        close_fd(&fd);
        return;
    }
    unwatch_and_close(p, &p->listener);
    unwatch_and_close(p, &p->channel);
    p->channel = fd;
    p->pid = peer.pid;
    p->in.len = p->consumed = p->searched = 0;
}

void channel_mark_greeted_close_listener(struct app_process *p)
{
    p->greeted = true;
    unwatch_and_close(p, &p->listener);
}

/* ---- end ---- */

uint64_t app_stop_ms(const struct app *a)
{
    return a->hello.stop_ms && !a->options.stop_ms_given ? a->hello.stop_ms : a->options.stop_ms;
}

void channel_close_and_schedule_kill(struct app_process *p, enum app_cause cause, const char *why,
                                     uint64_t grace_us)
{
    if (p->stage >= APP_ENDING)
        return;
    channel_flush(p);
    unwatch_and_close(p, &p->channel);
    unwatch_and_close(p, &p->listener);
    if (p->stage != APP_INTERRUPTED) {
        p->cause = cause;
        p->due_us = p->app->now_us + grace_us;
        snprintf(p->why, sizeof p->why, "%s", why);
    }
    p->stage = p->control < 0 ? APP_ENDED : APP_ENDING;
    p->app->pending = true;
}

void channel_close_for_bad_line(struct app_process *p, const char *rule, struct slice line)
{
    char excerpt[EXCERPT_BYTES + 1], why[APP_WHY_BYTES];
    /* The line of an unknown peer is not logged, since it may contain a token. */
    bool is_unknown_peer = !p->greeted && !p->app->options.command;

    line.len = is_unknown_peer ? 0 : min_u64(line.len, 2 * EXCERPT_BYTES);
    clean_line(line, excerpt, sizeof excerpt);
    snprintf(why, sizeof why, "wrote an invalid line on the channel (%.250s)%s%s", rule,
             *excerpt ? ": " : "", excerpt);
    if (is_unknown_peer) {
        json_t *refusal = json_pack("{ss}", "refused", rule);
        if (refusal && !json_print(refusal, &p->out))
            (void)buf_append(&p->out, "\n", 1);
        json_decref(refusal);
    }
    channel_close_and_schedule_kill(p, CAUSE_BAD_LINE, why, EXIT_GRACE_US);
}

void channel_kill_process(struct app_process *p)
{
    int32_t sig = SIGKILL;

    p->due_us = NEVER;
    (void)!send(p->control, &sig, sizeof sig, MSG_NOSIGNAL | MSG_DONTWAIT);
}

void channel_kill_overdue_process(struct app_process *p)
{
    char timeout[DURATION_TEXT_BYTES];

    duration_format(app_stop_ms(p->app), timeout);
    if (p->cause == CAUSE_UNNEEDED && p->greeted)
        command_log(&p->app->command, true,
                    ": killing a process that has not exited %s after its channel was closed; "
                    "check its stop hooks, or raise stop-timeout",
                    timeout);
    channel_kill_process(p);
}

bool channel_read_tstp(const struct app_process *p)
{
    struct reaper_answer next = {0};

    (void)!recv(p->control, &next, sizeof next, MSG_DONTWAIT | MSG_PEEK);
    return next.error == REAPER_TSTP && recv(p->control, &next, sizeof next, MSG_DONTWAIT) > 0;
}

bool channel_read_exit_status(struct app_process *p)
{
    char words[EXIT_TEXT_BYTES];
    bool killed = p->stage == APP_ENDING && p->due_us == NEVER;
    ssize_t n = recv(p->control, &p->end, sizeof p->end, MSG_DONTWAIT);

    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return false;
    unwatch_and_close(p, &p->control);
    if (p->cause != CAUSE_ITSELF || killed)
        return true;
    p->has_status = n == (ssize_t)sizeof p->end && !p->end.error;
    if (p->has_status)
        snprintf(p->why, sizeof p->why, "ended (%s)", exit_status_describe(p->end.status, words));
    else if (n == (ssize_t)sizeof p->end)
        snprintf(p->why, sizeof p->why, "failed to spawn (%s)", strerror(p->end.error));
    else
        snprintf(p->why, sizeof p->why, "ended because the process supervising it was killed");
    return true;
}

/* ---- reading ---- */

/* Receives bytes before the hello, and records the sender's process ID. The command may be a shell
 * or a launcher, so the application is whichever process writes to the channel. */
static ssize_t receive_with_sender_pid(struct app_process *p, void *room)
{
    union {
        struct cmsghdr align;
        char bytes[CMSG_SPACE(sizeof(struct ucred))];
    } control;
    struct iovec part = {room, READ_BYTES};
    struct msghdr m = {.msg_iov = &part,
                       .msg_iovlen = 1,
                       .msg_control = control.bytes,
                       .msg_controllen = sizeof control.bytes};
    ssize_t n = recvmsg(p->channel, &m, MSG_DONTWAIT);
    const struct cmsghdr *c = n > 0 ? CMSG_FIRSTHDR(&m) : NULL;
    struct ucred who;

    if (c && c->cmsg_type == SCM_CREDENTIALS) {
        memcpy(&who, CMSG_DATA(c), sizeof who);
        p->pid = who.pid;
        set_socket_option(p->channel, SOL_SOCKET, SO_PASSCRED, 0);
    }
    return n;
}

static void drop_consumed_input(struct app_process *p)
{
    if (!p->consumed)
        return;
    p->in.len -= p->consumed;
    p->searched -= p->consumed;
    memmove(p->in.data, p->in.data + p->consumed, p->in.len);
    p->consumed = 0;
    if (!p->in.len)
        buf_clear(&p->in, KEEP_BYTES);
}

bool channel_read(struct app_process *p)
{
    uint8_t *room;
    ssize_t n;

    if (p->channel < 0)
        return false;
    drop_consumed_input(p);
    room = buf_reserve(&p->in, READ_BYTES);
    if (!room) {
        channel_close_for_bad_line(p, "out of memory", buf_slice(&p->in));
        return false;
    }
    n = p->listener < 0 ? recv(p->channel, room, READ_BYTES, MSG_DONTWAIT)
                        : receive_with_sender_pid(p, room);
    if (n > 0) {
        p->in.len += (size_t)n;
    } else if (n == 0 && p->listener >= 0) {
        /* A launcher has closed the channel, but the application may still connect to the
         * listener. */
        unwatch_and_close(p, &p->channel);
    } else if (n == 0 || (errno != EAGAIN && errno != EINTR)) {
        p->unread = p->unread || (n < 0 && errno == ECONNRESET);
        channel_close_and_schedule_kill(p, CAUSE_ITSELF, "closed its channel", EXIT_GRACE_US);
    }
    return n > 0;
}

bool channel_next_line(struct app_process *p, struct slice *ret)
{
    size_t most = p->greeted ? serve_line_max(p->app->value_max) : HELLO_LINE_MAX;
    const uint8_t *end = NULL;

    if (p->channel >= 0 && p->searched < p->in.len)
        end = memchr(p->in.data + p->searched, '\n', p->in.len - p->searched);
    if (!end) {
        p->searched = p->in.len;
        if (p->in.len - p->consumed > most)
            channel_close_for_bad_line(p, "the line is too long",
                                       slice_of(p->in.data + p->consumed, p->in.len - p->consumed));
        return false;
    }
    *ret = slice_of(p->in.data + p->consumed, (size_t)(end - p->in.data) - p->consumed);
    p->consumed = p->searched = (size_t)(end - p->in.data) + 1;
    return true;
}

/* ---- writing ---- */

static void toggle_epollout(struct app_process *p, bool blocked)
{
    struct epoll_event event = {.events = EPOLLIN | (blocked ? EPOLLOUT : 0),
                                .data.ptr = &p->channel_events};

    if (blocked != p->blocked)
        (void)epoll_ctl(p->app->pool.fd, EPOLL_CTL_MOD, p->channel, &event);
    p->blocked = blocked;
}

void channel_flush(struct app_process *p)
{
    size_t left = p->out.len - p->written;
    ssize_t n;

    if (p->channel < 0 || !left)
        return;
    n = read_watch_send(&p->read_watch, p->channel, p->out.data + p->written, left);
    if (n < 0 && errno != EAGAIN && errno != EINTR) {
        p->unread = true;
        n = (ssize_t)left;
        /* The last lines of the process can still be read, followed by the end of file. */
        shutdown(p->channel, SHUT_RD);
    }
    p->written += n > 0 ? (size_t)n : 0;
    left = p->out.len - p->written;
    if (left <= p->written) {
        memmove(p->out.data, p->out.data + p->written, left);
        p->out.len = left;
        p->written = 0;
    }
    if (!left)
        buf_clear(&p->out, KEEP_BYTES);
    toggle_epollout(p, left > 0);
}

/* ---- memory ---- */

uint64_t channel_resident_bytes(const struct app_process *p)
{
    char text[128];
    const char *resident;
    ssize_t n;
    int fd;

    snprintf(text, sizeof text, "/proc/%ld/statm", (long)p->pid);
    fd = open(text, O_RDONLY | O_CLOEXEC);
    n = fd < 0 ? 0 : read(fd, text, sizeof text - 1);
    close_fd(&fd);
    text[n > 0 ? n : 0] = '\0';
    resident = strchr(text, ' ');
    return resident ? strtoull(resident, NULL, 10) * (uint64_t)sysconf(_SC_PAGESIZE) : 0;
}
