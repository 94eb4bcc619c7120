/* The records of the schedule's log.
 *
 *     record   4 bytes "WSQE" (entries) or "WSQS" (a whole schedule), the format needed to read it, the rest
 *     entries  the author, then entries up to the end
 *     schedule workers, applications, [fallbacks, [the writer's format (3 or later), crashes, [counts]]]
 *
 * Numbers and byte arrays are encoded as in operator/codec.h, the arrays without trailing zeros. One
 * function for each struct both writes and reads it, so the two cannot differ. */
#include <stdlib.h>

#include "apps/analytics/schedule/internal.h"
#include "base/formats.h"

enum { MAGIC_BYTES = 4, FORMAT_WITH_CRASHES = 3 };
static const char entries_magic[] = "WSQE", schedule_magic[] = "WSQS";

struct codec {
    struct encoder *out; /* NULL: it reads */
    struct reader in;
    bool lacks_memory;
};

/* Returns `value` after writing it, or what it has read. */
static uint64_t code_number(struct codec *c, uint64_t value)
{
    if (!c->out) {
        return (uint64_t)integer_decode(&c->in);
    }
    integer_encode(c->out, (int64_t)value);
    return value;
}
#define CODE(c, field) ((field) = (__typeof__(field))code_number(c, (uint64_t)(field)))

/* When it reads, `data` is zeroed already. */
static void code_bytes(struct codec *c, void *data, size_t capacity)
{
    size_t size = capacity;
    while (c->out && size > 0 && ((const uint8_t *)data)[size - 1] == 0) {
        size--;
    }
    if (c->out) {
        bytes_encode(c->out, bytes_of(data, size));
        return;
    }
    struct bytes bytes = bytes_decode(&c->in);
    c->in.failed |= bytes.size > capacity;
    if (!c->in.failed && bytes.size > 0) {
        memcpy(data, bytes.data, bytes.size);
    }
}

static void code_text(struct codec *c, char *text, size_t capacity)
{
    code_bytes(c, text, c->out ? strlen(text) : capacity - 1);
}

static enum status code_head(struct codec *c, const char *magic)
{
    if (c->out) {
        raw_encode(c->out, bytes_of(magic, MAGIC_BYTES));
    } else if (!bytes_equal(reader_take(&c->in, MAGIC_BYTES), bytes_of(magic, MAGIC_BYTES))) {
        return STATUS_CORRUPT;
    }
    return code_number(c, OLDEST_SQL_TASKS) > FORMAT_SQL_TASKS ? STATUS_UNSUPPORTED : STATUS_OK;
}

/* ---- structs ---- */

static void code_inputs(struct codec *c, uint32_t *shards, uint64_t *keys)
{
    for (size_t i = 0; i < SCHEDULE_STREAMS_MAX; i++) {
        CODE(c, shards[i]);
        CODE(c, keys[i]);
    }
}

static void code_profile(struct codec *c, struct profile *profile)
{
    CODE(c, profile->division);
    CODE(c, profile->begin);
    CODE(c, profile->text_sum);
    CODE(c, profile->parallelism.tasks);
    CODE(c, profile->parallelism.compute);
    CODE(c, profile->open_shards);
    CODE(c, profile->reach_ms);
    code_inputs(c, profile->shards, profile->keys);
}

static void code_layout(struct codec *c, struct layout *layout)
{
    CODE(c, layout->number);
    CODE(c, layout->version);
    CODE(c, layout->writers);
    CODE(c, layout->readers);
    code_inputs(c, layout->shards, layout->keys);
}

static void code_checkpoint(struct codec *c, struct checkpoint *checkpoint)
{
    CODE(c, checkpoint->time_ms);
    CODE(c, checkpoint->from_ms);
    /* Format 3. Release 1.0 reads only the lower halves, and leaves the upper ones 0. */
    uint64_t both = code_number(c, (uint64_t)checkpoint->spared << 32 | checkpoint->text_sum);
    checkpoint->text_sum = (uint32_t)both;
    checkpoint->spared = (uint16_t)(both >> 32);
    both = code_number(
        c, (uint64_t)checkpoint->has_new_keys << 54 | (uint64_t)checkpoint->has_backlog << 53 |
               (uint64_t)checkpoint->is_postponed << 52 | (uint64_t)checkpoint->is_undrained << 51 |
               (uint64_t)checkpoint->is_checked << 50 | (uint64_t)checkpoint->keeps_mismatch << 49 |
               (uint64_t)checkpoint->lacks_rows << 48 | (uint64_t)checkpoint->mismatched << 32 |
               checkpoint->attempts);
    checkpoint->attempts = (uint32_t)both;
    checkpoint->mismatched = (uint16_t)(both >> 32);
    checkpoint->lacks_rows = both >> 48 & 1;
    checkpoint->keeps_mismatch = both >> 49 & 1;
    checkpoint->is_postponed = both >> 52 & 1;
    checkpoint->has_backlog = both >> 53 & 1;
    checkpoint->has_new_keys = both >> 54 & 1;
    checkpoint->is_checked = both >> 50 & 1;
    checkpoint->is_undrained = both >> 51 & 1;
    CODE(c, checkpoint->snapshot_ms);
    code_bytes(c, checkpoint->snapshot, sizeof(checkpoint->snapshot));
}

static void code_turns(struct codec *c, uint32_t turns[SCHEDULE_STREAMS_MAX])
{
    size_t count = SCHEDULE_STREAMS_MAX;
    while (count > 0 && turns[count - 1] == 0) {
        count--;
    }
    CODE(c, count);
    for (size_t i = 0; i < count && i < SCHEDULE_STREAMS_MAX; i++) {
        CODE(c, turns[i]);
    }
}

static void code_tally(struct codec *c, struct task_tally *tally)
{
    CODE(c, tally->until_ms);
    CODE(c, tally->records);
    CODE(c, tally->errors);
    code_turns(c, tally->turns);
}

/* A time of 0 ends the list. */
static void code_drains(struct codec *c, struct past_drains *drains)
{
    for (size_t i = 0; i < PAST_DRAINS_MAX; i++) {
        struct past_drain *drain = &drains->items[i];
        CODE(c, drain->time_ms);
        if (drain->time_ms == 0) {
            return;
        }
        CODE(c, drain->empties);
        CODE(c, drain->skips);
        drain->clocks = (uint32_t)code_number(c, (uint32_t)drain->clocks);
        CODE(c, drain->watermark);
        CODE(c, drain->extra_ms);
    }
}

_Static_assert(31 + 5 * SCHEDULE_STREAMS_MAX <= DEFINITION_TROUBLE_BYTES - 2,
               "the longest tally fits behind an empty text");

/* Format 3 puts the tally and the drains behind the zero that ends the text, where release 1.0 does not
 * look. It shortens a text that leaves no room. Drains that still do not fit become unknown. */
static void write_trouble_and_counts(struct encoder *out, struct task_status *status)
{
    struct encoder counts = {0};
    char field[sizeof(status->trouble) - 1] = "";
    code_tally(&(struct codec){.out = &counts}, &status->tally);
    size_t tally_size = counts.buf.size;
    code_drains(&(struct codec){.out = &counts}, &status->checkpoint.drains);
    if (counts.buf.size >= sizeof(field)) {
        counts.buf.size = tally_size;
    }
    out->failed |= counts.failed;
    if (!counts.failed) {
        size_t length = strnlen(status->trouble, sizeof(field) - 1 - counts.buf.size);
        while (length > 0 && ((uint8_t)status->trouble[length] & 0xc0) == 0x80) {
            length--; /* within a UTF-8 character */
        }
        memcpy(field, status->trouble, length);
        memcpy(field + length + 1, counts.buf.data, counts.buf.size);
        bytes_encode(out, bytes_of(field, length + 1 + counts.buf.size));
    }
    buf_release(&counts.buf);
}

static void code_trouble_and_counts(struct codec *c, struct task_status *status)
{
    if (c->out &&
        (status->tally.until_ms != 0 || status->checkpoint.drains.items[0].time_ms != 0)) {
        write_trouble_and_counts(c->out, status);
        return;
    }
    code_text(c, status->trouble, sizeof(status->trouble));
    size_t used = strlen(status->trouble) + 1, rest = sizeof(status->trouble) - used;
    if (!c->out && rest > 0) { /* zeros decode as neither */
        struct codec counts = {.in = reader_of(bytes_of(status->trouble + used, rest))};
        code_tally(&counts, &status->tally);
        code_drains(&counts, &status->checkpoint.drains);
    }
}

static void code_status(struct codec *c, struct task_status *status)
{
    code_checkpoint(c, &status->checkpoint);
    CODE(c, status->time_ms);
    CODE(c, status->wanted_ms);
    CODE(c, status->start_ms);
    CODE(c, status->records);
    CODE(c, status->errors);
    CODE(c, status->put);
    CODE(c, status->spilled_bytes);
    /* Format 3. Release 1.0 reads only the lower half, and leaves the upper one 0. */
    uint64_t both = code_number(
        c, (uint64_t)status->defers_errors << 63 | (uint64_t)status->has_left_out << 62 |
               (uint64_t)status->ahead_version << 38 | (uint64_t)status->interruptions << 35 |
               (uint64_t)status->may_repeat << 33 | (uint64_t)status->is_advice << 32 |
               status->millicores);
    status->millicores = (uint32_t)both;
    CODE(c, status->has_gap);
    CODE(c, status->is_stuck);
    code_trouble_and_counts(c, status);
    /* Releases up to 1.3 use bit 34. */
    status->ahead_version = (uint32_t)(both << 2 >> 40);
    status->has_left_out = both >> 62 & 1;
    status->defers_errors = both >> 63;
    status->interruptions = both >> 35 & 7;
    status->may_repeat = both >> 33 & 1;
    status->is_advice = both >> 32 & 1;
}

static void code_worker(struct codec *c, struct scheduled_worker *worker)
{
    code_text(c, worker->name, sizeof(worker->name));
    CODE(c, worker->cores);
    CODE(c, worker->is_leaving);
    c->in.failed |= worker->cores == 0;
}

static void code_end(struct codec *c, struct output_end *end)
{
    CODE(c, end->output);
    CODE(c, end->end);
}

/* ---- entries ---- */

static void code_entry(struct codec *c, struct entry *entry)
{
    CODE(c, entry->type);
    CODE(c, entry->app);
    CODE(c, entry->task);
    CODE(c, entry->number);
    switch (entry->type) {
    case ENTRY_JOIN:
    case ENTRY_HEARTBEAT:
        code_worker(c, &entry->worker);
        break;
    case ENTRY_IMPORT:
        CODE(c, entry->position.id);
        CODE(c, entry->position.begin);
        CODE(c, entry->position.time_ms);
        CODE(c, entry->position.from_ms);
        break;
    case ENTRY_STATUS:
        code_status(c, &entry->status);
        break;
    case ENTRY_PROFILE:
        code_profile(c, &entry->profile);
        break;
    case ENTRY_OUTPUT_END:
        code_end(c, &entry->end);
        break;
    case ENTRY_RESIZE:
        code_layout(c, &entry->layout);
        break;
    default:
        c->in.failed |= entry->type < ENTRY_JOIN || entry->type > ENTRY_YIELD;
    }
}

void entries_add(struct entries *entries, const struct entry *entry)
{
    struct codec c = {.out = &entries->record};
    struct entry copy = *entry;
    if (entries->record.buf.size == 0) {
        (void)code_head(&c, entries_magic);
        CODE(&c, entries->author);
    }
    code_entry(&c, &copy);
}

enum status schedule_apply(struct schedule *schedule, struct bytes record, int64_t time_ms)
{
    struct codec c = {.in = reader_of(record)};
    enum status status = schedule->has_ended ? STATUS_CORRUPT : code_head(&c, entries_magic);
    uint64_t author = code_number(&c, 0);
    if (status != STATUS_OK || author == 0) {
        return status == STATUS_UNSUPPORTED ? status : STATUS_OK;
    }
    schedule_advance_clock(schedule, time_ms);
    while (c.in.rest.size > 0 && !c.in.failed) {
        struct entry entry;
        memset(&entry, 0, sizeof(entry));
        code_entry(&c, &entry);
        if (!c.in.failed && !schedule_apply_entry(schedule, author, &entry)) {
            return STATUS_NO_MEMORY;
        }
    }
    return STATUS_OK;
}

/* ---- a whole schedule ---- */

/* Codes *count. Returns `items` when it writes, and else a new zeroed array. */
static void *code_array(struct codec *c, void *items, size_t *count, size_t item_bytes)
{
    CODE(c, *count);
    if (c->out) {
        return items;
    }
    c->in.failed |= *count > c->in.rest.size;
    items = c->in.failed ? NULL : calloc(*count + 1, item_bytes);
    c->lacks_memory |= !items && !c->in.failed;
    *count = items ? *count : 0;
    return items;
}

static void code_app(struct codec *c, struct scheduled_app *app)
{
    CODE(c, app->id);
    code_profile(c, &app->profile);
    code_layout(c, &app->layout);
    code_layout(c, &app->next);
    CODE(c, app->is_prepared);
    CODE(c, app->is_forced);
    CODE(c, app->limit_ms);
    CODE(c, app->epoch);
    CODE(c, app->epoch_ms);
    for (size_t i = 0; i < SCHEDULE_STREAMS_MAX; i++) {
        code_end(c, &app->ends[i]);
    }
    size_t count = layout_tasks(&app->layout);
    app->tasks = code_array(c, app->tasks, &count, sizeof(*app->tasks));
    c->in.failed |= count != layout_tasks(&app->layout) || !layout_is_valid(&app->layout) ||
                    (app->next.number != 0 && !layout_is_valid(&app->next));
    for (size_t i = 0; i < count; i++) {
        struct scheduled_task *task = &app->tasks[i];
        CODE(c, task->worker);
        CODE(c, task->lease);
        CODE(c, task->is_revoked);
        CODE(c, task->leased_ms);
        code_status(c, &task->status);
    }
}

static void code_fallback(struct codec *c, struct fallback *fallback)
{
    code_layout(c, &fallback->layout);
    CODE(c, fallback->epoch);
    CODE(c, fallback->epoch_ms);
    c->in.failed |= !layout_is_valid(&fallback->layout) ||
                    fallback->layout.writers > COMPUTE_TASKS_MAX || fallback->layout.number == 0;
    for (size_t i = 0; i < COMPUTE_TASKS_MAX; i++) {
        code_checkpoint(c, &fallback->checkpoints[i]);
    }
}

static void code_counts(struct codec *c, struct app_counts *counts)
{
    CODE(c, counts->since_ms);
    CODE(c, counts->records);
    CODE(c, counts->errors);
    counts->formers =
        code_array(c, counts->formers, &counts->former_count, sizeof(*counts->formers));
    counts->former_capacity = c->out ? counts->former_capacity : counts->former_count;
    for (size_t i = 0; i < counts->former_count; i++) {
        struct former_layout *former = &counts->formers[i];
        code_layout(c, &former->layout);
        code_turns(c, former->turns);
        c->in.failed |= !layout_is_valid(&former->layout);
        for (size_t k = 0; k < APPLICATION_TASKS_MAX; k++) {
            CODE(c, former->until_ms[k]);
        }
    }
}

/* Fallbacks, crashes and counts. They come last, where earlier releases do not look, and only if there
 * is one. */
static void code_additions(struct codec *c, struct schedule *s)
{
    bool has_any = c->in.rest.size > 0, has_crash = false, has_counts = false;
    for (size_t i = 0; i < s->app_count; i++) {
        has_crash |= s->apps[i].crashed_ms != 0;
        has_counts |= s->apps[i].counts.since_ms != 0;
        has_any |= has_crash || has_counts || app_has_fallback(&s->apps[i]);
    }
    for (size_t i = 0; has_any && i < s->app_count; i++) {
        if (code_number(c, app_has_fallback(&s->apps[i]))) {
            code_fallback(c, &s->apps[i].fallback);
        }
    }
    if (!has_crash && !has_counts && c->in.rest.size == 0) {
        return;
    }
    uint64_t format = code_number(c, FORMAT_SQL_TASKS);
    for (size_t i = 0; format >= FORMAT_WITH_CRASHES && i < s->app_count; i++) {
        CODE(c, s->apps[i].crashed_ms);
    }
    has_counts |= format >= FORMAT_WITH_CRASHES && c->in.rest.size > 0;
    for (size_t i = 0; has_counts && i < s->app_count; i++) {
        code_counts(c, &s->apps[i].counts);
    }
}

static void code_schedule(struct codec *c, struct schedule *s)
{
    CODE(c, s->time_ms);
    CODE(c, s->clock_ms);
    CODE(c, s->last_number);
    CODE(c, s->last_lease);
    CODE(c, s->slots);
    CODE(c, s->yielded);
    s->workers = code_array(c, s->workers, &s->worker_count, sizeof(*s->workers));
    for (size_t i = 0; i < s->worker_count; i++) {
        CODE(c, s->workers[i].id);
        CODE(c, s->workers[i].seen_ms);
        code_worker(c, &s->workers[i]);
    }
    s->apps = code_array(c, s->apps, &s->app_count, sizeof(*s->apps));
    for (size_t i = 0; i < s->app_count; i++) {
        code_app(c, &s->apps[i]);
    }
    code_additions(c, s);
}

void schedule_save(const struct schedule *schedule, struct encoder *out)
{
    struct codec c = {.out = out};
    struct schedule copy = *schedule;
    (void)code_head(&c, schedule_magic);
    code_schedule(&c, &copy);
}

enum status schedule_load(struct schedule *schedule, struct bytes record)
{
    struct codec c = {.in = reader_of(record)};
    enum status status = code_head(&c, schedule_magic);
    if (status != STATUS_OK) {
        return status;
    }
    code_schedule(&c, schedule);
    schedule->worker_capacity = schedule->worker_count;
    schedule->app_capacity = schedule->app_count;
    if (c.lacks_memory || c.in.failed) {
        schedule_release(schedule);
        return c.lacks_memory ? STATUS_NO_MEMORY : STATUS_CORRUPT;
    }
    return STATUS_OK;
}
