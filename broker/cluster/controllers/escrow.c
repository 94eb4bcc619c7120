#include "broker/cluster/controllers/escrow.h"

#include "base/check.h"
#include "base/cleanup.h"
#include "base/trace.h"
#include "broker/cluster/controllers/internal.h"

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

/* ---- disks ---- */

static const struct disks *disks_of(const struct escrow *e)
{
    return e->controllers->options.disks;
}

/* The present one if no other is in service. */
static uint32_t next_disk(const struct escrow *e)
{
    uint32_t next = e->disk;
    do {
        next = (next + 1) % disks_of(e)->count;
    } while (next != e->disk && disks_is_out(disks_of(e), next));
    return next;
}

static void leave_disk(struct escrow *e, const char *why)
{
    (void)error_set(&e->failure, STATUS_IO, "%.140s/escrow: %s", e->file.target, why);
    if (++e->failures <= disks_of(e)->count) {
        trace(TRACE_WARNING, "escrow", "cannot write %s", e->failure.text);
    } else {
        e->not_before_ms = net_now_ms(loop_of(e)) + FAILED_MS;
    }
    e->has_failed = e->is_poll_outdated = true;
    e->disk = next_disk(e);
    e->file.target = disks_of(e)->disk[e->disk].path;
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
    for (size_t i = 0; i < DISKS_MAX && write->error == 0 && write->page->head != NULL; i++) {
        if (write->outdated[i] != NULL) {
            escrow_file_remove(write->outdated[i]); /* it may have keys that are destroyed later */
        }
    }
}

static void on_written(uv_work_t *work, int code)
{
    (void)code; /* it is never cancelled */
    struct escrow *e = CONTAINER_OF(work, struct escrow, write.work);
    e->file = e->write.file;
    e->has_failed = false;
    if (e->write.error != 0) {
        leave_disk(e, uv_strerror(-e->write.error));
    } else if (e->write.page->head != NULL && e->failures > 0) {
        e->failures = 0;
        e->is_poll_outdated = true;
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
        bool is_new = e->write.page->number == 0 || e->file.first_bytes == 0;
        for (uint32_t i = 0; is_new && i < disks_of(e)->count; i++) {
            if (i != e->disk && !disks_is_out(disks_of(e), i)) {
                e->write.outdated[i] = disks_of(e)->disk[i].path;
            }
        }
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
    if (e->unwritten_count == 0 && disks_is_out(disks_of(e), e->disk) && next_disk(e) != e->disk) {
        leave_disk(e, "the disk is out of service");
    }
    if (session != NULL && e->polled != NULL && !e->is_poll_cancelled &&
        (e->polled != session || e->is_poll_outdated)) {
        e->is_poll_cancelled = true;
        session_cancel(&e->poll);
        return;
    }
    /* A restore is offered all that has arrived. */
    bool is_due = settings->escrow_above != 0 ? e->unwritten_count == 0
                                              : e->unwritten_count < ESCROW_UNWRITTEN_MAX &&
                                                    net_now_ms(loop_of(e)) >= e->not_before_ms;
    if (session == NULL || e->polled != NULL || !is_due) {
        return;
    }
    Weir__EscrowPoll poll = WEIR__ESCROW_POLL__INIT;
    bool begins_anew = e->position.feed == 0 || (e->has_failed && e->unwritten_count == 0);
    poll.position = begins_anew ? NULL : &e->position;
    poll.page = e->wanted != WEIR__ESCROW_REPLY__WANTED__NONE ? read_wanted(e, &arena) : NULL;
    poll.stored = e->file.head.version != 0 ? &e->file.head : NULL;
    char *failure =
        e->failures >= disks_of(e)->count ? e->failure.text : seen_failure(&e->controllers->seen);
    poll.error = failure != NULL ? failure : poll.error;
    e->is_poll_outdated = e->is_poll_cancelled = false;
    if (session_call(session, RPC_ESCROW, (struct session_payload){.body = &poll.base},
                     POLL_TIMEOUT_MS, &e->poll, on_poll_reply) == STATUS_OK) {
        e->polled = session;
    }
}

void escrow_open(struct escrow *e, struct controllers *controllers)
{
    *e = (struct escrow){.controllers = controllers};
    for (uint32_t i = 0; i < disks_of(e)->count; i++) {
        struct escrow_file file;
        escrow_file_open(&file, disks_of(e)->disk[i].path);
        if (i == 0 ||
            file.head.version + file.head.revision > e->file.head.version + e->file.head.revision) {
            e->file = file;
            e->disk = i;
        }
    }
}
