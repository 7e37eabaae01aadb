/* delete.c: handles DELETE. Finished jobs are only in the store, so the core has no part in it. */
#include "broker/run/in/translate_parts.h"
#include "broker/run/out/apply.h"
#include "broker/run/out/pairs.h"
#include "broker/run/pg/sql_views.h"

static void reply_with_deleted_jobs(struct broker *b, const struct action *a)
{
    const struct op *op = a->answer.read;
    struct msg msg = {.type = MSG_REPLY};
    sql_views_mark_changed(b->sql_views, op->jobs.column, b->wall_ms);
    buf_reset(&b->body);
    wire_array(&b->body, op->jobs.count);
    for (const struct job_view *v = op->jobs.views; v < op->jobs.views + op->jobs.count; v++) {
        struct map_writer map = wire_map_begin(&b->body);
        put_id(put_key(&map, "id"), v->id);
        put_bool(&map, "deleted", !v->error);
        if (v->error) {
            struct map_writer error = wire_map_begin(put_key(&map, "error"));
            put_cstr(&error, "code", err_code(v->error));
            wire_map_end(&error);
        }
        wire_map_end(&map);
    }
    apply_body(b, a->route, a->request, &msg);
}

/* Asks the store to delete the finished jobs with these IDs. */
int translate_delete(struct translation *r)
{
    const struct msg_delete *m = &r->msg->delete;
    if (!m->ids.len)
        return record_refusal(r, MUSTER_EINVAL, "DELETE requires ids");
    about_ids(r, "delete finished", m->ids);
    if (m->queues.count)
        narrow_access(r, &m->queues);
    set_answer_fn_and_op(r, reply_with_deleted_jobs, OP_DELETE, LOOK_MAX)->jobs.column = m->ids;
    return 0;
}
