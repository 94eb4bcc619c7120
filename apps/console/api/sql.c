/* SQL is planned and run by `weir sql` in a child process, never by the console itself. */
#include "apps/analytics/definition/definition.h"
#include "apps/console/api/live.h"
#include "apps/console/core/subprocess.h"
#include "apps/console/request/current.h"
#include "base/hash.h"
#include "base/json_reader.h"
#include "base/minmax.h"

enum {
    SESSION_QUERIES_MAX = 2,
    USER_QUERIES_MAX = 4,
    QUERIES_MAX = 8,
    QUERY_REQUEST_MS = 30000,
    SEND_EVERY_MS = 200,
    ROWS_AT_ONCE = 1000,
    ROWS_PER_SEND = 40,
    EVENT_BYTES_MAX = 1 << 20,
    LINE_BYTES_MAX = 64 << 20,
    NOTES_BYTES_MAX = 4096,
};

void handle_sql_check(struct call *call)
{
    command_run(call, "weir sql - --check --json <{sql}");
}

/* `list` has names between commas. */
static void write_streams(struct json *json, const char *member, struct bytes list)
{
    json_array_begin(json, member);
    for (size_t begin = 0, end = 0; begin < list.size; begin = ++end) {
        while (end < list.size && list.data[end] != ',') {
            end++;
        }
        if (end > begin) {
            json_text(json, NULL, bytes_of(list.data + begin, end - begin));
        }
    }
    json_array_end(json);
}

void handle_sql_text(struct call *call)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_GET,
        .definition = {.kind = DEFINITION_KIND, .name = params_text(&call->params, "name")}};
    struct weir_definitions *list = NULL;
    struct definition_body body = {0};
    if (!call_require_controller(call) ||
        !call_ok(call,
                 weir_define(call->client, &options, call_left_ms(call), &list, &call->error))) {
        return;
    }
    if (list->count == 1 &&
        definition_read(bytes_of(list->definitions[0].body, list->definitions[0].body_size),
                        &call->arena, &body) == STATUS_OK) {
        json_text(&call->json, "sql", body.sql);
        write_streams(&call->json, "reads", body.reads);
        write_streams(&call->json, "writes", body.writes);
    } else {
        call_fail(call, FAULT_FAILED, "the application was written by a newer release");
    }
    weir_definitions_free(list);
}

/* ---- queries ---- */

struct query {
    struct watch *watch;
    struct subprocess child;
    struct json rows; /* that are not sent yet, without their brackets */
    uint64_t allowance, skipped;
    struct watch_progress progress;
    struct current current; /* of updating results */
    bool has_progress, has_changes;
    bool has_end; /* its rows may be sorted, so the first ones are sent, and none after a gap */
    size_t noted; /* bytes of standard error that were sent */
};

/* The next member of an object, with its value as JSON text. Not node_parse(): a row can have more
 * columns than that takes, and the same name twice. */
static bool next_member(struct json_reader *reader, struct bytes *name, struct bytes *value)
{
    if (!(json_take(reader, '{') || json_take(reader, ',')) || json_peek(reader) != '"' ||
        json_read_name(reader, name) != STATUS_OK || json_peek(reader) == 0) {
        return false;
    }
    value->data = reader->at;
    bool is_good = json_skip(reader) == STATUS_OK;
    value->size = (size_t)(reader->at - value->data);
    return is_good;
}

static struct json_reader reader_at(struct bytes text, struct arena *arena)
{
    return (struct json_reader){
        .at = text.data, .end = text.data + text.size, .arena = arena, .depth_max = JSON_DEPTH_MAX};
}

static struct bytes member_of(struct bytes object, const char *wanted, struct arena *arena)
{
    struct bytes name, value;
    for (struct json_reader reader = reader_at(object, arena);
         next_member(&reader, &name, &value);) {
        if (bytes_are(name, wanted)) {
            return value;
        }
    }
    return bytes_of_string("null");
}

static void write_row(struct bytes line, struct arena *arena, struct json *json)
{
    struct bytes row = member_of(line, "row", arena), parts[2];
    json_object_begin(json, NULL);
    json_raw(json, "stream", member_of(line, "stream", arena));
    json_raw(json, "rowtime", member_of(line, "rowtime", arena));
    for (size_t i = 0; i < 2; i++) {
        json_array_begin(json, i == 0 ? "columns" : "values");
        for (struct json_reader reader = reader_at(row, arena);
             next_member(&reader, &parts[0], &parts[1]);) {
            json_text(json, NULL, parts[i]);
        }
        json_array_end(json);
    }
    json_object_end(json);
}

static void take_change(struct query *query, struct bytes line, struct arena *arena)
{
    struct bytes change = member_of(line, "change", arena);
    bool has_key = bytes_are(change, "\"replace\"");
    uint64_t id = hash_bytes(hash_begin(), member_of(line, "stream", arena));
    id = hash_end(hash_bytes(id, member_of(line, has_key ? "key" : "row", arena)));
    if (!bytes_are(change, "\"add\"") && !current_remove(&query->current, id) && !has_key) {
        query->current.left_out -= query->current.left_out > 0;
    }
    if (!bytes_are(change, "\"remove\"")) {
        current_add(&query->current, id, line);
        query->progress.found++;
    }
    query->has_changes = true;
}

static void send_current(struct query *query)
{
    if (!query->has_changes) {
        return;
    }
    AUTO(arena_release) struct arena arena = {0};
    struct json *event = watch_event_begin(query->watch, "rows");
    json_array_begin(event, "rows");
    for (size_t i = 0; i < query->current.count; i++) {
        if (query->current.rows[i].text.size > 0) {
            write_row(buf_bytes(&query->current.rows[i].text), &arena, event);
        }
    }
    json_array_end(event);
    json_number(event, "skipped", query->current.left_out);
    json_bool(event, "is_current", true);
    watch_event_send(query->watch);
    query->has_changes = false;
}

static void take_line(struct query *query, struct bytes line)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes rest = line;
    struct bytes first = bytes_split(&rest, ':');
    if (bytes_are(first, "{\"change\"")) {
        take_change(query, line, &arena);
        return;
    }
    if (bytes_are(first, "{\"progress\"")) {
        (void)number_parse(member_of(rest, "records", &arena), &query->progress.records);
        (void)number_parse(member_of(rest, "window_closes_ms", &arena),
                           &query->progress.window_closes_ms);
        query->has_progress = true;
        if (!watch_is_congested(query->watch)) { /* here no change is half done */
            send_current(query);
        }
        return;
    }
    query->progress.found++;
    if (query->allowance == 0 || query->rows.out.size + line.size > EVENT_BYTES_MAX) {
        query->skipped++;
        query->allowance = query->has_end ? 0 : query->allowance;
    } else {
        query->allowance--;
        write_row(line, &arena, &query->rows);
    }
}

static void send_news(struct query *query)
{
    if (query->rows.out.size > 0 || query->skipped > 0) {
        struct json *event = watch_event_begin(query->watch, "rows");
        json_array_begin(event, "rows");
        json_raw(event, NULL, buf_bytes(&query->rows.out));
        json_array_end(event);
        json_number(event, "skipped", query->skipped);
        event->failed |= query->rows.failed;
        watch_event_send(query->watch);
        json_release(&query->rows);
        query->rows = (struct json){.compact = true};
        query->skipped = 0;
    }
    if (query->has_progress) {
        buf_consume(&query->child.err, query->noted);
        query->noted = query->child.err.size;
        query->progress.notes = buf_bytes(&query->child.err);
        watch_send_progress(query->watch, &query->progress);
        query->has_progress = false;
    }
    if (!query->has_end) {
        query->allowance = min_u64(ROWS_AT_ONCE, query->allowance + ROWS_PER_SEND);
    }
}

/* The newest lines stay, because the last one may be why it fails. */
static void trim_notes(struct query *query)
{
    struct buf *notes = &query->child.err;
    struct bytes rest = buf_bytes(notes);
    while (rest.size > NOTES_BYTES_MAX) {
        (void)bytes_split(&rest, '\n');
    }
    query->noted -= min_u64(query->noted, notes->size - rest.size);
    buf_consume(notes, notes->size - rest.size);
}

static void follow(struct query *query)
{
    struct subprocess *child = &query->child;
    uint64_t send_ms = 0;
    while (!watch_is_over(query->watch) && subprocess_read(child)) {
        struct bytes rest = buf_bytes(&child->out), line;
        while (line_take(&rest, &line)) {
            take_line(query, line);
        }
        buf_consume(&child->out, child->out.size - rest.size);
        trim_notes(query);
        if (child->out.size > LINE_BYTES_MAX) {
            call_fail(query->watch->call, FAULT_FAILED, "a row is too large for the console");
        }
        if (clock_steady_ms() >= send_ms && !watch_is_congested(query->watch)) {
            send_ms = clock_steady_ms() + SEND_EVERY_MS;
            send_news(query);
        }
    }
    if (!watch_is_over(query->watch)) {
        subprocess_finish(child, query->watch->call);
    }
    send_current(query);
    send_news(query);
}

static void run_query(struct watch *watch, struct call *call)
{
    struct query query = {
        .watch = watch, .rows.compact = true, .allowance = ROWS_AT_ONCE, .progress.bytes = UNKNOWN};
    struct params params = {0};
    struct command_line line;
    struct error error;
    for (size_t i = 0; i < call->params.count; i++) {
        const struct param *param = &call->params.list[i];
        if (strcmp(param->name, "live") != 0 && strcmp(param->name, "watch") != 0) {
            params.list[params.count++] = *param;
        }
        query.has_end |= strcmp(param->name, "until") == 0 ||
                         (strcmp(param->name, "until_now") == 0 && param->number != 0);
    }
    if (command_line_build(
            "weir sql - --json --progress --changes --uncounted --memory=64 --disk=0 <{sql}",
            &params, &call->arena, &line, &error) != STATUS_OK) {
        call_fail(call, FAULT_INVALID, "%s", error.text);
    } else if (subprocess_start(&query.child, call, &line, QUERY_REQUEST_MS)) {
        call_reply(call);
        follow(&query);
    }
    subprocess_release(&query.child);
    json_release(&query.rows);
    current_release(&query.current);
}

void handle_query(struct call *call)
{
    AUTO(watch_end) struct watch watch = {0};
    if (!watch_attach(&watch, call) || !call_require_controller(call)) {
        return;
    }
    if (!sessions_take_quota(&call->console->sessions, call->session, QUOTA_QUERIES,
                             SESSION_QUERIES_MAX, USER_QUERIES_MAX)) {
        call_fail(call, FAULT_TOO_MANY,
                  "this session already runs %d queries, or its user %d: stop one",
                  SESSION_QUERIES_MAX, USER_QUERIES_MAX);
        return;
    }
    if (quota_take(&call->console->queries, QUERIES_MAX)) {
        run_query(&watch, call);
        call->console->queries--;
    } else {
        call_fail(call, FAULT_TOO_MANY,
                  "the console already runs %d queries: try again later, or use weir sql",
                  QUERIES_MAX);
    }
    call->session->quotas[QUOTA_QUERIES]--;
}
