#include "apps/topics/fanout/fanout.h"

#include "apps/topics/fanout/mutant.h"
#include "apps/topics/fanout/parked.h"
#include "base/array.h"
#include "base/backoff.h"
#include "base/minmax.h"
#include "base/varint.h"

enum { NEW, RETRIES }; /* the lanes */
enum {
    RETRY_SHARE = 4, /* of the requests, while new messages wait */
    TRIAL_MIN_MS = 1000,
    TRIAL_MAX_MS = 3600 * 1000,
};

bool fanout_version_covers(uint64_t since, uint64_t until, uint64_t revision)
{
    if (MUTANT_IS(MUTANT_NEWEST_SUBSCRIPTION)) {
        return until == 0;
    }
    return since <= revision && (until == 0 || revision < until);
}

/* ---- items ---- */

static bool is_behind(const struct fanout_source *source)
{
    return source->next < source->until;
}

static bool only_retries(const struct fanout_source *source)
{
    return source->parked.spans.count > 0 && !is_behind(source) && !parked_is_away(&source->parked);
}

static uint32_t open_max(const struct fanout_source *source)
{
    const struct fanout_limits *limits = source->pass->limits;
    return source->is_ordered ? limits->ordered_open : limits->unordered_open;
}

/* The items that count against open_max(). */
static uint32_t backlog(const struct fanout_source *source, int lane)
{
    return source->lanes[lane].count - (source->is_ordered ? 0 : source->lanes[lane].sending);
}

static bool has_room(const struct fanout_source *source, int lane)
{
    return backlog(source, lane) < open_max(source) &&
           source->lanes[lane].bytes < source->pass->limits->open_bytes;
}

static uint32_t index_of(const struct fanout_source *source, uint64_t offset)
{
    ARRAY_SEARCH(uint32_t, at, source->count, source->items[at].message.offset < offset);
    return at;
}

static bool is_open(const struct fanout_source *source, uint64_t offset)
{
    uint32_t at = index_of(source, offset);
    return at < source->count && source->items[at].message.offset == offset;
}

/* NULL: out of memory. */
static struct fanout_item *insert(struct fanout_source *source, struct fanout_item item)
{
    if (!ARRAY_ROOM(source->items, source->count, source->capacity)) {
        return NULL;
    }
    uint32_t at = index_of(source, item.message.offset);
    memmove(&source->items[at + 1], &source->items[at], (source->count++ - at) * sizeof(item));
    source->items[at] = item;
    source->lanes[item.is_retry].count++;
    source->lanes[item.is_retry].bytes += item.message.bytes;
    return &source->items[at];
}

static bool append(struct fanout_source *source, uint64_t now_ms, struct fanout_message message)
{
    if (insert(source, (struct fanout_item){.message = message, .opened_ms = now_ms}) == NULL) {
        return false;
    }
    source->next = message.offset + 1;
    return true;
}

static void remove_sent(struct fanout_source *source, uint64_t offset, uint32_t count)
{
    CHECK(is_open(source, offset));
    uint32_t at = index_of(source, offset);
    for (uint32_t i = at; i < at + count; i++) {
        CHECK(i < source->count && source->items[i].is_sending);
        struct fanout_lane *lane = &source->lanes[source->items[i].is_retry];
        lane->count--;
        lane->sending--;
        lane->bytes -= source->items[i].message.bytes;
    }
    source->count -= count;
    memmove(&source->items[at], &source->items[at + count],
            (source->count - at) * sizeof(*source->items));
}

/* A joined span may cover open messages, which are parked by themselves if they fail. */
static void skip_open(struct fanout_source *source)
{
    while (is_open(source, source->parked.wanted)) {
        (void)parked_skip(&source->parked, source->parked.wanted, source->parked.wanted + 1);
    }
}

static void park(struct fanout_source *source, uint64_t since_ms, struct span span)
{
    struct fanout_parked *parked = &source->parked;
    parked->since_ms = parked->spans.count == 0 ? since_ms : min_u64(parked->since_ms, since_ms);
    parked_add(parked, span, source->pass->limits->spans);
    skip_open(source);
}

static struct span untried(uint64_t from, uint64_t to, uint64_t due_ms)
{
    return (struct span){.from = from, .to = to, .due_ms = due_ms, .expires_ms = FANOUT_NONE};
}

/* ---- the pass ---- */

void fanout_pass_init(struct fanout_pass *pass, const struct fanout_limits *limits,
                      uint64_t checkpoint)
{
    *pass = (struct fanout_pass){.limits = limits, .next = checkpoint, .checkpoint = checkpoint};
    list_init(&pass->sources);
}

bool fanout_offer(struct fanout_source *source, uint64_t now_ms, struct fanout_message message)
{
    CHECK(!source->is_detached && message.offset >= source->pass->next);
    if (message.offset < source->next) { /* its cursor was ahead of the checkpoint */
        return false;
    }
    if ((!is_behind(source) || MUTANT_IS(MUTANT_TWO_SENDERS)) && has_room(source, NEW) &&
        append(source, now_ms, message)) {
        return true;
    }
    fanout_defer(source, now_ms, message.offset);
    return false;
}

void fanout_defer(struct fanout_source *source, uint64_t now_ms, uint64_t offset)
{
    CHECK(!source->is_detached && offset >= source->pass->next);
    if (offset < source->next) {
        return;
    }
    if (!is_behind(source)) {
        source->has_progressed |= only_retries(source); /* its cursor says so */
        source->next = offset;
        source->behind_ms = now_ms;
    }
    source->until = offset + 1;
}

void fanout_pass_advance(struct fanout_pass *pass, uint64_t next)
{
    CHECK(next >= pass->next);
    pass->next = next;
}

void fanout_pass_note_progress(struct fanout_pass *pass, uint64_t offset)
{
    pass->under_way = offset + 1;
}

void fanout_pass_close(struct fanout_pass *pass)
{
    pass->is_closing = true;
}

uint64_t fanout_checkpoint(struct fanout_pass *pass)
{
    uint64_t checkpoint = pass->next;
    LIST_FOR_EACH (node, &pass->sources) {
        const struct fanout_source *source = CONTAINER_OF(node, struct fanout_source, node);
        bool is_covered = source->has_cursor || (MUTANT_IS(MUTANT_CHECKPOINT_BEFORE_CURSOR) &&
                                                 source->writing == FANOUT_PUT);
        if (!is_covered) {
            checkpoint = min_u64(checkpoint, fanout_oldest(source));
        }
    }
    CHECK(checkpoint >= pass->checkpoint || MUTANT_IS(MUTANT_CURSOR_DELETED_EARLY));
    pass->checkpoint = checkpoint;
    return checkpoint;
}

/* ---- sources ---- */

void fanout_source_init(struct fanout_source *source, struct fanout_pass *pass, bool is_ordered)
{
    *source = (struct fanout_source){
        .pass = pass, .requests = 1, .parked.wanted = FANOUT_NONE, .is_ordered = is_ordered};
    list_push(&pass->sources, &source->node);
}

void fanout_restore(struct fanout_source *source, uint64_t now_ms, struct fanout_cursor cursor)
{
    CHECK(source->count == 0 && !source->has_cursor);
    struct reader detail = reader_of(cursor.detail);
    source->next = reader_varint(&detail);
    if (detail.failed || !spans_read(&source->parked.spans, now_ms, detail.rest)) {
        source->next = cursor.offset;
        for (size_t i = 0; i < cursor.open_count; i++) {
            spans_add(&source->parked.spans, untried(cursor.open[i], cursor.open[i] + 1, now_ms));
        }
    }
    source->until = source->pass->next;
    source->behind_ms = source->written_ms = source->parked.since_ms = now_ms;
    source->has_cursor = true;
}

void fanout_detach(struct fanout_source *source)
{
    CHECK(source->has_cursor);
    source->is_detached = true;
    source->until = FANOUT_NONE;
}

bool fanout_is_idle(const struct fanout_source *source)
{
    return fanout_oldest(source) == FANOUT_NONE && !source->has_cursor &&
           source->writing == FANOUT_UNCHANGED;
}

void fanout_source_release(struct fanout_source *source)
{
    list_remove(&source->node);
    free(source->items);
    free(source->parked.spans.items);
}

uint64_t fanout_oldest(const struct fanout_source *source)
{
    uint64_t oldest = is_behind(source) ? source->next : FANOUT_NONE;
    if (source->count > 0) {
        oldest = source->items[0].message.offset;
    }
    const struct spans *spans = &source->parked.spans;
    return spans->count > 0 ? min_u64(oldest, spans->items[0].from) : oldest;
}

bool fanout_is_exposed(const struct fanout_source *source, uint64_t offset)
{
    return !source->has_cursor && source->writing != FANOUT_PUT && fanout_oldest(source) <= offset;
}

uint64_t fanout_retried(const struct fanout_source *source)
{
    const struct spans *spans = &source->parked.spans;
    if (!only_retries(source)) {
        return 0;
    }
    uint64_t count = source->count;
    for (uint32_t i = 0; i < spans->count; i++) {
        count += spans->items[i].to - spans->items[i].from;
    }
    return count;
}

/* ---- sending ---- */

void fanout_set_requests(struct fanout_source *source, uint32_t requests)
{
    source->requests = requests;
}

static uint32_t send_one(struct fanout_source *source, uint64_t now_ms,
                         const struct fanout_item **out)
{
    const struct fanout_lane *lanes = source->lanes;
    parked_tick(&source->parked, now_ms, lanes[RETRIES].count == 0);
    skip_open(source);
    uint32_t share = backlog(source, NEW) > 0 ? RETRY_SHARE : 1;
    bool is_retry =
        backlog(source, RETRIES) > 0 && lanes[RETRIES].sending * share < source->requests;
    if (!is_retry && (backlog(source, NEW) == 0 || lanes[NEW].sending >= source->requests)) {
        return 0;
    }
    struct fanout_item *item = source->items;
    while (item->is_sending || item->is_retry != is_retry) {
        item++;
    }
    item->is_sending = true;
    *out = item;
    return 1;
}

static uint32_t send_batch(struct fanout_source *source, const struct fanout_item **out)
{
    const struct fanout_limits *limits = source->pass->limits;
    uint32_t count = 0, bytes = 0, sending = source->lanes[NEW].sending;
    if (sending == source->count || (sending > 0 && !MUTANT_IS(MUTANT_TWO_BATCHES))) {
        return 0;
    }
    struct fanout_item *items = &source->items[sending];
    while (sending + count < source->count && count < limits->batch &&
           bytes < limits->batch_bytes) {
        if (count > 0 && (items[0].message.is_barrier || items[count].message.is_barrier)) {
            break;
        }
        bytes += items[count].message.bytes;
        items[count++].is_sending = true;
    }
    *out = items;
    return count;
}

uint32_t fanout_send(struct fanout_source *source, uint64_t now_ms, const struct fanout_item **out)
{
    uint32_t count = source->is_ordered ? send_batch(source, out) : send_one(source, now_ms, out);
    if (count > 0) {
        source->lanes[(*out)->is_retry].sending += count;
    }
    return count;
}

uint64_t fanout_due_ms(const struct fanout_source *source)
{
    return parked_due_ms(&source->parked, source->lanes[RETRIES].count == 0);
}

void fanout_done(struct fanout_source *source, uint64_t now_ms, uint64_t offset, uint32_t count,
                 bool is_delivered)
{
    remove_sent(source, offset, count);
    parked_note_done(&source->parked, now_ms, is_delivered);
    source->has_progressed = true;
}

bool fanout_is_trial(const struct fanout_source *source, uint64_t offset)
{
    CHECK(is_open(source, offset));
    return source->items[index_of(source, offset)].is_trial;
}

bool fanout_failed(struct fanout_source *source, uint64_t now_ms, uint64_t offset,
                   struct fanout_failure failure)
{
    CHECK(!source->is_ordered && is_open(source, offset));
    const struct fanout_item item = source->items[index_of(source, offset)];
    bool keeps = failure.keep_until_ms != 0;
    bool takes_others = (item.is_trial && !source->parked.is_failing) ||
                        (item.is_kept && MUTANT_IS(MUTANT_GIVES_UP_WITHOUT_SUCCESS));
    /* More would be joined, so that accepted messages were repeated at every trial. */
    bool is_crowded = source->parked.spans.count >= source->pass->limits->spans / 2;
    struct span span = {.from = offset,
                        .to = offset + 1,
                        .due_ms = failure.retry_ms,
                        .expires_ms = keeps ? failure.keep_until_ms : failure.retry_ms,
                        .retries = item.retries,
                        .trials = item.trials};
    source->has_progressed |= !item.is_kept && !parked_is_away(&source->parked);
    parked_note_failure(&source->parked, now_ms, failure.is_away && keeps);
    if (failure.retry_ms != FANOUT_NONE) {
        span.retries = (uint8_t)min_u64(item.retries + 1U, UINT8_MAX);
    } else if (!keeps || (takes_others && is_crowded && !failure.is_away)) {
        return false;
    } else {
        uint64_t pause_ms = item.is_trial ? backoff_ms(TRIAL_MIN_MS, TRIAL_MAX_MS, item.trials) : 1;
        span.is_kept = true;
        span.trials = (uint8_t)min_u64((uint64_t)item.trials + item.is_trial, UINT8_MAX);
        span.due_ms = now_ms + max_u64(pause_ms, failure.rest_ms);
    }
    remove_sent(source, offset, 1);
    park(source, item.opened_ms, span);
    return true;
}

/* ---- catching up ---- */

/* The lane that has less to send comes first. */
uint64_t fanout_wanted(const struct fanout_source *source)
{
    uint64_t retry = has_room(source, RETRIES) ? source->parked.wanted : FANOUT_NONE;
    bool wants_new = is_behind(source) && has_room(source, NEW) &&
                     (retry == FANOUT_NONE || backlog(source, NEW) <= backlog(source, RETRIES));
    return wants_new ? source->next : retry;
}

bool fanout_needs_read(const struct fanout_source *source)
{
    uint64_t wanted = fanout_wanted(source);
    return wanted != FANOUT_NONE &&
           backlog(source, wanted == source->next ? NEW : RETRIES) <= open_max(source) / 2;
}

bool fanout_load(struct fanout_source *source, uint64_t now_ms, struct fanout_message message)
{
    if (message.offset == source->next) {
        CHECK(is_behind(source));
        return append(source, now_ms, message);
    }
    CHECK(message.offset == source->parked.wanted && !is_open(source, message.offset));
    struct fanout_item *item = insert(
        source, (struct fanout_item){
                    .message = message, .opened_ms = source->parked.since_ms, .is_retry = true});
    if (item != NULL) {
        parked_take(&source->parked, item);
        skip_open(source);
    }
    return item != NULL;
}

void fanout_skip(struct fanout_source *source, uint64_t from, uint64_t to)
{
    source->has_progressed |=
        parked_skip(&source->parked, from, to) && !parked_is_away(&source->parked);
    skip_open(source);
    if (is_behind(source) && from <= source->next && source->next < to) {
        if (to == FANOUT_NONE) {
            source->until = source->next;
        }
        source->next = min_u64(to, source->until);
        source->has_progressed = true;
    }
}

/* ---- cursors ---- */

static bool is_stalled(const struct fanout_source *source, uint64_t now_ms)
{
    uint64_t patience_ms = source->pass->is_closing ? 0 : FANOUT_STALL_MS;
    return (source->count > 0 && now_ms >= source->items[0].opened_ms + patience_ms) ||
           (source->parked.spans.count > 0 && now_ms >= source->parked.since_ms + patience_ms) ||
           (is_behind(source) && now_ms >= source->behind_ms + patience_ms);
}

static bool needs_its_cursor(const struct fanout_source *source, uint64_t now_ms)
{
    const struct fanout_pass *pass = source->pass;
    if (source->is_detached) {
        return fanout_oldest(source) != FANOUT_NONE;
    }
    bool is_done = source->next == pass->under_way && fanout_oldest(source) == FANOUT_NONE;
    return is_behind(source) || is_stalled(source, now_ms) ||
           (source->next > pass->next && !is_done) ||
           (fanout_oldest(source) < pass->checkpoint && !MUTANT_IS(MUTANT_CURSOR_DELETED_EARLY));
}

enum fanout_change fanout_cursor_change(struct fanout_source *source, uint64_t now_ms)
{
    if (source->writing != FANOUT_UNCHANGED) {
        return FANOUT_UNCHANGED;
    }
    bool is_outdated = source->has_progressed && (source->pass->is_closing ||
                                                  now_ms >= source->written_ms + FANOUT_REWRITE_MS);
    if (source->has_cursor && !needs_its_cursor(source, now_ms)) {
        source->has_cursor = false; /* the delete may take effect at any moment */
        source->writing = FANOUT_DELETE;
    } else if (source->has_cursor ? is_outdated : is_stalled(source, now_ms)) {
        source->has_progressed = false;
        source->writing = FANOUT_PUT;
    }
    return (enum fanout_change)source->writing;
}

/* The parked and the open messages. The caller frees the items. */
static struct spans owed_spans(const struct fanout_source *source)
{
    const struct spans *parked = &source->parked.spans;
    struct spans owed = {0};
    for (uint32_t p = 0, i = 0; p < parked->count || i < source->count;) {
        uint64_t offset = i < source->count ? source->items[i].message.offset : FANOUT_NONE;
        if (p < parked->count && parked->items[p].from < offset) {
            spans_add(&owed, parked->items[p++]);
        } else {
            spans_add(&owed, (struct span){.from = offset,
                                           .to = offset + 1,
                                           .retries = source->items[i++].retries});
        }
    }
    spans_coarsen(&owed, source->pass->limits->stored_spans);
    return owed;
}

struct fanout_cursor fanout_cursor(const struct fanout_source *source, uint64_t now_ms,
                                   uint64_t open[FANOUT_OPEN_MAX], struct buf *detail)
{
    struct fanout_cursor cursor = {.offset = source->next, .open = open};
    if (!is_behind(source) && !source->is_detached) {
        cursor.offset = max_u64(source->next, source->pass->next);
    }
    if (MUTANT_IS(MUTANT_CURSOR_WITHOUT_OPEN)) {
        return cursor;
    }
    if (source->is_ordered) {
        cursor.offset = min_u64(cursor.offset, fanout_oldest(source));
        return cursor;
    }
    struct spans owed = owed_spans(source);
    size_t before = detail->size;
    if (buf_append_varint(detail, cursor.offset) == STATUS_OK &&
        spans_write(&owed, now_ms, detail) == STATUS_OK) {
        cursor.detail = bytes_of(detail->data + before, detail->size - before);
    }
    for (uint32_t i = 0; i < owed.count; i++) {
        if (i == FANOUT_OPEN_MAX || owed.items[i].to > owed.items[i].from + 1) {
            cursor.offset = owed.items[i].from;
            break;
        }
        open[cursor.open_count++] = owed.items[i].from;
    }
    free(owed.items);
    return cursor;
}

void fanout_cursor_written(struct fanout_source *source, uint64_t now_ms)
{
    CHECK(source->writing != FANOUT_UNCHANGED);
    source->has_cursor = source->writing == FANOUT_PUT;
    source->writing = FANOUT_UNCHANGED;
    source->written_ms = now_ms;
}

/* ---- rollbacks ---- */

/* The time stands above the first span's retries, of which every release reads only a byte. Without
 * spans it needs an empty one. That invalidates the detail, but then the offset says the same. */
enum { DETAIL_NEXT, DETAIL_FROM, DETAIL_LENGTH, DETAIL_RETRIES, DETAIL_HEAD_FIELDS };
enum { RETRIES_BITS = 8 };

/* Absent fields are zero. Returns what follows. */
static struct bytes read_detail_head(struct bytes detail, uint64_t out[DETAIL_HEAD_FIELDS])
{
    struct reader reader = reader_of(detail);
    for (size_t i = 0; i < DETAIL_HEAD_FIELDS; i++) {
        out[i] = reader_varint(&reader);
    }
    return reader.rest;
}

enum status fanout_timed_detail(struct fanout_cursor cursor, uint64_t read_end, uint64_t newest_ms,
                                struct buf *out)
{
    uint64_t head[DETAIL_HEAD_FIELDS];
    const struct bytes rest = read_detail_head(cursor.detail, head);
    if (newest_ms == 0 || max_u64(head[DETAIL_NEXT], cursor.offset) > read_end) {
        return buf_append(out, cursor.detail.data, cursor.detail.size);
    }
    head[DETAIL_RETRIES] |= newest_ms << RETRIES_BITS;
    enum status status = STATUS_OK;
    for (size_t i = 0; i < DETAIL_HEAD_FIELDS && status == STATUS_OK; i++) {
        status = buf_append_varint(out, head[i]);
    }
    return status == STATUS_OK ? buf_append(out, rest.data, rest.size) : status;
}

uint64_t fanout_detail_time(struct bytes detail)
{
    uint64_t head[DETAIL_HEAD_FIELDS];
    (void)read_detail_head(detail, head);
    return head[DETAIL_RETRIES] >> RETRIES_BITS;
}

uint64_t fanout_rollback_offset(const struct fanout_source *source, uint64_t start, uint64_t end)
{
    return min_u64(source->is_detached ? end : min_u64(start, end), fanout_oldest(source));
}
