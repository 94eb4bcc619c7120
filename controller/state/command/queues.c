/* Queues are created, changed and deleted. */
#include "controller/state/command/queues.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/array.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/text.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/escrow.h"
#include "controller/state/command/teams.h"
#include "proto/schema/command_version.h"
#include "proto/schema/queue_unread.h"

enum { SQS_NAME_MAX = 80 };

/* ---- rows in the arena ---- */

static void *allocate(struct queue_change *c, size_t size)
{
    void *memory = arena_take(&c->arena, size);
    CHECK(memory != NULL);
    return memory;
}

void *queue_message(struct queue_change *c, const ProtobufCMessageDescriptor *type)
{
    void *message = allocate(c, type->sizeof_message);
    protobuf_c_message_init(type, message);
    return message;
}

char *queue_text(struct queue_change *c, const char *text)
{
    return memcpy(allocate(c, strlen(text) + 1), text, strlen(text) + 1);
}

void queue_list_insert(struct queue_change *c, void *list, size_t *count, size_t at, void *item)
{
    void **items = *(void ***)list, **grown = allocate(c, (*count + 1) * sizeof(void *));
    for (size_t i = 0; i < *count; i++) {
        grown[i < at ? i : i + 1] = items[i];
    }
    grown[at] = item;
    *(void ***)list = grown;
    (*count)++;
}

void queue_list_remove(void *items, size_t *count, size_t at)
{
    void **item = items;
    (*count)--;
    memmove(item + at, item + at + 1, (*count - at) * sizeof(void *));
}

uint64_t queue_random_id(struct queue_change *c)
{
    uint64_t id = rng_next(&c->rng);
    return id == 0 ? 1 : id;
}

void queue_store(struct queue_change *c, Weir__QueueRow *row)
{
    uint64_t first_ms = 0;
    for (size_t i = 0; i < row->n_layouts; i++) {
        uint64_t due_ms = queue_layout_due_ms(row, i);
        first_ms = due_ms != 0 && (first_ms == 0 || due_ms < first_ms) ? due_ms : first_ms;
    }
    for (size_t i = 0; i < row->n_undos; i++) {
        uint64_t due_ms = row->undos[i]->until_ms;
        first_ms = first_ms == 0 || due_ms < first_ms ? due_ms : first_ms;
    }
    db_queue_put(c->db, row, first_ms);
}

void queue_event(struct queue_change *c, const Weir__QueueRow *row, const char *format, ...)
{
    char text[ERROR_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    db_event(c->db, DB_TOPIC_QUEUE, "", "queue %s %s", row->name, text);
}

/* ---- names ---- */

static bool take_stream(struct queue_change *c, Weir__QueueRow *row)
{
    size_t stream_size = strspn(row->name, QUEUE_NAME_CHARACTERS ".");
    const char *own = row->name + stream_size + 1;
    size_t own_size = strspn(own, QUEUE_NAME_CHARACTERS ".");
    if (own[-1] != '/' || own[own_size] != '\0' || own_size == 0 || own_size > STREAM_NAME_MAX ||
        stream_size == 0 || stream_size > STREAM_NAME_MAX) {
        return QUEUE_REJECT(c, STATUS_INVALID,
                            "A queue over a stream is called STREAM/NAME, each with 1 to %d "
                            "characters of a-z A-Z 0-9 _ . -",
                            STREAM_NAME_MAX);
    }
    struct db_stream stream;
    char *name = queue_text(c, row->name);
    name[stream_size] = '\0';
    if (!db_stream_find(c->db, name, &stream) || stream.state == DB_STREAM_DELETING) {
        return QUEUE_REJECT(c, STATUS_NOT_FOUND, "Stream %s does not exist.", name);
    }
    row->kind = WEIR__QUEUE_ROW__KIND__STREAM;
    row->stream = stream.id;
    return true;
}

static bool take_kind(struct queue_change *c, Weir__QueueRow *row)
{
    size_t size = strspn(row->name, QUEUE_NAME_CHARACTERS);
    bool is_fifo = strcmp(row->name + size, ".fifo") == 0;
    if (strchr(row->name, '/') != NULL) {
        return take_stream(c, row);
    }
    if (size == 0 || strlen(row->name) > SQS_NAME_MAX || (row->name[size] != '\0' && !is_fifo)) {
        return QUEUE_REJECT(c, STATUS_INVALID,
                            "A queue's name has 1 to %d characters of a-z A-Z 0-9 _ -, and that of "
                            "a FIFO queue ends with .fifo.",
                            SQS_NAME_MAX);
    }
    row->kind = is_fifo ? WEIR__QUEUE_ROW__KIND__FIFO : WEIR__QUEUE_ROW__KIND__STANDARD;
    return true;
}

Weir__QueueRow *queue_new_row(struct queue_change *c, const char *name)
{
    Weir__QueueRow *row = queue_message(c, &weir__queue_row__descriptor);
    row->id = queue_random_id(c);
    row->name = queue_text(c, name);
    row->created_ms = row->changed_ms = c->now_ms;
    if (!take_kind(c, row)) {
        return NULL;
    }
    queue_settings_default(c, row);
    return row;
}

/* ---- tags ---- */

static bool is_tag_text(const char *text, int64_t max)
{
    for (const char *at = text; *at != '\0'; at++) {
        if ((uint8_t)*at < ' ' && strchr("\t\n\r", *at) == NULL) {
            return false;
        }
    }
    return utf8_is_valid(bytes_of_string(text)) && utf8_length(bytes_of_string(text)) <= max;
}

size_t queue_tag_remove(Weir__Tag **tags, size_t *count, const char *key, const char **out_value)
{
    ARRAY_SEARCH(size_t, at, *count, strcmp(tags[at]->key, key) < 0);
    if (at < *count && strcmp(tags[at]->key, key) == 0) {
        *out_value = tags[at]->value;
        queue_list_remove(tags, count, at);
    }
    return at;
}

static bool edit_tags(struct queue_change *c, Weir__Tag ***tags, size_t *count,
                      const struct queue_tags *in)
{
    const char *old;
    for (size_t i = 0; i < in->n_untag; i++) {
        (void)queue_tag_remove(*tags, count, in->untag[i], &old);
    }
    for (size_t i = 0; i < in->n_tags; i++) {
        Weir__Tag *tag = in->tags[i];
        if (tag->key[0] == '\0' || !is_tag_text(tag->key, TAG_KEY_MAX) ||
            !is_tag_text(tag->value, TAG_VALUE_MAX) || strncasecmp(tag->key, "aws:", 4) == 0) {
            return QUEUE_REJECT(c, STATUS_INVALID,
                                "A tag's key has 1 to %d printable characters and does not begin "
                                "with aws:, and its value has up to %d.",
                                TAG_KEY_MAX, TAG_VALUE_MAX);
        }
        queue_list_insert(c, tags, count, queue_tag_remove(*tags, count, tag->key, &old), tag);
        if (*count > TAGS_MAX || in->n_tags > TAGS_MAX) {
            return QUEUE_REJECT(c, STATUS_INVALID, "A %s has at most %d tags.",
                                c->command->topic != NULL ? "topic" : "queue", TAGS_MAX);
        }
    }
    return true;
}

bool queue_change_tags(struct queue_change *c, Weir__Tag ***tags, size_t *count,
                       const struct queue_tags *in)
{
    if (in->owner == NULL) {
        return edit_tags(c, tags, count, in);
    }
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(c->db);
    if (settings == NULL) {
        return QUEUE_REJECT(c, STATUS_NO_MEMORY, "out of memory");
    }
    const Weir__Team *team = team_of(settings, in->owner, *tags, *count);
    return edit_tags(c, tags, count, in) &&
           teams_allow_move(c->db, settings, team, team_of(settings, in->owner, *tags, *count),
                            NULL, c->result);
}

static bool change_tags(struct queue_change *c, Weir__QueueRow *row)
{
    const Weir__QueueControl *in = c->command->control;
    const struct queue_tags tags = {in->tags, in->n_tags, in->untag, in->n_untag,
                                    row->kind == WEIR__QUEUE_ROW__KIND__STREAM ? NULL : row->name};
    return queue_change_tags(c, &row->tags, &row->n_tags, &tags);
}

/* ---- actions ---- */

static bool has_room(struct queue_change *c, const Weir__QueueRow *row, size_t old_bytes)
{
    size_t bytes = weir__queue_row__get_packed_size(row);
    if (bytes <= old_bytes) {
        return true;
    }
    const struct share_claim claim = {SHARED_QUEUE_BYTES, db_queue_totals(c->db)->bytes,
                                      bytes - old_bytes,  c->command->bytes_max,
                                      row->name,          row->tags,
                                      row->n_tags};
    return claim.used + claim.more <= claim.limit
               ? teams_allow_share(c->db, claim, c->result)
               : QUEUE_REJECT(
                     c, STATUS_LIMIT,
                     "The attributes, policies and tags of all queues have reached the limit of "
                     "%llu bytes: raise queues-bytes in the controllers' configuration.",
                     (unsigned long long)c->command->bytes_max);
}

static bool take_start(struct queue_change *c, Weir__QueueRow *row)
{
    const Weir__QueueControl *in = c->command->control;
    if (row->kind != WEIR__QUEUE_ROW__KIND__STREAM) {
        return in->start == WEIR__QUEUE_ROW__START__LATEST ||
               QUEUE_REJECT(c, STATUS_INVALID,
                            "Only a queue over a stream has a starting position.");
    }
    if (in->exclusive && db_queue_has_suffix(c->db, strchr(row->name, '/'))) {
        return QUEUE_REJECT(c, STATUS_EXISTS, "Queue %s already exists.",
                            strchr(row->name, '/') + 1);
    }
    row->start = in->start;
    row->start_ms = in->start == WEIR__QUEUE_ROW__START__AT_TIMESTAMP ? in->start_ms
                    : in->start == WEIR__QUEUE_ROW__START__LATEST     ? c->now_ms
                                                                      : 0;
    if (row->start_ms > c->now_ms + COMMAND_QUEUE_CLOCK_MS &&
        row->start_ms <= c->now_ms + CLIENT_CLOCK_MS &&
        command_has_reached(c->db, COMMAND_VERSION_5)) {
        row->start_ms = c->now_ms;
    }
    return ((unsigned)in->start <= WEIR__QUEUE_ROW__START__AT_TIMESTAMP &&
            row->start_ms <= c->now_ms + COMMAND_QUEUE_CLOCK_MS) ||
           QUEUE_REJECT(c, STATUS_INVALID, "The starting position is unknown or in the future.");
}

static void record_first_queue(struct db *db)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings != NULL) {
        settings->has_queues = true;
        db_settings_put(db, settings);
    }
}

static void create(struct queue_change *c, Weir__QueueResult *out)
{
    const Weir__QueueControl *in = c->command->control;
    const struct share_claim claim = {
        SHARED_QUEUES, db_queue_totals(c->db)->count, 1, c->command->queues_max, in->name, in->tags,
        in->n_tags};
    Weir__QueueRow *row = db_queue_find(c->db, 0, in->name, &c->arena);
    if (row != NULL && in->exclusive) {
        command_refuse(c->result, STATUS_EXISTS, "Queue %s already exists.", row->name);
    } else if (row != NULL) {
        out->existed = queue_settings_match(c, row);
        out->queue = row->id;
    } else if (db_queue_totals(c->db)->count >= c->command->queues_max) {
        command_refuse(c->result, STATUS_LIMIT,
                       "The cluster has its limit of %u queues: "
                       "raise queues-max in the controllers' configuration.",
                       c->command->queues_max);
    } else if (teams_allow_share(c->db, claim, c->result) &&
               (row = queue_new_row(c, in->name)) != NULL && take_start(c, row) &&
               queue_settings_set(c, row) && change_tags(c, row) && has_room(c, row, 0) &&
               queue_layout_add(c, row, 0)) {
        queue_store(c, row);
        queue_event(c, row, "was created");
        out->starts_now = row->stream != 0 && row->start == WEIR__QUEUE_ROW__START__LATEST;
        out->queue = row->id;
    }
}

void queue_keep_key_name(struct queue_change *c, char **key_name, const char *former)
{
    if ((*key_name)[0] == '\0' && command_has_reached(c->db, COMMAND_VERSION_5)) {
        *key_name = queue_text(c, former);
    }
}

/* A part may not have seen the previous raise yet, so that one stays if it had expired more. */
static void note_expiry(const struct queue_change *c, Weir__QueueRow *row, uint32_t former_s)
{
    uint64_t now_ms = c->command->notes_expiry ? db_command_ms(c->db) : 0;
    uint64_t expired_ms = now_ms - min_u64(now_ms, former_s * UINT64_C(1000));
    if (row->settings->retention_s > former_s &&
        (expired_ms >= row->expired_ms || now_ms < row->raised_ms)) {
        row->raised_ms = now_ms;
        row->expired_ms = expired_ms;
    }
}

static void list_context(struct queue_change *c, Weir__QueueRow *row, uint64_t part, char *label)
{
    size_t count = 0;
    for (size_t i = 0; i < row->n_foreign_keys; i++) {
        count += row->foreign_keys[i]->part == part;
    }
    if (count >= FOREIGN_KEYS_MAX && queue_foreign_key(row, part, label) == NULL) {
        key_label_widen(label);
    }
    if (queue_foreign_key(row, part, label) == NULL) {
        queue_add_label(c, row, part, label);
    }
}

/* For each part that may have messages under a customer managed key. NULL: its sources are unread.
 * Returns whether the row has changed. */
static bool list_source(struct queue_change *c, Weir__QueueRow *row, const char *source)
{
    size_t before = row->n_foreign_keys;
    for (size_t l = 0; l < row->n_layouts; l++) {
        const Weir__QueueLayout *layout = row->layouts[l];
        const char *name = layout->key_name[0] != '\0' ? layout->key_name : row->settings->key;
        const char *alias = strstr(name, "alias/");
        for (size_t i = 0; i < layout->n_parts && strstr(name, "alias/aws/") == NULL; i++) {
            struct db_ledger ledger;
            char label[KEY_LABEL_BYTES];
            if (queue_part_is_emptied(layout, i) ||
                !db_ledger_get(c->db, (uint32_t)(layout->parts[i]->ledger >> 32), &ledger) ||
                ledger.key[0] == '\0') {
                continue;
            }
            if (source != NULL) {
                (void)snprintf(label, sizeof(label), "%s =%.300s %.128s", ledger.key,
                               alias == NULL ? "" : alias, source);
                list_context(c, row, layout->parts[i]->id, label);
            } else if (!queue_part_is_unread(row, layout->parts[i]->id)) {
                queue_add_label(c, row, layout->parts[i]->id, UNREAD_LABEL);
            }
        }
    }
    return row->n_foreign_keys > before;
}

/* No leader lists the context of dead letters that release 1.0 moved. So a source that leaves its
 * dead-letter queue stays listed there, until each part has been empty. */
static void keep_context(struct queue_change *c, const char *source, const char *target)
{
    Weir__QueueRow *row = target[0] != '\0' && command_has_reached(c->db, COMMAND_VERSION_6)
                              ? db_queue_find(c->db, 0, target, &c->arena)
                              : NULL;
    if (row != NULL && list_source(c, row, source)) {
        queue_store(c, row);
    }
}

static bool mark_unread(struct queue_change *c, Weir__QueueRow *row)
{
    return !row->deleted && row->stream == 0 && row->topic == 0 && list_source(c, row, NULL);
}

void queue_store_restored(struct queue_change *c, Weir__QueueRow *row)
{
    if (command_has_reached(c->db, COMMAND_VERSION_6)) { /* else queues_mark_unread() follows */
        (void)mark_unread(c, row);
    }
    queue_store(c, row);
}

void queues_mark_unread(struct db *db)
{
    struct queue_change c = {.db = db};
    Weir__QueueRow *row;
    for (uint64_t version = 0;
         (row = db_queue_since(db, DB_QUEUES_ALL, version, &c.arena)) != NULL;) {
        version = row->version; /* a row that is stored comes again */
        if (mark_unread(&c, row)) {
            queue_store(&c, row);
        }
        arena_reuse(&c.arena);
    }
    arena_release(&c.arena);
}

static bool set(struct queue_change *c, Weir__QueueRow *row)
{
    size_t bytes = weir__queue_row__get_packed_size(row);
    const char *key = row->settings->key, *target = row->settings->dead_letter_queue;
    uint32_t retention_s = row->settings->retention_s;
    if (!queue_settings_set(c, row) || !has_room(c, row, bytes)) {
        return false;
    }
    bool has_new_key = strcmp(key, row->settings->key) != 0;
    for (size_t i = 0; has_new_key && i < row->n_layouts; i++) {
        queue_keep_key_name(c, &row->layouts[i]->key_name, key);
    }
    if (!queue_layout_fit(c, row, has_new_key)) {
        return false;
    }
    if (key[0] != '\0' && (has_new_key || strcmp(target, row->settings->dead_letter_queue) != 0)) {
        keep_context(c, row->name, target);
    }
    note_expiry(c, row, retention_s);
    row->changed_ms = c->now_ms;
    queue_settings_event(c, row);
    return true;
}

static bool tag(struct queue_change *c, Weir__QueueRow *row)
{
    const Weir__QueueControl *in = c->command->control;
    size_t bytes = weir__queue_row__get_packed_size(row);
    if (!change_tags(c, row) || !has_room(c, row, bytes)) {
        return false;
    }
    queue_event(c, row, "has other tags: %zu set, %zu removed", in->n_tags, in->n_untag);
    return true;
}

static bool set_parts(struct queue_change *c, Weir__QueueRow *row)
{
    uint32_t parts = c->command->control->parts;
    row->fixed_parts = parts;
    if (parts == 0) {
        queue_event(c, row, "gets its parts by load");
    } else if (command_queue_parts(row) != parts) {
        if (!queue_layout_add(c, row, parts)) {
            return false;
        }
        queue_layout_event(c, row);
    }
    return true;
}

void queue_delete(struct queue_change *c, Weir__QueueRow *row)
{
    while (row->n_layouts > 0) {
        queue_layout_drop(c, row, 0);
    }
    for (size_t i = 0; i < row->n_dropped; i++) {
        row->dropped[i]->is_dormant = false;
    }
    Weir__QueueRow rest = WEIR__QUEUE_ROW__INIT;
    rest.id = row->id;
    rest.deleted = true;
    rest.dropped = row->dropped;
    rest.n_dropped = row->n_dropped;
    *row = rest;
}

static bool change(struct queue_change *c, Weir__QueueRow *row)
{
    const Weir__QueueControl *in = c->command->control;
    if (in->if_version != 0 && in->if_version != row->version) {
        return QUEUE_REJECT(c, STATUS_STALE, "The queue was changed at the same time: try again.");
    }
    switch ((unsigned)in->action) {
    case WEIR__QUEUE_CONTROL__ACTION__SET:
        return set(c, row);
    case WEIR__QUEUE_CONTROL__ACTION__TAG:
        return tag(c, row);
    case WEIR__QUEUE_CONTROL__ACTION__PARTS:
        return set_parts(c, row);
    case WEIR__QUEUE_CONTROL__ACTION__START_TASK:
        return queue_task_start(c, row);
    case WEIR__QUEUE_CONTROL__ACTION__CANCEL_TASK:
        return queue_task_cancel(c, row);
    case WEIR__QUEUE_CONTROL__ACTION__DELETE:
        queue_event(c, row, "was deleted");
        if (row->settings->key[0] != '\0') {
            keep_context(c, row->name, row->settings->dead_letter_queue);
        }
        if (!queue_delete_for_now(c, row)) {
            queue_delete(c, row);
        }
        return true;
    case WEIR__QUEUE_CONTROL__ACTION__PURGE:
        return queue_purge(c, row);
    default:
        return QUEUE_REJECT(c, STATUS_INVALID, "This is no change of a queue.");
    }
}

static void control(struct queue_change *c)
{
    const Weir__QueueControl *in = c->command->control;
    Weir__QueueResult out = WEIR__QUEUE_RESULT__INIT;
    Weir__QueueRow *row;
    if (in->action == WEIR__QUEUE_CONTROL__ACTION__CREATE) {
        create(c, &out);
    } else if (in->action == WEIR__QUEUE_CONTROL__ACTION__ADOPT) {
        queue_adopt(c, &out);
    } else if ((row = db_queue_find(c->db, in->queue, in->name, &c->arena)) == NULL ||
               row->topic != 0) {
        command_refuse(c->result, STATUS_NOT_FOUND, COMMAND_NO_QUEUE);
    } else if (change(c, row)) {
        queue_store(c, row);
        out.queue = row->deleted ? 0 : row->id;
        out.task = row->n_tasks > 0 ? row->tasks[0]->id : 0;
    }
    if (c->result->status == STATUS_OK) {
        command_answer(c->result, &out.base);
    }
}

void command_queue(struct db *db, const Weir__Command *command, struct db_result *result)
{
    struct queue_change c = {
        .db = db, .command = command->queue, .result = result, .now_ms = db_meta(db)->time_ms};
    rng_init(&c.rng, c.command->seed);
    bool had_none = db_queue_totals(db)->version == 0;
    if (c.command->escrow != NULL) {
        escrow_restore(&c);
    } else if (c.command->topic != NULL) {
        topic_command(&c);
    } else if (c.command->undo != NULL) {
        queue_undo(&c);
    } else if (c.command->control != NULL) {
        control(&c);
    } else {
        queue_upkeep(&c);
    }
    if (had_none && db_queue_totals(db)->version != 0) {
        record_first_queue(db);
    }
    arena_release(&c.arena);
}
