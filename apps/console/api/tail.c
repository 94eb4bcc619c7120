/* Tails and searches.
 *
 * A tail does not follow its shards. Twice a second it asks the leaders where the shards end, reads the
 * few records that it can show, and counts the rest by their offsets. So its cost does not grow with the
 * stream's rate, and splits and merges need no care. Only a filter makes it read every record. */
#include "apps/console/api/live.h"
#include "apps/console/records/newest.h"
#include "apps/console/records/scan.h"
#include "base/minmax.h"

enum {
    TAIL_PER_S = 50,
    ROUND_MS = 500,
    ROUND_READ_MS = 2000,
    PAUSE_POLL_MS = 50,
    SEARCH_MS = 30000,
    SEARCH_BYTES = 1 << 30,
    MATCHES_DEFAULT = 200,
    MATCHES_MAX = 1000,
};

static void send_records(struct watch *watch, const struct record_row *rows, size_t count,
                         uint64_t skipped)
{
    if (count == 0 && skipped == 0) {
        return;
    }
    struct json *event = watch_event_begin(watch, "records");
    json_array_begin(event, "records");
    for (size_t i = 0; i < count; i++) {
        record_row_write(&rows[i], event);
    }
    json_array_end(event);
    json_number(event, "skipped", skipped);
    watch_event_send(watch);
}

/* ---- tails ---- */

struct tail {
    struct watch *watch;
    struct record_scan *scan;
    struct range *marks; /* by shard number: how far it has been seen */
    uint32_t mark_count;
    struct newest newest;
};

static bool on_tailed_record(const struct shown_record *shown, void *context)
{
    struct tail *tail = context;
    if (record_scan_matches(tail->scan, shown)) {
        newest_offer(&tail->newest, shown);
    }
    return !watch_is_over(tail->watch);
}

/* Shards that appear after the start are read from their beginning. */
static bool add_marks(struct tail *tail, const struct weir_stream *stream)
{
    struct range *marks =
        realloc(tail->marks, max_u64(stream->shard_count, tail->mark_count) * sizeof(*marks));
    bool is_start = tail->mark_count == 0, has_from = tail->scan->reading.from_ms != 0;
    if (marks == NULL) {
        return false;
    }
    tail->marks = marks;
    for (; tail->mark_count < stream->shard_count; tail->mark_count++) {
        const struct weir_shard *shard = &stream->shards[tail->mark_count];
        uint64_t newest_ms = weir_stream_newest_ms(stream, shard->number);
        bool is_at_end = shard_has_offsets(shard) &&
                         (!has_from || weir_stream_records_from(stream, shard->number, 0) == 0 ||
                          (newest_ms != 0 && newest_ms < tail->scan->reading.from_ms));
        marks[tail->mark_count] = (struct range){.shard = shard->number,
                                                 .next = !is_start   ? 0
                                                         : is_at_end ? shard->commit
                                                                     : OFFSET_BY_TIME};
    }
    if (!has_from) {
        tail->scan->reading.from_ms = tail->watch->call->as_of_ms;
    }
    return true;
}

/* Turns the start time into an offset. False: not in this round. */
static bool resolve(struct tail *tail, struct range *mark)
{
    struct call *call = tail->watch->call;
    return mark->next != OFFSET_BY_TIME ||
           (clock_steady_ms() < call->deadline_ms &&
            weir_offsets_get(call->client, tail->scan->stream->name, mark->shard,
                             &tail->scan->reading.from_ms, 1, call_left_ms(call), &mark->next,
                             NULL) == WEIR_OK);
}

static void read_round(struct tail *tail, const struct weir_stream *stream)
{
    AUTO(free_pointer) struct range *ranges = calloc(stream->shard_count, sizeof(*ranges));
    struct call *call = tail->watch->call;
    size_t count = 0;
    if (ranges == NULL || !add_marks(tail, stream)) {
        call_fail(call, FAULT_UNAVAILABLE, "out of memory");
        return;
    }
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        const struct weir_shard *shard = &stream->shards[i];
        struct range *mark = &tail->marks[i];
        if (shard_has_offsets(shard) && mark->next != shard->commit &&
            shard_is_wanted(call, stream, i) && resolve(tail, mark) && mark->next < shard->commit) {
            ranges[count] = *mark;
            ranges[count++].end = shard->commit;
        }
    }
    if (record_filter_is_empty(&tail->scan->filter)) {
        (void)newest_read(&tail->newest, call, stream, ranges, count);
    } else {
        reading_run(&(struct reading){.call = call,
                                      .stream = stream,
                                      .ranges = ranges,
                                      .range_count = count,
                                      .deadline_ms = clock_steady_ms() + ROUND_READ_MS,
                                      .on_record = on_tailed_record,
                                      .context = tail});
    }
    for (size_t i = 0; i < count; i++) {
        tail->marks[ranges[i].shard] =
            ranges[i].is_done ? (struct range){.shard = ranges[i].shard, .next = ranges[i].end}
                              : ranges[i];
    }
}

/* Waits for the next round, longer if there are many shards, and asks their leaders again. */
static void await_round(struct tail *tail)
{
    struct record_scan *scan = tail->scan;
    struct call *call = tail->watch->call;
    uint64_t until_ms = clock_steady_ms() + ROUND_MS + scan->stream->shard_count / 2;
    uint32_t id = scan->stream->id;
    weir_stream_free(scan->stream);
    while (!watch_is_over(tail->watch) &&
           (clock_steady_ms() < until_ms || watch_is_congested(tail->watch))) {
        clock_sleep_ms(PAUSE_POLL_MS);
    }
    call_renew(call);
    scan->stream = watch_is_over(tail->watch) ? NULL : call_describe(call, true);
    if (scan->stream != NULL && scan->stream->id != id) {
        call_fail(call, FAULT_NOT_FOUND, "the stream was deleted");
    }
}

void handle_tail(struct call *call)
{
    AUTO(watch_end) struct watch watch = {0};
    AUTO(record_scan_release) struct record_scan scan = {0};
    struct tail tail = {.watch = &watch, .scan = &scan};
    struct record_row *rows = record_rows_take(call, TAIL_PER_S);
    if (rows == NULL || !watch_attach(&watch, call) || !record_scan_open(&scan, call)) {
        return;
    }
    call_reply(call);
    for (size_t allowance = TAIL_PER_S; scan.stream != NULL && !watch_is_over(&watch);
         await_round(&tail)) {
        tail.newest = (struct newest){.rows = rows, .wanted = allowance};
        read_round(&tail, scan.stream);
        newest_sort(&tail.newest);
        send_records(&watch, rows, tail.newest.count, tail.newest.total - tail.newest.count);
        allowance =
            min_u64(TAIL_PER_S, allowance - tail.newest.count + TAIL_PER_S * ROUND_MS / 1000);
    }
    free(tail.marks);
}

/* ---- searches ---- */

struct search {
    struct watch *watch;
    struct record_scan *scan;
    struct record_row *rows;
    size_t limit, found, sent;
};

static bool on_searched_record(const struct shown_record *shown, void *context)
{
    struct search *search = context;
    if (record_scan_matches(search->scan, shown)) {
        record_row_fill(&search->rows[search->found++], shown);
    }
    return search->found < search->limit && search->scan->reading.bytes < SEARCH_BYTES &&
           search->watch->call->fault == FAULT_NONE;
}

static bool on_search_tick(void *context)
{
    struct search *search = context;
    const struct reading *reading = &search->scan->reading;
    send_records(search->watch, search->rows + search->sent, search->found - search->sent, 0);
    search->sent = search->found;
    watch_send_progress(search->watch,
                        &(const struct watch_progress){.records = reading->records,
                                                       .bytes = (double)reading->bytes,
                                                       .found = search->found});
    return !watch_is_over(search->watch) && clock_unix_ms() < reading->call->as_of_ms + SEARCH_MS;
}

void handle_scan(struct call *call)
{
    AUTO(watch_end) struct watch watch = {0};
    AUTO(record_scan_release) struct record_scan scan = {0};
    struct search search = {.watch = &watch,
                            .scan = &scan,
                            .limit = params_number(&call->params, "limit", MATCHES_DEFAULT)};
    if (search.limit == 0 || search.limit > MATCHES_MAX) {
        call_fail(call, FAULT_INVALID, "limit must be from 1 to %d", MATCHES_MAX);
        return;
    }
    search.rows = record_rows_take(call, search.limit);
    if (search.rows == NULL || !watch_attach(&watch, call) || !record_scan_open(&scan, call)) {
        return;
    }
    call_reply(call);
    scan.reading.on_record = on_searched_record;
    scan.reading.on_tick = on_search_tick;
    scan.reading.context = &search;
    reading_run(&scan.reading);
    (void)on_search_tick(&search);
    watch.cursor = record_scan_cursor(&scan);
    if (scan.reading.unavailable > 0) {
        call_fail(call, FAULT_UNAVAILABLE,
                  "the search is incomplete: no broker served %zu of the shards",
                  scan.reading.unavailable);
    }
}
