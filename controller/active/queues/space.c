/* SPACE: which streams, queues and topics take the brokers' disks, by the leaders' last reports. */
#include <stdio.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/duty.h"
#include "controller/active/queues/queues.h"
#include "controller/context/lists.h"
#include "controller/context/rights.h"
#include "lib/flow/tracker.h"

enum { PAGE_TOPICS = 500, QUEUES_MAX = 10000, HOUR_MS = 3600 * 1000 };

enum { PEAKS_MAX = 128, PEAK_MIN_BYTES = 1024 * 1024, SAMPLE_MS = 2000, SETTLE_MS = 15000 };

/* ---- former backlogs: a ledger does not know whose its dead bytes are ---- */

/* The most that a queue has had in a ledger, while the ledger may still have it. */
struct peak {
    uint64_t queue, bytes;      /* no bytes: the place is free */
    uint64_t risen_ms, held_ms; /* the second: when it last had half of that */
    uint32_t ledger;
    char name[FLOW_NAME_BYTES];
};

static void note_backlog(struct controller *c, uint32_t ledger, const Weir__QueueLoads__Part *part)
{
    AUTO(arena_release) struct arena arena = {0};
    struct peak *peaks = duty_state(c, DUTY_SPACE), *peak = peaks;
    for (struct peak *other = peaks; other < peaks + PEAKS_MAX; other++) {
        if (other->ledger == ledger && other->queue == part->queue) {
            peak = other;
            peak->held_ms = part->bytes >= peak->bytes / 2 ? controller_now(c) : peak->held_ms;
            break;
        }
        peak = other->bytes < peak->bytes ? other : peak;
    }
    const Weir__QueueRow *row =
        part->bytes > peak->bytes ? db_queue_find(c->db, part->queue, "", &arena) : NULL;
    if (row != NULL && row->kind != WEIR__QUEUE_ROW__KIND__STREAM) {
        *peak = (struct peak){.queue = part->queue,
                              .bytes = part->bytes,
                              .risen_ms = controller_now(c),
                              .held_ms = controller_now(c),
                              .ledger = ledger};
        (void)snprintf(peak->name, sizeof(peak->name), "%s", row->name);
    }
}

static bool is_freed(struct controller *c, const struct peak *peak)
{
    const struct db_stream *stream = watch_stream(c->watch, peak->ledger);
    const Weir__StreamAttributes *attributes = watch_attributes(c->watch, peak->ledger);
    uint64_t now_ms = controller_now(c), bytes = 0;
    return stream == NULL || attributes == NULL ||
           now_ms > peak->held_ms + attributes->ledger_keep_s * UINT64_C(1000) + SETTLE_MS ||
           (now_ms > peak->risen_ms + SETTLE_MS && sizes_of_stream(c, stream, &bytes) &&
            bytes < peak->bytes / 2);
}

static uint64_t tick(struct controller *c)
{
    struct peak *peaks = duty_state(c, DUTY_SPACE);
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams_in(c->watch, WATCH_HIDDEN, &count);
    for (struct peak *peak = peaks; peak < peaks + PEAKS_MAX; peak++) {
        if (peak->bytes > 0 && is_freed(c, peak)) {
            *peak = (struct peak){0};
        }
    }
    for (size_t i = 0; i < count; i++) {
        const Weir__QueueLoads__Ledger *report =
            stream_is_ledger(streams[i]->name)
                ? ledgers_last_report(c, db_shard_id(streams[i]->id, 0))
                : NULL;
        for (size_t k = 0; report != NULL && k < report->n_parts; k++) {
            if (report->parts[k]->bytes >= PEAK_MIN_BYTES) {
                note_backlog(c, streams[i]->id, report->parts[k]);
            }
        }
    }
    return controller_now(c) + SAMPLE_MS;
}

static uint64_t begin(struct controller *c)
{
    return controller_now(c) + SAMPLE_MS;
}

const struct duty space_duty = {.state_bytes = PEAKS_MAX * sizeof(struct peak),
                                .begin = begin,
                                .tick = tick};

/* ---- SPACE ---- */

struct page {
    struct controller *c;
    struct arena arena;
    Weir__Space reply;
    size_t capacity; /* of reply.users */
};

static void add_user(struct page *page, Weir__Space__User user)
{
    Weir__Space__User *copy = arena_take(&page->arena, sizeof(*copy));
    if (copy == NULL || !array_room(&page->reply.users, sizeof(Weir__Space__User *),
                                    page->reply.n_users, &page->capacity)) {
        page->arena.failed = true;
        return;
    }
    user.base = (Weir__Space__User)WEIR__SPACE__USER__INIT.base;
    *copy = user;
    page->reply.users[page->reply.n_users++] = copy;
}

static void add_queues(struct page *page, uint32_t ledger)
{
    const Weir__QueueLoads__Ledger *report = ledgers_last_report(page->c, db_shard_id(ledger, 0));
    for (size_t i = 0; report != NULL && i < report->n_parts && page->reply.n_users < QUEUES_MAX;
         i++) {
        const Weir__QueueLoads__Part *part = report->parts[i];
        const Weir__QueueRow *row =
            part->bytes == 0 ? NULL : db_queue_find(page->c->db, part->queue, "", &page->arena);
        if (row != NULL && row->kind != WEIR__QUEUE_ROW__KIND__STREAM) {
            add_user(page, (Weir__Space__User){
                               .stream = ledger, .name = row->name, .bytes = part->bytes});
        }
    }
}

static void add_former_backlogs(struct page *page, const Weir__Space__Log *log)
{
    const Weir__QueueLoads__Ledger *report =
        ledgers_last_report(page->c, db_shard_id(log->stream, 0));
    struct peak *peaks = duty_state(page->c, DUTY_SPACE);
    for (struct peak *peak = peaks; report != NULL && peak < peaks + PEAKS_MAX; peak++) {
        uint64_t bytes = peak->ledger == log->stream ? peak->bytes : 0;
        for (size_t i = 0; bytes > 0 && i < report->n_parts; i++) {
            bytes -= report->parts[i]->queue == peak->queue
                         ? min_u64(bytes, report->parts[i]->bytes)
                         : 0;
        }
        bytes = min_u64(bytes, log->bytes - min_u64(log->bytes, report->live_bytes));
        if (bytes >= PEAK_MIN_BYTES) {
            add_user(page, (Weir__Space__User){.stream = log->stream,
                                               .name = peak->name,
                                               .bytes = bytes,
                                               .deleted = true});
        }
    }
}

/* With weir:DescribeStatus alone, even who may list all queues and topics does not see what they store. */
static bool may_list(struct page *page, const struct session_call *call, enum access_rule rule)
{
    return rights_see_team(page->c, call, "*") && rights_list_all(page->c, call, rule);
}

static void add_logs(struct page *page, const struct session_call *call)
{
    struct controller *c = page->c;
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    Weir__Space__Log *logs = arena_take(&page->arena, (count + 1) * sizeof(*logs));
    bool shows_queues = may_list(page, call, ACCESS_sqs_ListQueues);
    page->reply.logs = arena_take(&page->arena, (count + 1) * sizeof(Weir__Space__Log *));
    for (size_t i = 0; i < count && !page->arena.failed; i++) {
        const struct db_stream *stream = streams[i];
        if (!stream_is_hidden(stream->name) &&
            !rights_see(c, call, stream->name, watch_attributes(c->watch, stream->id))) {
            continue;
        }
        weir__space__log__init(&logs[i]);
        logs[i].stream = stream->id;
        logs[i].name = (char *)(uintptr_t)stream->name;
        logs[i].known = sizes_of_stream(c, stream, &logs[i].bytes);
        page->reply.logs[page->reply.n_logs++] = &logs[i];
        if (shows_queues && stream_is_ledger(stream->name)) {
            add_queues(page, stream->id);
            add_former_backlogs(page, &logs[i]);
        }
    }
    page->reply.next = 1;
}

static void add_place(struct page *page, const Weir__TopicRow *row, const Weir__TopicPlace *place)
{
    struct controller *c = page->c;
    const struct db_stream *stream = watch_stream(c->watch, place->stream);
    Weir__Space__User user = {
        .stream = place->stream, .name = row->name, .deleted = row->deleted_ms != 0};
    if (stream == NULL) {
        return;
    }
    if (db_topic_stream_places(c->db, place->stream) == 1) {
        (void)sizes_of_stream(c, stream, &user.bytes);
    } else {
        uint64_t now_ms = controller_clock_ms(c);
        user.topic = row->id;
        user.since_ms =
            max_u64(place->since_ms, now_ms - (uint64_t)stream->retention_hours * HOUR_MS);
        user.until_ms = place->closed_ms != 0 ? place->closed_ms : now_ms;
    }
    add_user(page, user);
}

/* A page is named by the first version that it may have. */
static void add_topics(struct page *page, uint64_t from)
{
    for (size_t count = 0; count < PAGE_TOPICS; count++) {
        const Weir__TopicRow *row = db_topic_since(page->c->db, false, from - 1, &page->arena);
        if (row == NULL) {
            return;
        }
        for (size_t i = 0; i < row->n_places; i++) {
            add_place(page, row, row->places[i]);
        }
        from = row->version + 1;
    }
    page->reply.next = from;
}

void handle_space(struct controller *c, struct session_call *call, Weir__GetSpace *in)
{
    struct page page = {.c = c, .reply = WEIR__SPACE__INIT};
    if (in->page == 0) {
        (void)tick(c); /* what is shown once keeps its name */
        add_logs(&page, call);
    } else if (may_list(&page, call, ACCESS_sns_ListTopics)) {
        add_topics(&page, in->page);
    }
    if (page.arena.failed) {
        reply_no_memory(call);
    } else {
        queues_reply(c, call, &page.reply.base);
    }
    free((void *)page.reply.users);
    arena_release(&page.arena);
}
