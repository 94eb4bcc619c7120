#include "tests/unit/broker/queue/core/rig.h"

#include <stdio.h>

#include "base/array.h"
#include "base/minmax.h"
#include "proto/schema/in_arena.h"

enum { TURNS_MAX = 100000 };

struct rig rig;

/* A request of one part to another. */
struct forwarded {
    struct list node;
    struct rig_call call;
    uint64_t from_part, cookie, to_queue;
    bool is_started;
};

static struct rig_record *record_at(uint64_t offset)
{
    return &rig.log[offset - rig.base];
}

static const Weir__QueueRow *on_row(void *context, uint64_t queue)
{
    (void)context;
    bool exists = queue >= 1 && queue <= RIG_QUEUES && !rig.queues[queue - 1].is_deleted;
    return exists ? &rig.queues[queue - 1].row : NULL;
}

static const Weir__QueueRow *on_row_named(void *context, const char *name)
{
    for (uint64_t i = 0; i < RIG_QUEUES; i++) {
        if (strcmp(rig.queues[i].row.name, name) == 0) {
            return on_row(context, i + 1);
        }
    }
    return NULL;
}

void rig_append(struct bytes record)
{
    if (rig.discards_log) {
        rig.base = rig.start = ++rig.end;
        return;
    }
    rig.is_appending = true;
    CHECK(ARRAY_ROOM(rig.log, rig.end - rig.base, rig.log_capacity));
    struct rig_record *stored = record_at(rig.end++);
    *stored = (struct rig_record){.size = record.size, .bytes_before = rig.bytes};
    rig.bytes += record.size;
    if (record.size > 0) {
        stored->data = malloc(record.size);
        CHECK(stored->data != NULL);
        memcpy(stored->data, record.data, record.size);
    }
    rig.is_appending = false;
}

static void on_append(void *context, struct bytes record)
{
    (void)context;
    rig_append(record);
}

static void on_begin_call(void *context, const uint8_t *token, uint32_t count)
{
    (void)context;
    (void)token;
    rig.token_offset = rig.end;
    rig.token_count = count;
}

static void on_end_snapshot(void *context, uint64_t begin)
{
    (void)context;
    rig.snapshot_begin = begin;
    rig.snapshot_end = rig.end + 1;
}

static enum status on_read(void *context, uint64_t offset, struct bytes *out, uint64_t *next)
{
    (void)context;
    CHECK(rig.may_fail || (offset >= rig.start && offset < rig.end));
    if (offset < rig.start || offset >= rig.end || record_at(offset)->data == NULL) {
        *next = max_u64(*next, rig.start);
        return STATUS_NOT_FOUND;
    }
    struct rig_record *record = record_at(offset);
    if (rig.is_cold && record->cached < rig.evicted_round) {
        record->cached = rig.read_round + 1;
        rig.missed_bytes += record->size;
        rig.has_missed = true;
    }
    *out = bytes_of(record->data, record->size);
    return offset == rig.damaged             ? STATUS_CORRUPT
           : record->cached > rig.read_round ? STATUS_MORE
                                             : STATUS_OK;
}

static uint64_t segment_start(uint64_t offset)
{
    offset = min_u64(offset, rig.end - 1);
    return max_u64(rig.start, offset - offset % rig.segment_records);
}

static uint64_t on_bytes_before(void *context, uint64_t offset)
{
    (void)context;
    uint64_t to = segment_start(offset);
    return to == rig.start ? 0 : record_at(to)->bytes_before - record_at(rig.start)->bytes_before;
}

static void on_trim(void *context, uint64_t offset)
{
    (void)context;
    CHECK(offset <= rig.commit);
    for (uint64_t to = segment_start(offset); rig.start < to; rig.start++) {
        free(record_at(rig.start)->data);
    }
}

static void on_confirm(void *context, uint64_t round)
{
    (void)context;
    rig.round = round;
}

static void on_reply(void *context, struct ledger_call *call, enum status status,
                     ProtobufCMessage *reply, const char *reason)
{
    (void)context;
    struct rig_call *own = CONTAINER_OF(call, struct rig_call, call);
    CHECK(!own->is_done);
    CHECK(reason != NULL);
    own->is_done = true;
    own->status = status;
    own->any = reply;
}

static void on_request(void *context, const struct ledger_request *request)
{
    (void)context;
    struct forwarded *f = arena_take(&rig.arena, sizeof(*f));
    uint8_t *packed = arena_take(&rig.arena, protobuf_c_message_get_packed_size(request->message));
    CHECK(f != NULL && packed != NULL);
    size_t size = protobuf_c_message_pack(request->message, packed);
    f->from_part = request->from_part;
    f->cookie = request->cookie;
    f->to_queue = request->target->queue;
    f->call.call.method = request->method;
    f->call.call.arena = &rig.arena;
    f->call.call.request =
        protobuf_c_message_unpack(request->message->descriptor, IN_ARENA(&rig.arena), size, packed);
    list_push(&rig.requests, &f->node);
}

static struct ledger_backlog on_stream_backlog(void *context, const struct ledger_position *at)
{
    (void)context;
    if (at->shard >= RIG_SHARDS) {
        return (struct ledger_backlog){0};
    }
    uint64_t end = rig.shards[at->shard].end;
    return (struct ledger_backlog){
        .records = end - min_u64(end, max_u64(at->offset, rig.shards[at->shard].start))};
}

static enum status on_read_stream(void *context, const struct ledger_position *at,
                                  struct ledger_stream_record *out)
{
    if (on_stream_backlog(context, at).records == 0) {
        bool has_ended = at->shard >= RIG_SHARDS || rig.shards[at->shard].has_ended;
        return has_ended ? STATUS_SEALED : STATUS_NOT_FOUND;
    }
    out->offset = max_u64(at->offset, rig.shards[at->shard].start);
    out->arrival_ms = RIG_START_MS;
    out->key = bytes_of_string("key");
    out->data = arena_format(&rig.arena, "%u.%llu", at->shard, (unsigned long long)out->offset);
    return STATUS_OK;
}

static uint64_t on_stream_retention(void *context, uint32_t stream)
{
    (void)context;
    (void)stream;
    return 24 * HOUR;
}

struct ledger *rig_load(uint64_t from, uint64_t end)
{
    static const struct ledger_hooks hooks = {.row = on_row,
                                              .row_named = on_row_named,
                                              .append = on_append,
                                              .begin_call = on_begin_call,
                                              .end_snapshot = on_end_snapshot,
                                              .read = on_read,
                                              .bytes_before = on_bytes_before,
                                              .trim = on_trim,
                                              .confirm = on_confirm,
                                              .reply = on_reply,
                                              .request = on_request,
                                              .read_stream = on_read_stream,
                                              .stream_backlog = on_stream_backlog,
                                              .stream_retention_ms = on_stream_retention};
    rig.options.seed++; /* the state must not depend on it */
    struct ledger *ledger = ledger_new(&rig.options, &hooks, from);
    CHECK(ledger != NULL);
    CHECK(from >= rig.start);
    for (uint64_t offset = from; offset < end; offset++) {
        const struct rig_record *record = record_at(offset);
        if (record->data != NULL &&
            ledger_load(ledger, offset, bytes_of(record->data, record->size)) != STATUS_OK) {
            break;
        }
    }
    return ledger;
}

static void check_alive(const struct ledger *ledger)
{
    const struct error *failure = ledger_failure(ledger);
    if (failure != NULL && !rig.may_fail) {
        (void)fprintf(stderr, "the ledger has failed: %s\n", failure->text);
        UNREACHABLE();
    }
}

static void cut_log(uint64_t end)
{
    ledger_free(rig.ledger);
    rig.ledger = NULL;
    list_init(&rig.requests);
    while (rig.end > end) {
        free(record_at(--rig.end)->data);
    }
}

enum status rig_fail_over(uint64_t end)
{
    CHECK(end >= rig.commit);
    cut_log(end);
    if (rig.snapshot_end > end) {
        rig.snapshot_begin = rig.snapshot_end = 0;
    }
    rig_append(bytes_of(NULL, 0));
    rig.commit = rig.end;
    rig.round = 0;
    rig.deadline_ms = 0;
    rig.ledger = rig_load(max_u64(rig.snapshot_begin, rig.start), rig.end);
    enum status status = ledger_start(rig.ledger, rig.now_ms, rig.end);
    check_alive(rig.ledger);
    return status;
}

enum status rig_restore(struct bytes file)
{
    struct reader from = reader_of(file);
    cut_log(rig.start);
    rig.base = rig.start = rig.commit = rig.end = reader_u8(&from);
    rig.snapshot_begin = 0;
    while (from.rest.size > 0 && !from.failed) {
        rig_append(reader_take(&from, reader_u16(&from)));
    }
    return rig_fail_over(rig.end);
}

struct ledger_options rig_tiny_options(void)
{
    struct ledger_options options = ledger_default_options();
    options.page_refs = 3;
    options.run_refs = 4;
    options.short_page_refs = 2;
    options.record_bytes = 128;
    options.snapshot_turn_bytes = 0;
    options.snapshot_bytes = 512;
    options.snapshot_ratio = 1;
    options.carry_bytes = 1024;
    options.transfer_messages = 2;
    return options;
}

struct rig_queue *rig_queue(uint64_t part)
{
    return &rig.queues[part / 100 - 1];
}

uint64_t rig_add_layout(uint64_t part, size_t parts)
{
    struct rig_queue *queue = rig_queue(part);
    size_t number = queue->row.n_layouts++;
    CHECK(number < RIG_LAYOUTS);
    Weir__QueueLayout *layout = queue->layout_list[number] = &queue->layouts[number];
    weir__queue_layout__init(layout);
    layout->number = (uint32_t)number;
    layout->parts = queue->part_lists[number];
    layout->n_parts = parts;
    uint64_t first = queue->row.id * 100 + number * 10;
    for (size_t i = 0; i < parts; i++) {
        layout->parts[i] = &queue->parts[number][i];
        weir__queue_part__init(layout->parts[i]);
        layout->parts[i]->id = first + i;
    }
    queue->row.version++;
    return first;
}

void rig_open(struct ledger_options options)
{
    static char names[RIG_QUEUES][16] = {"jobs", "dead", "orders.fifo", "dead.fifo", "web/clicks"};
    rig_close();
    rig = (struct rig){.options = options,
                       .conditions.clock_confirmed = true,
                       .now_ms = RIG_START_MS,
                       .segment_records = 8};
    for (uint64_t i = 0; i < RIG_QUEUES; i++) {
        struct rig_queue *queue = &rig.queues[i];
        weir__queue_row__init(&queue->row);
        weir__queue_settings__init(&queue->settings);
        queue->row.id = i + 1;
        queue->row.name = names[i];
        queue->row.kind = (Weir__QueueRow__Kind)(i / 2);
        queue->row.settings = &queue->settings;
        queue->row.layouts = queue->layout_list;
        queue->settings.retention_s = 4 * 24 * 3600;
        queue->settings.delay_max_s = 900;
        queue->settings.dead_letter_queue = names[(i | 1) % RIG_QUEUES];
        (void)rig_add_layout(queue->row.id * 100, 1);
    }
    CHECK(rig_fail_over(0) == STATUS_OK);
}

void rig_close(void)
{
    cut_log(rig.start);
    free(rig.log);
    rig.log = NULL;
    arena_release(&rig.arena);
}

int rig_setup(void **state)
{
    (void)state;
    rig_open(rig_tiny_options());
    rig.checks_loads = true;
    return 0;
}

int rig_teardown(void **state)
{
    (void)state;
    rig_close();
    return 0;
}

/* Returns whether anything happened. */
static bool forward(struct forwarded *f)
{
    if (f->call.is_done) {
        list_remove(&f->node);
        ledger_on_reply(rig.ledger, rig.now_ms, f->from_part, f->cookie,
                        rig.loses_replies ? STATUS_TIMEOUT : f->call.status,
                        rig.loses_replies ? NULL : f->call.any);
    } else if (f->is_started || rig.holds_requests || f->to_queue == rig.silent_queue) {
        return false;
    } else if (on_row(NULL, f->to_queue) == NULL) {
        on_reply(NULL, &f->call.call, STATUS_EXPIRED, NULL, "gone");
    } else {
        f->is_started = true;
        ledger_call(rig.ledger, rig.now_ms, &f->call.call);
    }
    return true;
}

static bool step(void)
{
    rig.deadline_ms = ledger_turn(rig.ledger, rig.now_ms);
    bool goes_on = rig.deadline_ms <= rig.now_ms || rig.has_missed;
    if (rig.has_missed) {
        rig.has_missed = false;
        rig.read_round++;
        ledger_on_read(rig.ledger);
    }
    if (rig.commit < rig.end && !rig.holds_commits) {
        rig.commit = rig.end;
        ledger_on_commit(rig.ledger, rig.commit);
        goes_on = true;
    }
    if (rig.round != 0 && !rig.holds_confirmations) {
        ledger_on_confirmed(rig.ledger, rig.round);
        rig.round = 0;
    }
    LIST_FOR_EACH_SAFE (node, &rig.requests) {
        goes_on |= forward(CONTAINER_OF(node, struct forwarded, node));
    }
    return goes_on;
}

void rig_check_load(uint64_t from)
{
    struct ledger *loaded = rig_load(from, rig.end);
    check_alive(loaded);
    CHECK(ledger_digest(loaded) == ledger_digest(rig.ledger));
    ledger_free(loaded);
}

void rig_run(void)
{
    ledger_set_conditions(rig.ledger, &rig.conditions);
    for (int turns = 0; step(); turns++) {
        CHECK(turns < TURNS_MAX);
    }
    check_alive(rig.ledger);
    if (rig.checks_loads && rig.checked_end != rig.end) {
        rig.checked_end = rig.end;
        rig_check_load(max_u64(rig.snapshot_begin, rig.start));
    }
}

void rig_pass(uint64_t ms)
{
    rig.now_ms += ms;
    if (rig.deadline_ms <= rig.now_ms) {
        rig_run();
    }
}

void rig_forget(void)
{
    CHECK(list_empty(&rig.requests));
    arena_reuse(&rig.arena);
}

void *rig_request(const ProtobufCMessageDescriptor *type, uint64_t part)
{
    char *request = arena_take(&rig.arena, type->sizeof_message);
    Weir__QueueTarget *target = arena_take(&rig.arena, sizeof(*target));
    CHECK(request != NULL && target != NULL);
    protobuf_c_message_init(type, request);
    weir__queue_target__init(target);
    target->queue = part / 100;
    target->part = part;
    memcpy(request + type->fields[0].offset, &target, sizeof(target));
    return request;
}

struct rig_call *rig_call(enum ledger_method method, void *request, bool is_retry)
{
    struct rig_call *call = arena_take(&rig.arena, sizeof(*call));
    CHECK(call != NULL);
    call->call = (struct ledger_call){.method = method,
                                      .request = request,
                                      .arena = &rig.arena,
                                      .original_offset = rig.token_offset,
                                      .original_count = is_retry ? rig.token_count : 0};
    rig.evicted_round = ++rig.read_round;
    ledger_set_conditions(rig.ledger, &rig.conditions);
    ledger_call(rig.ledger, rig.now_ms, &call->call);
    rig_run();
    return call;
}
