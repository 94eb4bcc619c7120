#include "apps/analytics/definition/definition.h"

#include <stdio.h>

#include "base/json_reader.h"
#include "lib/analytics/fence.h"

static const char *const places[] = {"text", "now", "trim-horizon"};

static void write_sql(const struct definition_body *body, struct json *out)
{
    struct arena arena = {0};
    json_text(out, "sql",
              body->revision >= SQL_FENCE_REVISION ? sql_with_fence(&arena, body->sql) : body->sql);
    out->failed |= arena.failed;
    arena_release(&arena);
}

void partial_totals_write(const struct partial_totals list[PARTIAL_TOTALS_MAX], struct json *out)
{
    if (list[0].version == 0) {
        return;
    }
    json_array_begin(out, "partial_totals");
    for (size_t i = 0; i < PARTIAL_TOTALS_MAX && list[i].version != 0; i++) {
        json_object_begin(out, NULL);
        json_signed(out, "version", list[i].version);
        json_signed(out, "since_ms", list[i].since_ms);
        json_object_end(out);
    }
    json_array_end(out);
}

static void write_handover(const struct handover *handover, struct json *out)
{
    if (handover->generations.size > 0) {
        json_signed(out, "reread_ms", handover->reread_ms);
        json_signed(out, "rewind_ms", handover->rewind_ms);
        json_signed(out, "held_ms", handover->held_ms);
        json_number(out, "holds_open", handover->holds_open);
        json_text(out, "generations", handover->generations);
    }
    if (handover->state_from_ms != 0) {
        json_signed(out, "state_from_ms", handover->state_from_ms);
    }
    if (handover->mixed_ms != 0) {
        json_signed(out, "mixed_ms", handover->mixed_ms);
    }
    if (handover->retired.size > 0) {
        json_text(out, "retired", handover->retired);
    }
    if (handover->expired != 0) {
        json_number(out, "expired", handover->expired);
    }
    partial_totals_write(handover->partial, out);
}

void definition_write(const struct definition_body *body, struct json *out)
{
    json_object_begin(out, NULL);
    write_sql(body, out);
    json_string(out, "from", places[body->from]);
    json_number(out, "begin", body->begin);
    json_signed(out, "since_ms", body->since_ms);
    json_number(out, "by_shard", body->by_shard);
    json_number(out, "revision", body->revision);
    write_handover(&body->handover, out);
    if (body->reads.size > 0 || body->writes.size > 0) {
        json_text(out, "reads", body->reads);
        json_text(out, "writes", body->writes);
    }
    if (body->loss_version > 0) {
        json_number(out, "loss_version", body->loss_version);
    }
    if (body->repeats_version > 0) {
        json_number(out, "repeats_version", body->repeats_version);
    }
    if (body->lossless_ms != 0) {
        json_signed(out, "lossless_ms", body->lossless_ms);
    }
    if (body->lossy_update > 0) {
        json_number(out, "lossy_update", body->lossy_update);
    }
    if (body->api.size > 0) {
        json_text(out, "api", body->api);
    }
    if (body->parallelism.tasks > 0) {
        json_number(out, "tasks", body->parallelism.tasks);
        json_number(out, "compute_tasks", body->parallelism.compute);
    }
    json_array_begin(out, "tables");
    for (size_t i = 0; i < body->table_count; i++) {
        const struct stored_table *stored = &body->stored[i];
        if (stored->stream[0] == '\0') {
            json_text(out, NULL, body->tables[i]);
            continue;
        }
        /* Older releases reject an object here, and so never run with an empty table. */
        json_object_begin(out, NULL);
        json_string(out, "stream", stored->stream);
        json_number(out, "size", stored->size);
        json_number(out, "checksum", stored->checksum);
        json_object_end(out);
    }
    json_array_end(out);
    json_object_end(out);
}

/* ---- reading ---- */

struct member {
    const char *name;
    struct bytes *text;
    int64_t *number;
    enum status (*element)(struct json_reader *json, void *context); /* of an array */
    void *context;
};

static enum status read_array(struct json_reader *json, const struct member *member)
{
    if (!json_take(json, '[')) {
        return STATUS_CORRUPT;
    }
    while (!json_take(json, ']')) {
        if (member->element(json, member->context) != STATUS_OK) {
            return STATUS_CORRUPT;
        }
        (void)json_take(json, ',');
    }
    return STATUS_OK;
}

static enum status read_value(struct json_reader *json, const struct member *member)
{
    struct json_decimal number;
    if (member && member->text && json_peek(json) == '"') {
        return json_read_string(json, member->text);
    }
    uint8_t first = json_peek(json);
    if (member && member->number && (first == '-' || (first >= '0' && first <= '9'))) {
        enum status status = json_read_number(json, &number);
        *member->number = status == STATUS_OK ? json_integer(&number, 0) : 0;
        return status;
    }
    return member && member->element ? read_array(json, member) : json_skip(json);
}

static enum status read_object(struct json_reader *json, const struct member *members,
                               size_t count);

static enum status read_stored(struct json_reader *json, struct stored_table *out)
{
    struct bytes stream = {0};
    int64_t size = 0, checksum = 0;
    const struct member members[] = {{.name = "stream", .text = &stream},
                                     {.name = "size", .number = &size},
                                     {.name = "checksum", .number = &checksum}};
    if (read_object(json, members, 3) != STATUS_OK || stream.size == 0 ||
        stream.size >= sizeof(out->stream) || size <= 0 || size > TABLE_BYTES_MAX) {
        return STATUS_CORRUPT;
    }
    *out = (struct stored_table){.size = (uint32_t)size, .checksum = (uint32_t)checksum};
    memcpy(out->stream, stream.data, stream.size);
    return STATUS_OK;
}

static enum status read_table(struct json_reader *json, void *context)
{
    struct definition_body *out = context;
    if (out->table_count == DEFINITION_TABLES_MAX) {
        return STATUS_CORRUPT;
    }
    size_t i = out->table_count++;
    return json_peek(json) == '"' ? json_read_string(json, &out->tables[i])
                                  : read_stored(json, &out->stored[i]);
}

static enum status read_partial_totals(struct json_reader *json, void *context)
{
    struct partial_totals *list = context, *out = list;
    while (out < list + PARTIAL_TOTALS_MAX - 1 && out->version != 0) {
        out++;
    }
    const struct member members[] = {{.name = "version", .number = &out->version},
                                     {.name = "since_ms", .number = &out->since_ms}};
    return read_object(json, members, 2);
}

/* Members that nobody knows are those of a newer version. */
static enum status read_object(struct json_reader *json, const struct member *members, size_t count)
{
    if (!json_take(json, '{')) {
        return STATUS_CORRUPT;
    }
    do {
        struct bytes name = {0};
        const struct member *member = NULL;
        if (json_read_name(json, &name) != STATUS_OK) {
            return STATUS_CORRUPT;
        }
        for (size_t i = 0; i < count; i++) {
            member = bytes_equal(name, bytes_of_string(members[i].name)) ? &members[i] : member;
        }
        if (read_value(json, member) != STATUS_OK) {
            return STATUS_CORRUPT;
        }
    } while (json_take(json, ','));
    return json_take(json, '}') ? STATUS_OK : STATUS_CORRUPT;
}

static enum status read_members(struct bytes text, struct arena *arena,
                                const struct member *members, size_t count)
{
    struct json_reader json = {text.data, text.data + text.size, arena, 0, JSON_DEPTH_MAX};
    return read_object(&json, members, count);
}

enum status definition_read(struct bytes text, struct arena *arena, struct definition_body *out)
{
    struct bytes from = {0};
    int64_t begin = 0, since_ms = 0, by_shard = 0, revision = 0, holds_open = 0;
    int64_t tasks = 0, compute = 0, loss_version = 0, repeats_version = 0;
    int64_t lossy_update = 0, expired = 0;
    const struct member members[] = {
        {.name = "sql", .text = &out->sql},
        {.name = "api", .text = &out->api},
        {.name = "from", .text = &from},
        {.name = "begin", .number = &begin},
        {.name = "since_ms", .number = &since_ms},
        {.name = "by_shard", .number = &by_shard},
        {.name = "revision", .number = &revision},
        {.name = "loss_version", .number = &loss_version},
        {.name = "repeats_version", .number = &repeats_version},
        {.name = "lossless_ms", .number = &out->lossless_ms},
        {.name = "lossy_update", .number = &lossy_update},
        {.name = "reread_ms", .number = &out->handover.reread_ms},
        {.name = "state_from_ms", .number = &out->handover.state_from_ms},
        {.name = "mixed_ms", .number = &out->handover.mixed_ms},
        {.name = "rewind_ms", .number = &out->handover.rewind_ms},
        {.name = "held_ms", .number = &out->handover.held_ms},
        {.name = "holds_open", .number = &holds_open},
        {.name = "reads", .text = &out->reads},
        {.name = "writes", .text = &out->writes},
        {.name = "tasks", .number = &tasks},
        {.name = "compute_tasks", .number = &compute},
        {.name = "tables", .element = read_table, .context = out},
        {.name = "expired", .number = &expired},
        {.name = "partial_totals",
         .element = read_partial_totals,
         .context = out->handover.partial},
        {.name = "retired", .text = &out->handover.retired},
        {.name = "generations", .text = &out->handover.generations}};
    *out = (struct definition_body){0};
    enum status status = read_members(text, arena, members, sizeof(members) / sizeof(members[0]));
    out->parallelism = (struct parallelism){(uint32_t)tasks, (uint32_t)compute};
    out->handover.holds_open = holds_open != 0;
    out->handover.expired = (uint32_t)expired;
    bool has_fence = sql_without_fence(out->sql).size < out->sql.size;
    out->sql = sql_without_fence(out->sql);
    /* weirctl of 557dabd writes a body back without its revision. */
    out->revision = has_fence && revision == 0 ? SQL_FENCE_REVISION : (uint32_t)revision;
    out->loss_version = (uint32_t)loss_version;
    out->repeats_version = (uint32_t)repeats_version;
    out->lossy_update = (uint32_t)lossy_update;
    out->by_shard = by_shard != 0;
    out->since_ms = since_ms;
    out->begin = (uint32_t)begin;
    for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
        out->from =
            bytes_equal(from, bytes_of_string(places[i])) ? (enum definition_from)i : out->from;
    }
    return status == STATUS_OK && (out->sql.size > 0 || out->api.size > 0) ? STATUS_OK
                                                                           : STATUS_CORRUPT;
}

bool trouble_of_1_0_is_advice(const char *trouble)
{
    static const char prefix[] = "scaling is refused: ";
    return strncmp(trouble, prefix, sizeof(prefix) - 1) == 0;
}

bool report_is_blocked(const struct definition_report *report)
{
    return report->trouble[0] != '\0' && !report->is_advice;
}

void definition_report_write(const struct definition_report *report, struct json *out)
{
    json_object_begin(out, NULL);
    json_number(out, "records", report->records);
    json_number(out, "errors", report->errors);
    json_number(out, "put", report->put);
    json_number(out, "gaps", report->gaps);
    json_number(out, "gap_ms", report->gap_ms);
    json_signed(out, "time_ms", report->time_ms);
    json_number(out, "version", report->version);
    json_signed(out, "from_ms", report->from_ms);
    json_number(out, "revision", DEFINITION_REVISION);
    json_string(out, "trouble", report->trouble);
    json_number(out, "is_advice", report->is_advice);
    json_number(out, "is_undrained", report->is_undrained);
    json_number(out, "spared", report->spared);
    json_number(out, "lacks_correction", report->lacks_correction);
    json_number(out, "millicores_wanted", report->millicores_wanted);
    json_array_begin(out, "tasks");
    for (size_t i = 0; i < report->task_count; i++) {
        const struct task_report *task = &report->tasks[i];
        json_object_begin(out, NULL);
        json_number(out, "stage", task->stage);
        json_string(out, "worker", task->worker);
        json_number(out, "millicores", task->millicores);
        json_number(out, "records", task->records);
        json_number(out, "spilled_bytes", task->spilled_bytes);
        json_signed(out, "time_ms", task->time_ms);
        json_object_end(out);
    }
    json_array_end(out);
    json_object_end(out);
}

static void copy_text(struct bytes text, char *out, size_t size)
{
    (void)snprintf(out, size, "%.*s", (int)text.size, text.size > 0 ? (const char *)text.data : "");
}

static enum status read_task(struct json_reader *json, void *context)
{
    struct definition_report *report = context;
    if (report->task_count == APPLICATION_TASKS_MAX) {
        return json_skip(json);
    }
    struct task_report *task = &report->tasks[report->task_count++];
    struct bytes worker = {0};
    int64_t stage = 0, millicores = 0, records = 0, spilled = 0;
    const struct member members[] = {{.name = "stage", .number = &stage},
                                     {.name = "worker", .text = &worker},
                                     {.name = "millicores", .number = &millicores},
                                     {.name = "spilled_bytes", .number = &spilled},
                                     {.name = "records", .number = &records},
                                     {.name = "time_ms", .number = &task->time_ms}};
    enum status status = read_object(json, members, sizeof(members) / sizeof(members[0]));
    task->stage = (enum task_stage)stage;
    task->millicores = (uint32_t)millicores;
    task->spilled_bytes = (uint64_t)spilled;
    task->records = (uint64_t)records;
    copy_text(worker, task->worker, sizeof(task->worker));
    return status;
}

enum status definition_report_read(struct bytes text, struct arena *arena,
                                   struct definition_report *out)
{
    int64_t records = 0, errors = 0, put = 0, version = 0, wanted = 0, gaps = 0;
    int64_t revision = 0, spared = 0;
    int64_t is_advice = -1, is_undrained = 0, lacks_correction = 0;
    struct bytes trouble = {0};
    const struct member members[] = {{.name = "records", .number = &records},
                                     {.name = "errors", .number = &errors},
                                     {.name = "put", .number = &put},
                                     {.name = "gaps", .number = &gaps},
                                     {.name = "time_ms", .number = &out->time_ms},
                                     {.name = "version", .number = &version},
                                     {.name = "from_ms", .number = &out->from_ms},
                                     {.name = "revision", .number = &revision},
                                     {.name = "is_advice", .number = &is_advice},
                                     {.name = "is_undrained", .number = &is_undrained},
                                     {.name = "spared", .number = &spared},
                                     {.name = "lacks_correction", .number = &lacks_correction},
                                     {.name = "trouble", .text = &trouble},
                                     {.name = "millicores_wanted", .number = &wanted},
                                     {.name = "tasks", .element = read_task, .context = out}};
    *out = (struct definition_report){0};
    enum status status = read_members(text, arena, members, sizeof(members) / sizeof(members[0]));
    out->records = (uint64_t)records;
    out->errors = (uint64_t)errors;
    out->gaps = (uint64_t)gaps;
    out->revision = (uint32_t)revision;
    out->put = (uint64_t)put;
    out->version = (uint32_t)version;
    out->millicores_wanted = (uint32_t)wanted;
    copy_text(trouble, out->trouble, sizeof(out->trouble));
    out->is_advice = is_advice < 0 ? trouble_of_1_0_is_advice(out->trouble) : is_advice != 0;
    out->is_undrained = is_undrained != 0;
    out->spared = (uint32_t)spared;
    out->lacks_correction = lacks_correction != 0;
    return status;
}

/* ---- positions ---- */

/* A note has ENTRY_BYTES for each position, and behind them a byte for each with from_ms. Releases up
 * to 557dabd take as many whole entries as there are, so they overlook those bytes, and write none. */
enum { ENTRY_BYTES = POSITION_BYTES - 1 };
_Static_assert((int)POSITIONS_MAX < (int)ENTRY_BYTES,
               "the bytes behind the entries must not make another");

/* From 1 second for code 1 on, eight codes for each doubling. */
static int64_t distance_of(uint8_t code)
{
    return ((int64_t)(8 + (code - 1) % 8) << (code - 1) / 8) * 125;
}

static uint8_t code_of(const struct position *position)
{
    uint8_t code = position->from_ms != 0;
    while (code > 0 && code < UINT8_MAX &&
           position->time_ms - distance_of(code) > position->from_ms) {
        code++;
    }
    return code;
}

size_t positions_write(const struct position *positions, size_t count,
                       uint8_t out[POSITIONS_MAX * POSITION_BYTES])
{
    for (size_t i = 0; i < count; i++) {
        uint8_t *at = out + i * ENTRY_BYTES;
        put_u64(at, positions[i].id);
        put_u32(at + 8, positions[i].begin);
        put_u64(at + 12, (uint64_t)positions[i].time_ms);
        out[count * ENTRY_BYTES + i] = code_of(&positions[i]);
    }
    return count * POSITION_BYTES;
}

size_t positions_read(struct bytes note, struct position out[POSITIONS_MAX])
{
    size_t count = note.size / ENTRY_BYTES;
    count = count < POSITIONS_MAX ? count : POSITIONS_MAX;
    for (size_t i = 0; i < count; i++) {
        const uint8_t *at = note.data + i * ENTRY_BYTES;
        uint8_t code = note.size == count * POSITION_BYTES ? note.data[count * ENTRY_BYTES + i] : 0;
        out[i] = (struct position){get_u64(at), get_u32(at + 8), (int64_t)get_u64(at + 12), 0};
        if (code > 0) {
            int64_t distance = distance_of(code);
            out[i].from_ms =
                code < UINT8_MAX && out[i].time_ms > distance ? out[i].time_ms - distance : 1;
        }
    }
    return count;
}
