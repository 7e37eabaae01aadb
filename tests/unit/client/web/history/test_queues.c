/* test_queues.c: the figures that the history of queues returns, from memory and from its file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <fcntl.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/web/history/queues_file.h"

#define BEGIN 1800000000 /* a Unix time that begins a step of each span */
#define HOUR  3600
#define DAY   (24 * HOUR)

static const struct queue_history_span *const fine = &queue_history_spans[0],
                                              *const coarse = &queue_history_spans[1];

struct fixture {
    struct queue_history history;
    char folder[64], file[96], aside[96];
};

static int setup(void **state)
{
    struct fixture *f = *state = calloc(1, sizeof *f);
    (void)snprintf(f->folder, sizeof f->folder, "/tmp/test_history.XXXXXX");
    assert_non_null(mkdtemp(f->folder));
    (void)snprintf(f->file, sizeof f->file, "%s/history", f->folder);
    (void)snprintf(f->aside, sizeof f->aside, "%s/history.old", f->folder);
    return queue_history_init(&f->history);
}

static int teardown(void **state)
{
    struct fixture *f = *state;
    (void)unlink(f->file);
    (void)unlink(f->aside);
    (void)rmdir(f->folder);
    queue_history_fini(&f->history);
    free(f);
    return 0;
}

static void add_queue_figures(struct queue_history *h, const char *queue, float ready,
                              float completed, float wait)
{
    struct queue_history_cell cell;
    for (int i = 0; i < QUEUE_HISTORY_FIGURES; i++)
        cell.figures[i] = 0;
    cell.figures[QUEUE_HISTORY_ready] = ready;
    cell.figures[QUEUE_HISTORY_completed] = completed;
    cell.figures[QUEUE_HISTORY_wait_p50] = cell.figures[QUEUE_HISTORY_wait_p95] = wait;
    queue_history_add(h, slice_str(queue), &cell);
}

static void record_sample(struct queue_history *h, uint64_t unix_s, const char *queue, float ready,
                          float completed, float wait)
{
    queue_history_begin_sample(h, unix_s);
    add_queue_figures(h, queue, ready, completed, wait);
    queue_history_update_coarse_row(h);
}

static uint32_t column_index_of_queue(const struct queue_history *h, const char *queue)
{
    const struct queue_history_column *column = strmap_get(&h->names, slice_str(queue));
    return column ? (uint32_t)(column - h->columns) : QUEUE_HISTORY_OTHERS;
}

/* Returns the queue's figure at the point that covers this time. */
static float queue_figure_at_time(const struct queue_history *h,
                                  const struct queue_history_view *view, const char *queue,
                                  uint64_t unix_s, enum queue_history_figure figure)
{
    uint64_t point = (unix_s - view->begin_s) / view->span->step_s / view->merged;
    assert_true(unix_s >= view->begin_s && point < view->points);
    return queue_history_value_at(h, view, (uint32_t)point, column_index_of_queue(h, queue),
                                  figure);
}

/* ---- in memory ---- */

static void test_samples_are_aggregated_for_each_span(void **state)
{
    struct queue_history *h = &((struct fixture *)*state)->history;
    uint64_t end = BEGIN + 4 * HOUR;
    for (uint64_t t = BEGIN; t <= end; t += 10) {
        uint64_t minutes = (t - BEGIN) / 60;
        record_sample(h, t, "mail", (float)minutes, 2, (float)(t % 600));
    }
    struct queue_history_view hour = queue_history_lay_out_points(h, fine, end, UINT32_MAX);
    assert_int_equal(hour.points, 360);
    assert_int_equal(hour.begin_s, end - HOUR + 10);
    assert_float_equal(queue_figure_at_time(h, &hour, "mail", end, QUEUE_HISTORY_ready), 240, 0);
    assert_float_equal(queue_figure_at_time(h, &hour, "mail", hour.begin_s, QUEUE_HISTORY_ready),
                       180, 0);

    struct queue_history_view days = queue_history_lay_out_points(h, coarse, end, UINT32_MAX);
    assert_int_equal(days.points, 432);
    /* ten minutes: the most that was ready, the mean rate, the median, the longest */
    assert_float_equal(queue_figure_at_time(h, &days, "mail", BEGIN + HOUR, QUEUE_HISTORY_ready),
                       69, 0);
    assert_float_equal(
        queue_figure_at_time(h, &days, "mail", BEGIN + HOUR, QUEUE_HISTORY_completed), 2, 0.001);
    assert_float_equal(queue_figure_at_time(h, &days, "mail", BEGIN + HOUR, QUEUE_HISTORY_wait_p50),
                       300, 0);
    assert_float_equal(queue_figure_at_time(h, &days, "mail", BEGIN + HOUR, QUEUE_HISTORY_wait_p95),
                       590, 0);
    assert_true(isnan(queue_figure_at_time(h, &days, "mail", BEGIN - HOUR, QUEUE_HISTORY_ready)));

    /* fewer points: each begins at a round time, so they stay while time goes on */
    for (uint64_t t = end; t < end + 50; t += 10) {
        struct queue_history_view few = queue_history_lay_out_points(h, fine, t, 60);
        assert_int_equal(few.points, 60);
        assert_int_equal(few.begin_s % 60, 0);
        assert_float_equal(queue_figure_at_time(h, &few, "mail", end - 60, QUEUE_HISTORY_ready),
                           239, 0);
    }
}

/* If no samples were taken, or the clock was set, the history has gaps and invents no values. */
static void test_missing_samples_leave_gaps(void **state)
{
    struct queue_history *h = &((struct fixture *)*state)->history;
    record_sample(h, BEGIN, "mail", 1, 0, 0);
    record_sample(h, BEGIN + 30, "mail", 4, 0, 0);
    struct queue_history_view view = queue_history_lay_out_points(h, fine, BEGIN + 30, UINT32_MAX);
    assert_float_equal(queue_figure_at_time(h, &view, "mail", BEGIN, QUEUE_HISTORY_ready), 1, 0);
    assert_true(isnan(queue_figure_at_time(h, &view, "mail", BEGIN + 10, QUEUE_HISTORY_ready)));
    assert_float_equal(queue_figure_at_time(h, &view, "mail", BEGIN + 30, QUEUE_HISTORY_ready), 4,
                       0);
    /* the step that runs has no sample yet, and is no point */
    view = queue_history_lay_out_points(h, fine, BEGIN + 41, UINT32_MAX);
    assert_int_equal(view.begin_s + HOUR, BEGIN + 40);

    record_sample(h, BEGIN + 30 * DAY, "mail", 7, 0, 0);
    record_sample(h, BEGIN + 60, "mail", 5, 0, 0);
    view = queue_history_lay_out_points(h, fine, BEGIN + 60, UINT32_MAX);
    assert_float_equal(queue_figure_at_time(h, &view, "mail", BEGIN + 60, QUEUE_HISTORY_ready), 5,
                       0);
    assert_true(isnan(queue_figure_at_time(h, &view, "mail", BEGIN + 50, QUEUE_HISTORY_ready)));
}

/* The figures of two brokers for the same queue are combined. */
static void test_the_figures_of_two_brokers_are_combined(void **state)
{
    struct queue_history *h = &((struct fixture *)*state)->history;
    queue_history_begin_sample(h, BEGIN);
    add_queue_figures(h, "mail", 10, 3, 100);
    add_queue_figures(h, "mail", 5, 1, 500);
    queue_history_update_coarse_row(h);
    struct queue_history_view view = queue_history_lay_out_points(h, fine, BEGIN, UINT32_MAX);
    assert_float_equal(queue_figure_at_time(h, &view, "mail", BEGIN, QUEUE_HISTORY_ready), 15, 0);
    assert_float_equal(queue_figure_at_time(h, &view, "mail", BEGIN, QUEUE_HISTORY_completed), 4,
                       0);
    assert_float_equal(queue_figure_at_time(h, &view, "mail", BEGIN, QUEUE_HISTORY_wait_p50), 200,
                       0);
    assert_float_equal(queue_figure_at_time(h, &view, "mail", BEGIN, QUEUE_HISTORY_wait_p95), 500,
                       0);
}

/* Queues beyond the limit are summed in one column, until a queue that was unused for three days
 * makes room. */
static void test_queues_beyond_the_limit_share_one_column(void **state)
{
    struct queue_history *h = &((struct fixture *)*state)->history;
    char name[16];
    for (uint64_t t = BEGIN; t <= BEGIN + 3 * DAY + HOUR; t += HOUR) {
        queue_history_begin_sample(h, t);
        for (int i = 0; i < QUEUE_HISTORY_QUEUES + 100; i++) {
            bool old = i == 7 && t > BEGIN;
            (void)snprintf(name, sizeof name, "q%d", i);
            add_queue_figures(h, name, old ? 0 : 2, 0, 0);
        }
        add_queue_figures(h, "idle", 0, 0, 0); /* needs no room */
        queue_history_update_coarse_row(h);
        struct queue_history_view view = queue_history_lay_out_points(h, fine, t, UINT32_MAX);
        bool room = t > BEGIN + 3 * DAY;
        assert_float_equal(queue_history_value_at(h, &view, view.points - 1, QUEUE_HISTORY_OTHERS,
                                                  QUEUE_HISTORY_ready),
                           room ? 198 : 200, 0);
        assert_int_equal(column_index_of_queue(h, "idle"), QUEUE_HISTORY_OTHERS);
        assert_int_equal(column_index_of_queue(h, "q7") == QUEUE_HISTORY_OTHERS, room);
        assert_int_equal(column_index_of_queue(h, "q500") != QUEUE_HISTORY_OTHERS, room);
    }
    /* The new queue has not inherited the figures of its column's last queue. */
    struct queue_history_view days =
        queue_history_lay_out_points(h, coarse, BEGIN + 3 * DAY + HOUR, UINT32_MAX);
    assert_true(
        isnan(queue_figure_at_time(h, &days, "q500", BEGIN + 2 * DAY, QUEUE_HISTORY_ready)));
    assert_float_equal(queue_figure_at_time(h, &days, "q8", BEGIN + 2 * DAY, QUEUE_HISTORY_ready),
                       2, 0);
}

/* ---- in the file ---- */

/* Loads the history from its file, as a new process would. */
static void reload_history(struct fixture *f, struct queue_history_file *file)
{
    queue_history_fini(&f->history);
    assert_int_equal(queue_history_init(&f->history), 0);
    queue_history_file_init(file, f->folder, "history");
    assert_true(queue_history_file_load(file, &f->history));
    assert_int_equal(queue_history_rebuild_index(&f->history), 0);
}

static void write_sample_history(struct fixture *f, struct queue_history_file *file)
{
    reload_history(f, file);
    for (uint64_t t = BEGIN; t < BEGIN + 600; t += 10) {
        record_sample(&f->history, t, t < BEGIN + 300 ? "mail" : "web", 3, 1, 20);
        queue_history_file_write_changes(file, &f->history);
    }
    queue_history_file_fini(file);
}

static size_t count_points_with_three_ready(struct queue_history *h, const char *queue)
{
    struct queue_history_view view = queue_history_lay_out_points(h, fine, BEGIN + 600, UINT32_MAX);
    size_t count = 0;
    for (uint32_t i = 0; i < view.points; i++)
        count += column_index_of_queue(h, queue) &&
                 queue_history_value_at(h, &view, i, column_index_of_queue(h, queue),
                                        QUEUE_HISTORY_ready) == 3;
    return count;
}

static void test_the_file_restores_the_history_and_is_locked(void **state)
{
    struct fixture *f = *state;
    struct queue_history_file file, other;
    write_sample_history(f, &file);
    reload_history(f, &file);
    assert_int_equal(count_points_with_three_ready(&f->history, "mail"), 30);
    assert_int_equal(count_points_with_three_ready(&f->history, "web"), 30);
    struct queue_history_view days =
        queue_history_lay_out_points(&f->history, coarse, BEGIN + 600, UINT32_MAX);
    assert_float_equal(
        queue_figure_at_time(&f->history, &days, "mail", BEGIN, QUEUE_HISTORY_completed), 1, 0);

    /* A second process cannot open the file until the first has closed it. */
    struct queue_history second;
    assert_int_equal(queue_history_init(&second), 0);
    queue_history_file_init(&other, f->folder, "history");
    assert_false(queue_history_file_load(&other, &second));
    queue_history_file_fini(&file);
    assert_true(queue_history_file_load(&other, &second));
    assert_int_equal(queue_history_rebuild_index(&second), 0);
    assert_int_equal(count_points_with_three_ready(&second, "mail"), 30);
    queue_history_file_fini(&other);
    queue_history_fini(&second);
}

static void overwrite_file_at_offset(const struct fixture *f, const char *text, off_t at)
{
    int fd = open(f->file, O_RDWR | O_CREAT, 0600);
    assert_true(fd >= 0);
    assert_int_equal(pwrite(fd, text, strlen(text), at), strlen(text));
    assert_int_equal(close(fd), 0);
}

/* A file that is not a history is moved aside, and a new history begins. */
static void test_a_foreign_file_is_moved_aside(void **state)
{
    struct fixture *f = *state;
    struct queue_history_file file;
    overwrite_file_at_offset(f, "#!/bin/sh\necho somebody's script", 0);
    write_sample_history(f, &file);
    assert_int_equal(access(f->aside, F_OK), 0);
    reload_history(f, &file);
    assert_int_equal(count_points_with_three_ready(&f->history, "mail"), 30);
    queue_history_file_fini(&file);
    overwrite_file_at_offset(f, "9", 16); /* the version */
    reload_history(f, &file);
    assert_int_equal(count_points_with_three_ready(&f->history, "mail"), 0);
    queue_history_file_fini(&file);
}

/* Returns the offset in the file of this step's row. */
static off_t find_row_offset(const struct fixture *f, uint64_t step)
{
    uint64_t found = 0;
    int fd = open(f->file, O_RDONLY);
    off_t place = 0;
    assert_true(fd >= 0);
    while (found != step && pread(fd, &found, sizeof found, place) == sizeof found)
        place += 4;
    assert_int_equal(found, step);
    assert_int_equal(close(fd), 0);
    return place - 4;
}

/* Damaged bytes lose only the row that they are in. */
static void test_damage_loses_only_its_row(void **state)
{
    struct fixture *f = *state;
    struct queue_history_file file;
    write_sample_history(f, &file);
    overwrite_file_at_offset(f, "damaged", find_row_offset(f, (BEGIN + 20) / 10) + 20);
    reload_history(f, &file);
    assert_int_equal(count_points_with_three_ready(&f->history, "mail"), 29);
    assert_int_equal(count_points_with_three_ready(&f->history, "web"), 30);
    queue_history_file_fini(&file);
}

/* A file that is cut anywhere, with garbage at its end, is read without a crash. */
static void test_a_truncated_file_is_read_without_a_crash(void **state)
{
    struct fixture *f = *state;
    struct queue_history_file file;
    write_sample_history(f, &file);
    for (off_t size = 1 << 20; size > 0; size = size * 2 / 3) {
        overwrite_file_at_offset(f, "\xff\xff\xff\xff\xff", size);
        assert_int_equal(truncate(f->file, size + 3), 0);
        reload_history(f, &file);
        assert_true(count_points_with_three_ready(&f->history, "mail") <= 30);
        queue_history_file_fini(&file);
    }
}

static void test_an_unusable_path_does_not_stop_the_history(void **state)
{
    struct fixture *f = *state;
    struct queue_history_file file;
    queue_history_file_init(&file, "/dev/null/history", "history");
    assert_true(queue_history_file_load(&file, &f->history));
    record_sample(&f->history, BEGIN, "mail", 3, 1, 20);
    queue_history_file_write_changes(&file, &f->history);
    queue_history_file_fini(&file);
    assert_int_equal(mkdir(f->file, 0700), 0);
    queue_history_file_init(&file, f->folder, "history");
    assert_true(queue_history_file_load(&file, &f->history));
    queue_history_file_fini(&file);
    assert_int_equal(rmdir(f->file), 0);
}

static void test_an_idle_kind_gives_way_and_an_absent_one_has_no_jobs(void **state)
{
    struct queue_history *h = &((struct fixture *)*state)->history;
    char name[32];
    h->idle_s = 60;
    queue_history_begin_sample(h, BEGIN);
    for (int i = 0; i < QUEUE_HISTORY_QUEUES; i++) {
        (void)snprintf(name, sizeof name, "q rare%d", i);
        add_queue_figures(h, name, 1, 1, 20);
    }
    record_sample(h, BEGIN + 30, "q rare0", 1, 1, 20);
    record_sample(h, BEGIN + 40, "q busy", 1, 1, 20);
    assert_int_equal(column_index_of_queue(h, "q busy"), QUEUE_HISTORY_OTHERS);
    record_sample(h, BEGIN + 100, "q busy", 1, 1, 20);
    queue_history_fill_absent(h);
    assert_int_not_equal(column_index_of_queue(h, "q busy"), QUEUE_HISTORY_OTHERS);

    uint32_t kept = column_index_of_queue(h, "q rare0");
    const struct queue_history_row *row =
        &h->rows[queue_history_row_index(&queue_history_spans[0], BEGIN + 100)];
    assert_int_not_equal(kept, QUEUE_HISTORY_OTHERS);
    assert_true(row->cells[kept].figures[QUEUE_HISTORY_completed] == 0);
    assert_true(isnan(row->cells[kept].figures[QUEUE_HISTORY_run_p50]));
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_samples_are_aggregated_for_each_span),
        TEST(test_missing_samples_leave_gaps),
        TEST(test_the_figures_of_two_brokers_are_combined),
        TEST(test_queues_beyond_the_limit_share_one_column),
        TEST(test_the_file_restores_the_history_and_is_locked),
        TEST(test_an_idle_kind_gives_way_and_an_absent_one_has_no_jobs),
        TEST(test_a_foreign_file_is_moved_aside),
        TEST(test_damage_loses_only_its_row),
        TEST(test_a_truncated_file_is_read_without_a_crash),
        TEST(test_an_unusable_path_does_not_stop_the_history),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
