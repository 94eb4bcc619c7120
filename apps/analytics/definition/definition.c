#include "apps/analytics/definition/definition.h"

#include <stdio.h>

#include "base/formats.h"
#include "base/json_reader.h"
#include "lib/analytics/fence.h"

_Static_assert((int)DEFINITION_REVISION == (int)FORMAT_SQL_RULES, "raise both together");

static const char *const places[] = {"text", "now", "trim-horizon"};

/* ---- JSON ---- */

/* One function for each struct both writes and reads it, so the two cannot differ. To read, it is
 * called for each member of the text, and takes that one. A member that it does not take is of a
 * newer version. */
struct codec {
    struct json *out; /* NULL: it reads */
    struct json_reader in;
    struct bytes name; /* of the present member */
    bool is_untaken, failed;
};

/* `starts`: the characters with which its value may begin; NULL: any. */
static bool take_member(struct codec *c, const char *name, const char *starts)
{
    bool takes = c->is_untaken && bytes_equal(c->name, bytes_of_string(name)) &&
                 (!starts || strchr(starts, json_peek(&c->in)));
    c->is_untaken &= !takes;
    return takes;
}

/* Returns `value`, unless it has read another. */
static int64_t code_number(struct codec *c, const char *name, int64_t value)
{
    struct json_decimal number = {0};
    if (c->out) {
        json_signed(c->out, name, value);
    } else if (take_member(c, name, "-0123456789")) {
        c->failed |= json_read_number(&c->in, &number) != STATUS_OK;
        return json_integer(&number, 0);
    }
    return value;
}
#define NUMBER(c, name, field) ((field) = (__typeof__(field))code_number(c, name, (int64_t)(field)))
/* These are not written if they are 0, or empty. */
#define OPTIONAL_NUMBER(c, name, field) \
    ((c)->out && (field) == 0 ? (void)0 : (void)NUMBER(c, name, field))
#define OPTIONAL_TEXT(c, name, field) \
    ((c)->out && (field).size == 0 ? (void)0 : code_text(c, name, &(field)))

/* `name` is NULL in an array. */
static void code_text(struct codec *c, const char *name, struct bytes *text)
{
    if (c->out) {
        json_text(c->out, name, *text);
    } else if (!name || take_member(c, name, "\"")) {
        c->failed |= json_read_string(&c->in, text) != STATUS_OK;
    }
}

/* False: what it has read was cut. */
static bool code_string(struct codec *c, const char *name, char *string, size_t room)
{
    struct bytes text = bytes_of_string(string);
    code_text(c, name, &text);
    if (text.data != (const uint8_t *)string) {
        (void)snprintf(string, room, "%.*s", (int)text.size,
                       text.size > 0 ? (const char *)text.data : "");
    }
    return text.size < room;
}

/* For a loop over an array from `i` = 0 on. `writes`: there is such an element to write. */
static bool has_element(struct codec *c, const char *name, size_t i, bool writes)
{
    if (c->out) {
        if (i == 0) {
            json_array_begin(c->out, name);
        }
        if (!writes) {
            json_array_end(c->out);
        }
        return writes;
    }
    if (i == 0 && !take_member(c, name, NULL)) {
        return false;
    }
    c->failed |= !json_take(&c->in, i == 0 ? '[' : ',') && i == 0;
    return !c->failed && !json_take(&c->in, ']');
}

static void code_object(struct codec *c, void (*code)(struct codec *c, void *object), void *object)
{
    if (c->out) {
        json_object_begin(c->out, NULL);
        code(c, object);
        json_object_end(c->out);
        return;
    }
    c->failed |= !json_take(&c->in, '{');
    do {
        c->failed |= json_read_name(&c->in, &c->name) != STATUS_OK;
        c->is_untaken = !c->failed;
        code(c, object);
        c->failed |= c->is_untaken && json_skip(&c->in) != STATUS_OK;
        c->is_untaken = false;
    } while (!c->failed && json_take(&c->in, ','));
    c->failed |= !json_take(&c->in, '}');
}

/* ---- bodies ---- */

static void code_stored(struct codec *c, void *object)
{
    struct stored_table *table = object;
    c->failed |= !code_string(c, "stream", table->stream, sizeof(table->stream));
    const int64_t size = code_number(c, "size", table->size);
    table->size = size > 0 && size <= TABLE_BYTES_MAX ? (uint32_t)size : 0;
    NUMBER(c, "checksum", table->checksum);
}

/* Older releases reject an object here, and so never run with an empty table. */
static void code_tables(struct codec *c, struct definition_body *body)
{
    for (size_t i = 0; has_element(c, "tables", i, i < body->table_count); i++) {
        if (i == DEFINITION_TABLES_MAX) {
            c->failed = true;
            return;
        }
        struct stored_table *stored = &body->stored[i];
        body->table_count += i == body->table_count;
        if (c->out ? stored->stream[0] == '\0' : json_peek(&c->in) == '"') {
            code_text(c, NULL, &body->tables[i]);
        } else {
            code_object(c, code_stored, stored);
            c->failed |= stored->stream[0] == '\0' || stored->size == 0;
        }
    }
}

static void code_partial(struct codec *c, void *object)
{
    struct partial_totals *totals = object;
    NUMBER(c, "version", totals->version);
    NUMBER(c, "since_ms", totals->since_ms);
}

static void code_partials(struct codec *c, struct partial_totals list[PARTIAL_TOTALS_MAX])
{
    for (size_t i = 0;
         (!c->out || list[0].version != 0) &&
         has_element(c, "partial_totals", i, i < PARTIAL_TOTALS_MAX && list[i].version != 0);
         i++) {
        code_object(c, code_partial,
                    i < PARTIAL_TOTALS_MAX ? &list[i] : &(struct partial_totals){0});
    }
}

void partial_totals_write(const struct partial_totals list[PARTIAL_TOTALS_MAX], struct json *out)
{
    struct partial_totals copy[PARTIAL_TOTALS_MAX];
    code_partials(&(struct codec){.out = out}, memcpy(copy, list, sizeof(copy)));
}

/* What definition_given() needs under the newest rules. */
static void code_given(struct codec *c, struct definition_body *body)
{
    OPTIONAL_NUMBER(c, "keeps_standard", body->keeps_standard);
    OPTIONAL_TEXT(c, "forms", body->forms);
    OPTIONAL_NUMBER(c, "is_old_text", body->is_old_text);
    if (!c->out || body->revision >= SQL_RULES_9) { /* the controllers know a new writer by it */
        NUMBER(c, "clock_resets", body->clock_resets);
    }
}

static void code_start(struct codec *c, struct start_times *start)
{
    OPTIONAL_NUMBER(c, "read_ms", start->read_ms);
    OPTIONAL_NUMBER(c, "results_ms", start->results_ms);
    OPTIONAL_NUMBER(c, "totals_ms", start->totals_ms);
    OPTIONAL_NUMBER(c, "whole_ms", start->whole_ms);
    OPTIONAL_NUMBER(c, "whole_event_ms", start->whole_event_ms);
}

static void code_body(struct codec *c, void *object)
{
    struct definition_body *body = object;
    struct handover *handover = &body->handover;
    struct bytes from = bytes_of_string(places[body->from]);
    code_text(c, "sql", &body->sql);
    code_text(c, "from", &from);
    for (size_t i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
        body->from =
            bytes_equal(from, bytes_of_string(places[i])) ? (enum definition_from)i : body->from;
    }
    NUMBER(c, "begin", body->begin);
    NUMBER(c, "since_ms", body->since_ms);
    NUMBER(c, "by_shard", body->by_shard);
    NUMBER(c, "revision", body->revision);
    if (!c->out || handover->generations.size > 0) {
        NUMBER(c, "reread_ms", handover->reread_ms);
        NUMBER(c, "rewind_ms", handover->rewind_ms);
        NUMBER(c, "held_ms", handover->held_ms);
        NUMBER(c, "holds_open", handover->holds_open);
        code_text(c, "generations", &handover->generations);
    }
    OPTIONAL_NUMBER(c, "state_from_ms", handover->state_from_ms);
    OPTIONAL_NUMBER(c, "mixed_ms", handover->mixed_ms);
    OPTIONAL_TEXT(c, "retired", handover->retired);
    OPTIONAL_NUMBER(c, "expired", handover->expired);
    code_partials(c, handover->partial);
    if (!c->out || body->reads.size > 0 || body->writes.size > 0) {
        code_text(c, "reads", &body->reads);
        code_text(c, "writes", &body->writes);
    }
    code_given(c, body);
    code_start(c, &body->start);
    OPTIONAL_NUMBER(c, "loss_version", body->loss_version);
    OPTIONAL_NUMBER(c, "repeats_version", body->repeats_version);
    OPTIONAL_NUMBER(c, "lossless_ms", body->lossless_ms);
    OPTIONAL_NUMBER(c, "lossy_update", body->lossy_update);
    OPTIONAL_TEXT(c, "registry", body->registry);
    OPTIONAL_TEXT(c, "schemas", body->schemas);
    OPTIONAL_TEXT(c, "api", body->api);
    if (!c->out || body->parallelism.tasks > 0) {
        NUMBER(c, "tasks", body->parallelism.tasks);
        NUMBER(c, "compute_tasks", body->parallelism.compute);
    }
    code_tables(c, body);
}

void definition_write(const struct definition_body *body, struct json *out)
{
    struct arena arena = {0};
    struct definition_body copy = *body;
    copy.sql = body->revision >= SQL_FENCE_REVISION ? sql_with_fence(&arena, body->sql) : body->sql;
    copy.revision = definition_revision(body);
    code_object(&(struct codec){.out = out}, code_body, &copy);
    out->failed |= arena.failed;
    arena_release(&arena);
}

enum status definition_read(struct bytes text, struct arena *arena, struct definition_body *out)
{
    struct codec c = {.in = {text.data, text.data + text.size, arena, 0, JSON_DEPTH_MAX}};
    *out = (struct definition_body){0};
    code_object(&c, code_body, out);
    bool has_fence = sql_without_fence(out->sql).size < out->sql.size;
    out->sql = sql_without_fence(out->sql);
    /* weirctl of 557dabd writes a body back without its revision. */
    out->revision = has_fence && out->revision == 0 ? SQL_FENCE_REVISION : out->revision;
    out->reads_keys = out->revision > SQL_RULES_5;
    out->revision -= out->reads_keys && out->revision < SQL_RULES_9 ? REVISION_KEYS_STEP : 0;
    return !c.failed && (out->sql.size > 0 || out->api.size > 0) ? STATUS_OK : STATUS_CORRUPT;
}

/* ---- reports ---- */

bool report_is_blocked(const struct definition_report *report)
{
    return report->trouble[0] != '\0' && !report->is_advice;
}

static void code_task(struct codec *c, void *object)
{
    struct task_report *task = object;
    NUMBER(c, "stage", task->stage);
    (void)code_string(c, "worker", task->worker, sizeof(task->worker));
    NUMBER(c, "millicores", task->millicores);
    NUMBER(c, "records", task->records);
    NUMBER(c, "spilled_bytes", task->spilled_bytes);
    NUMBER(c, "time_ms", task->time_ms);
}

static void code_report(struct codec *c, void *object)
{
    struct definition_report *report = object;
    NUMBER(c, "records", report->records);
    NUMBER(c, "errors", report->errors);
    NUMBER(c, "put", report->put);
    NUMBER(c, "gaps", report->gaps);
    NUMBER(c, "gap_ms", report->gap_ms);
    OPTIONAL_NUMBER(c, "is_for_gaps", report->is_for_gaps);
    NUMBER(c, "time_ms", report->time_ms);
    NUMBER(c, "version", report->version);
    NUMBER(c, "from_ms", report->from_ms);
    OPTIONAL_NUMBER(c, "needs_ms", report->needs_ms);
    NUMBER(c, "revision", report->revision);
    (void)code_string(c, "trouble", report->trouble, sizeof(report->trouble));
    NUMBER(c, "is_advice", report->is_advice);
    NUMBER(c, "is_undrained", report->is_undrained);
    NUMBER(c, "spared", report->spared);
    if (!c->out || report->judged != 0) {
        NUMBER(c, "judged", report->judged);
        NUMBER(c, "verdict", report->verdict);
        (void)code_string(c, "obstacle", report->obstacle, sizeof(report->obstacle));
    }
    NUMBER(c, "millicores_wanted", report->millicores_wanted);
    for (size_t i = 0; has_element(c, "tasks", i, i < report->task_count); i++) {
        const bool fits = i < APPLICATION_TASKS_MAX;
        report->task_count += fits && i == report->task_count;
        code_object(c, code_task, fits ? &report->tasks[i] : &(struct task_report){0});
    }
}

void definition_report_write(const struct definition_report *report, struct json *out)
{
    struct definition_report copy = *report;
    copy.revision = DEFINITION_REVISION;
    code_object(&(struct codec){.out = out}, code_report, &copy);
}

enum status definition_report_read(struct bytes text, struct arena *arena,
                                   struct definition_report *out)
{
    struct codec c = {.in = {text.data, text.data + text.size, arena, 0, JSON_DEPTH_MAX}};
    *out = (struct definition_report){0};
    code_object(&c, code_report, out);
    return c.failed ? STATUS_CORRUPT : STATUS_OK;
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
