/* A file of records instead of a stream: docs/using/analytics.md describes its lines. */
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/array.h"
#include "base/crc32c.h"
#include "base/json_reader.h"
#include "lib/sql/task/task.h"

enum { TEXT_BYTES = 16 << 20 };

struct line { /* a row that was given, in `text` */
    int64_t time;
    size_t number, at, size;
};

struct replay {
    struct plan *plan;
    struct task *task;
    struct arena arena; /* of writers */
    struct arena texts; /* of the lines that are read */
    struct record_writer **writers;
    struct json text;
    struct line *lines;
    size_t count, capacity, line_number;
    bool has_failed, has_ended; /* "until" was there */
    bool (*write)(void *context, struct bytes lines);
    void *context;
    bool is_cut; /* nobody takes more */
    char error[320];
};

/* ---- lines out ---- */

static int compare(const void *left, const void *right)
{
    const struct line *a = left, *b = right;
    int order = (a->time > b->time) - (a->time < b->time);
    return order ? order : (a->number > b->number) - (a->number < b->number);
}

/* Rows of all streams, by their times. */
static void write_lines(struct replay *replay)
{
    if (replay->count > 0 && !replay->plan->is_select_final) {
        array_sort(replay->lines, replay->count, sizeof(*replay->lines), compare);
    }
    for (size_t i = 0; i < replay->count && !replay->is_cut; i++) {
        const struct line *line = &replay->lines[i];
        replay->is_cut =
            !replay->write(replay->context, bytes_of(replay->text.out.data + line->at, line->size));
    }
    replay->count = 0;
    replay->text.out.size = 0;
}

static void on_output(void *context, size_t stream, const struct batch *rows)
{
    struct replay *replay = context;
    for (size_t row = 0; row < rows->count; row++) {
        if (!ARRAY_ROOM(replay->lines, replay->count, replay->capacity)) {
            replay->text.failed = true;
            return;
        }
        struct json *json = &replay->text;
        size_t at = json->out.size;
        char time[TIME_TEXT_BYTES];
        json->needs_comma = false;
        (void)time_print(TYPE_TIMESTAMP, batch_time(rows, row), time);
        json_object_begin(json, NULL);
        json_text(json, "stream", replay->plan->streams[stream].name);
        json_string(json, "rowtime", time);
        json_key(json, bytes_of_string("row"));
        bool is_deletion = row_is_deletion(&replay->plan->streams[stream], rows, row);
        (is_deletion ? record_write_deletion : record_write)(replay->writers[stream], rows, row,
                                                             COLUMN_FIRST, json);
        json_object_end(json);
        json->failed |= buf_append(&json->out, "\n", 1) != STATUS_OK;
        replay->lines[replay->count] =
            (struct line){operator_clock(replay->plan->streams[stream].op, batch_time(rows, row)),
                          replay->count, at, json->out.size - at};
        replay->count++;
    }
    if (replay->text.out.size > TEXT_BYTES) { /* one window may give more than there is memory */
        write_lines(replay);
    }
}

struct replay *replay_new(struct plan *plan, const struct task_limits *limits,
                          bool (*write)(void *context, struct bytes lines), void *context)
{
    struct replay *replay = calloc(1, sizeof(*replay));
    if (!replay) {
        return NULL;
    }
    replay->plan = plan;
    replay->text.compact = true;
    replay->write = write;
    replay->context = context;
    replay->task = task_new(plan, limits, on_output, replay);
    replay->writers =
        arena_take(&replay->arena, (plan->stream_count + 1) * sizeof(struct record_writer *));
    for (size_t i = 0; replay->writers && i < plan->stream_count; i++) {
        const struct plan_output *output = plan->streams[i].outputs;
        const struct record_format json = {.kind = RECORD_JSON,
                                           .has_iso_times = output && output->format.has_iso_times};
        replay->writers[i] = record_writer_new(&replay->arena, &json, plan->streams[i].columns,
                                               plan->streams[i].count);
    }
    if (!replay->task || replay->arena.failed) {
        replay_free(replay);
        return NULL;
    }
    return replay;
}

void replay_free(struct replay *replay)
{
    if (replay) {
        task_free(replay->task);
        arena_release(&replay->arena);
        arena_release(&replay->texts);
        json_release(&replay->text);
        free(replay->lines);
        free(replay);
    }
}

const char *replay_error(const struct replay *replay)
{
    return replay->error;
}

/* ---- lines in ---- */

struct given {
    struct bytes at, created, key, input, table, until, data, shard, sequence_number, hash_first,
        hash_last;
};

static bool read_given(struct replay *replay, struct bytes line, struct given *out)
{
    struct json_reader json = {line.data, line.data + line.size, &replay->texts, 0, JSON_DEPTH_MAX};
    const struct {
        const char *name;
        struct bytes *value;
    } members[] = {{"at", &out->at},
                   {"key", &out->key},
                   {"input", &out->input},
                   {"table", &out->table},
                   {"until", &out->until},
                   {"data", &out->data},
                   {"created", &out->created},
                   {"shard", &out->shard},
                   {"sequence_number", &out->sequence_number},
                   {"hash_first", &out->hash_first},
                   {"hash_last", &out->hash_last}};
    if (!json_take(&json, '{')) {
        return false;
    }
    do {
        struct bytes name = {0}, ignored, *value = &ignored;
        if (json_read_name(&json, &name) != STATUS_OK) {
            return false;
        }
        for (size_t i = 0; i < sizeof(members) / sizeof(members[0]); i++) {
            value = bytes_equal(name, bytes_of_string(members[i].name)) ? members[i].value : value;
        }
        bool is_text = json_peek(&json) == '"';
        const uint8_t *from = json.at;
        if ((is_text ? json_read_string(&json, value) : json_skip(&json)) != STATUS_OK) {
            return false;
        }
        if (!is_text) {
            *value = bytes_of(from, (size_t)(json.at - from));
        }
    } while (json_take(&json, ','));
    return json_take(&json, '}') && json_peek(&json) == 0;
}

static bool fail(struct replay *replay, const char *text, struct bytes name)
{
    (void)snprintf(replay->error, sizeof(replay->error), "line %zu: %s%.*s", replay->line_number,
                   text, (int)(name.size > 128 ? 128 : name.size),
                   name.data ? (const char *)name.data : "");
    replay->has_failed = true;
    return false;
}

/* The input or table of that name, or else of that name in another case; SIZE_MAX: none. */
static size_t find_named(const struct plan *plan, bool is_table, struct bytes wanted)
{
    size_t found = SIZE_MAX;
    for (size_t i = 0; i < (is_table ? plan->table_count : plan->input_count); i++) {
        struct bytes name =
            is_table ? plan->tables[i].name : plan->streams[plan->inputs[i].stream].name;
        if (bytes_equal(name, wanted)) {
            return i;
        }
        if (name.size == wanted.size &&
            strncasecmp((const char *)name.data, (const char *)wanted.data, name.size) == 0) {
            found = i;
        }
    }
    return found;
}

static bool put_table(struct replay *replay, const struct given *given)
{
    size_t table = find_named(replay->plan, true, given->table);
    if (table == SIZE_MAX) {
        return fail(replay, "there is no reference table ", given->table);
    }
    task_put_table(replay->task, table, given->data);
    return true;
}

/* A shard that has only a name is one among an unknown number. */
static bool find_range(struct replay *replay, const struct given *given, struct shard_range *out)
{
    if (given->hash_first.data || given->hash_last.data) {
        const char *first = (const char *)arena_copy(&replay->texts, given->hash_first).data;
        const char *last = (const char *)arena_copy(&replay->texts, given->hash_last).data;
        return first && last && shard_range_parse(first, last, out);
    }
    if (given->shard.data) {
        out->first = crc32c(0, given->shard.data, given->shard.size);
        out->end = out->first + 1;
    }
    return true;
}

static bool put_record(struct replay *replay, const struct given *given)
{
    struct task_record record = {.key = given->key,
                                 .data = given->data,
                                 .sequence_number = given->sequence_number,
                                 .shard = given->shard};
    size_t input = given->input.data ? find_named(replay->plan, false, given->input) : 0;
    if (replay->plan->input_count == 0) {
        return fail(replay, "the application has no input", bytes_of(NULL, 0));
    }
    if (input == SIZE_MAX) {
        return fail(replay, "there is no input ", given->input);
    }
    if (!time_parse(TYPE_TIMESTAMP, given->at, &record.time_ms)) {
        return fail(replay, "\"at\" must be a time such as 2026-03-01 10:00:00.000, but is ",
                    given->at);
    }
    if (record.time_ms < task_time(replay->task)) {
        return fail(replay, "the records are not in time order: ", given->at);
    }
    if (task_needs_ranges(replay->task) && !find_range(replay, given, &record.range)) {
        return fail(replay, "\"hash_first\" and \"hash_last\" must be the hash keys of a shard",
                    bytes_of(NULL, 0));
    }
    struct record_parts parts = {.key = given->key, .partition = -1, .offset = -1};
    if (given->created.data && !time_parse(TYPE_TIMESTAMP, given->created, &parts.created_ms)) {
        return fail(replay, "\"created\" must be a time, but is ", given->created);
    }
    record.parts = given->created.data ? &parts : NULL;
    task_put(replay->task, input, &record);
    return true;
}

static bool put_line(struct replay *replay, struct bytes line)
{
    struct given given = {0};
    replay->line_number++;
    if (line.size > 0 && line.data[line.size - 1] == '\r') {
        line.size--;
    }
    if (line.size == 0 || replay->has_ended) {
        return true;
    }
    if (!read_given(replay, line, &given)) {
        return fail(replay, "expected an object with \"at\", \"key\" and \"data\"",
                    bytes_of(NULL, 0));
    }
    if (given.until.data) {
        int64_t until;
        if (!time_parse(TYPE_TIMESTAMP, given.until, &until)) {
            return fail(replay, "\"until\" must be a time, but is ", given.until);
        }
        task_settle(replay->task, until);
        replay->has_ended = true;
        return true;
    }
    return given.table.data ? put_table(replay, &given) : put_record(replay, &given);
}

static bool write_all(struct replay *replay)
{
    const char *failure = task_failure(replay->task);
    failure = replay->text.failed ? "out of memory" : failure;
    if (failure) {
        (void)snprintf(replay->error, sizeof(replay->error), "%s", failure);
        return false;
    }
    write_lines(replay);
    arena_release(&replay->texts);
    return !replay->is_cut;
}

bool replay_lines(struct replay *replay, struct bytes lines)
{
    while (lines.size > 0 && !replay->has_failed) {
        const uint8_t *end = memchr(lines.data, '\n', lines.size);
        size_t size = end ? (size_t)(end - lines.data) : lines.size;
        if (!put_line(replay, bytes_of(lines.data, size))) {
            return false;
        }
        size += end != NULL;
        lines = bytes_of(lines.data + size, lines.size - size);
    }
    if (!replay->has_ended) {
        task_settle(replay->task, task_time(replay->task));
    }
    return write_all(replay);
}

bool replay_end(struct replay *replay)
{
    if (!replay->has_ended || replay->plan->is_select_final) {
        task_finish(replay->task);
    }
    return write_all(replay);
}
