#include "broker/cluster/controllers/escrow.h"

#include "base/check.h"
#include "base/cleanup.h"
#include "base/trace.h"
#include "broker/cluster/controllers/internal.h"
#include "proto/schema/command_version.h"

enum {
    POLL_TIMEOUT_MS = 30000,
    REJECTED_MS = 1000,
    FAILED_MS = 10000,
    SLACK_BYTES = 1024 * 1024, /* of replaced rows, besides the size of a new copy */
};

static struct net_loop *loop_of(const struct escrow *e)
{
    return e->controllers->options.loop;
}

/* ---- writing ---- */

static void write_next(struct escrow *e);

static void drop_first(struct escrow *e)
{
    weir__escrow_reply__free_unpacked(e->unwritten[0], NULL);
    memmove(e->unwritten, e->unwritten + 1, --e->unwritten_count * sizeof(Weir__EscrowReply *));
}

static void write_page(uv_work_t *work)
{
    struct escrow_write *write = CONTAINER_OF(work, struct escrow_write, work);
    write->error = escrow_file_write(&write->file, write->page);
}

static void on_written(uv_work_t *work, int code)
{
    (void)code; /* it is never cancelled */
    struct escrow *e = CONTAINER_OF(work, struct escrow, write.work);
    if (e->write.error != 0 && !e->has_failed) {
        trace(TRACE_WARNING, "escrow", "%s/escrow cannot be written: %s", e->file.directory,
              uv_strerror(-e->write.error));
    }
    e->file = e->write.file;
    e->has_failed = e->write.error != 0;
    if (e->has_failed) {
        e->not_before_ms = net_now_ms(loop_of(e)) + FAILED_MS;
    }
    drop_first(e);
    write_next(e);
    net_loop_release(loop_of(e));
}

static void write_next(struct escrow *e)
{
    while (e->unwritten_count > 0 && e->has_failed && e->unwritten[0]->page->number != 0) {
        drop_first(e);
    }
    if (e->unwritten_count > 0) {
        e->write = (struct escrow_write){.file = e->file, .page = e->unwritten[0]->page};
        int code = uv_queue_work(net_loop_uv(loop_of(e)), &e->write.work, write_page, on_written);
        CHECK(code == 0);
        net_loop_hold(loop_of(e));
    }
}

/* ---- polling ---- */

static bool is_wasteful(const struct escrow_file *file)
{
    return file->first_bytes != 0 && file->bytes > 2 * file->first_bytes + SLACK_BYTES;
}

static void store(struct escrow *e, Weir__EscrowReply *reply)
{
    e->position = *reply->position;
    e->position.base.n_unknown_fields = 0;
    e->unwritten[e->unwritten_count++] = reply;
    if (e->unwritten_count == 1) {
        e->position.feed = reply->page->number != 0 && is_wasteful(&e->file) ? 0 : e->position.feed;
        write_next(e);
    }
}

static void on_poll_reply(struct session_request *request, const struct session_reply *reply)
{
    struct escrow *e = CONTAINER_OF(request, struct escrow, poll);
    Weir__EscrowReply *message =
        reply->status == STATUS_OK
            ? weir__escrow_reply__unpack(NULL, reply->body.size, reply->body.data)
            : NULL;
    bool has_page = message != NULL && message->page != NULL && message->position != NULL;
    e->polled = NULL;
    e->wanted = message != NULL ? message->wanted : WEIR__ESCROW_REPLY__WANTED__NONE;
    if (has_page) {
        store(e, message);
    } else {
        weir__escrow_reply__free_unpacked(message, NULL);
    }
    if (reply->status == STATUS_STALE) {
        e->not_before_ms = net_now_ms(loop_of(e)) + REJECTED_MS;
    } else if (has_page || e->wanted != WEIR__ESCROW_REPLY__WANTED__NONE) {
        escrow_poll(e);
    }
}

/* It blocks the loop, but only after a restore. */
static Weir__EscrowPage *read_wanted(struct escrow *e, struct arena *arena)
{
    e->read_offset = e->wanted == WEIR__ESCROW_REPLY__WANTED__FIRST ? 0 : e->read_offset;
    Weir__EscrowPage *page = escrow_file_read(&e->file, &e->read_offset, arena);
    if (page == NULL) {
        trace(TRACE_ERROR, "escrow", "%s/escrow is damaged", e->file.directory);
        e->file.head.version = 0;
    }
    return page;
}

void escrow_poll(struct escrow *e)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct controllers *c = e->controllers;
    const Weir__ClusterSettings *settings = route_settings(c->options.view.route);
    struct session *session = c->closing ? NULL : controllers_session(c);
    if (session != NULL && e->polled != NULL && e->polled != session) {
        e->polled = session; /* cancelled once */
        session_cancel(&e->poll);
        return;
    }
    /* A restore is offered all that has arrived. */
    bool is_due = settings->escrow_above != 0 ? e->unwritten_count == 0
                                              : settings->command_version >= COMMAND_VERSION_5 &&
                                                    e->unwritten_count < ESCROW_UNWRITTEN_MAX &&
                                                    net_now_ms(loop_of(e)) >= e->not_before_ms;
    if (session == NULL || e->polled != NULL || !is_due) {
        return;
    }
    Weir__EscrowPoll poll = WEIR__ESCROW_POLL__INIT;
    bool begins_anew = e->position.feed == 0 || (e->has_failed && e->unwritten_count == 0);
    poll.position = begins_anew ? NULL : &e->position;
    poll.page = e->wanted != WEIR__ESCROW_REPLY__WANTED__NONE ? read_wanted(e, &arena) : NULL;
    poll.stored = e->file.head.version != 0 ? &e->file.head : NULL;
    if (session_call(session, RPC_ESCROW, (struct session_payload){.body = &poll.base},
                     POLL_TIMEOUT_MS, &e->poll, on_poll_reply) == STATUS_OK) {
        e->polled = session;
    }
}

void escrow_open(struct escrow *e, struct controllers *controllers)
{
    *e = (struct escrow){.controllers = controllers};
    escrow_file_open(&e->file, controllers->options.disks->disk[0].path);
}
