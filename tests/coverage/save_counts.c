/* save_counts.c: lets tests kill a broker without losing gcov's counts. Until they are saved, the
 * folder $MUSTER_UNSAVED has a named pipe whose name is the process ID. A byte in it makes the
 * broker save them and kill itself. Pipes that are left tell coverage.py what was lost. */
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <pthread.h>

void __gcov_dump(void);

static char path[PATH_MAX];
static int pipe_fd;

__attribute__((destructor)) static void remove_pipe(void)
{
    (void)unlink(path);
}

static void *await_pipe_save_and_die(void *unused)
{
    char byte;
    if (read(pipe_fd, &byte, 1) == 1) {
        __gcov_dump();
        remove_pipe();
        (void)raise(SIGKILL);
    }
    return unused;
}

__attribute__((constructor)) static void start_saver_thread(void)
{
    const char *folder = getenv("MUSTER_UNSAVED");
    sigset_t all, before;
    pthread_t thread;
    if (!folder)
        return;
    snprintf(path, sizeof path, "%s/%d", folder, (int)getpid());
    (void)mkfifo(path, 0600);
    pipe_fd = open(path, O_RDWR | O_CLOEXEC);
    sigfillset(&all); /* signals are for the broker's own threads */
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    if (pthread_create(&thread, NULL, await_pipe_save_and_die, NULL) != 0)
        abort();
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
}
