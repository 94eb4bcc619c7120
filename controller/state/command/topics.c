/* Topics are created, changed and deleted, and forgotten when their messages have expired. */
#include "controller/state/command/topics.h"

#include "controller/state/command/teams.h"
#include "proto/schema/command_version.h"
#include "proto/schema/topic_settings.h"

enum {
    NAME_MAX_BYTES = 256,
    FIFO_TOPICS_MAX = 1000,
    ARCHIVE_DAYS_MAX = 365,
    MESSAGE_BYTES = 256 * 1024, /* the default */
    ROW_BYTES_MAX = 320 * 1024, /* the largest filter policy fits */
    EXPIRED_AT_ONCE_MAX = 500,
    MIB = 1024 * 1024,
};

void topic_store(struct queue_change *c, Weir__TopicRow *row)
{
    uint64_t due_ms = row->deleted_ms == 0 ? 0 : topic_expiry_ms(c, row, row->deleted_ms);
    for (size_t i = 0; row->deleted_ms == 0 && i + 1 < row->n_places; i++) {
        uint64_t place_ms = topic_place_due_ms(c, row->places[i]);
        due_ms = due_ms == 0 || place_ms < due_ms ? place_ms : due_ms;
    }
    db_topic_put(c->db, row, due_ms);
}

void topic_event(struct queue_change *c, const Weir__TopicRow *row, const char *what,
                 const char *detail)
{
    db_event(c->db, DB_TOPIC_TOPIC, "", "topic %s %s%s", row->name, what, detail);
}

/* The memory is that of docs/reference/sizing.md. */
bool topic_has_room_for_all(struct queue_change *c, size_t bytes, uint64_t count)
{
    uint64_t max = c->command->topic->bytes_max, used = db_topic_totals(c->db)->bytes;
    uint64_t wanted = count == 1 ? 2 * max : used + bytes * count;
    unsigned long long mib = (wanted + wanted / 16) / MIB + 1; /* later rows may be longer */
    return used + bytes <= max ||
           QUEUE_REJECT(
               c, STATUS_LIMIT,
               "Topics and subscriptions, with recently deleted ones, have reached %llu "
               "bytes: raise topics-bytes in the controllers' configuration. %lluMiB needs "
               "%llu MiB of memory at each controller, and %llu MiB at the delivery workers.",
               (unsigned long long)max, mib, mib * 5 / 2, mib * 2);
}

bool topic_has_room(struct queue_change *c, const ProtobufCMessage *row, size_t old_bytes)
{
    size_t bytes = protobuf_c_message_get_packed_size(row);
    if (bytes > ROW_BYTES_MAX) {
        return QUEUE_REJECT(c, STATUS_INVALID, "The attributes exceed %d bytes together.",
                            ROW_BYTES_MAX);
    }
    return bytes <= old_bytes || topic_has_room_for_all(c, bytes - old_bytes, 1);
}

/* ---- settings ---- */

bool topic_copy_settings(ProtobufCMessage *to, const ProtobufCMessage *from, uint32_t given)
{
    bool differs = false;
    for (unsigned i = 0; i < to->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &to->descriptor->fields[i];
        void *old = (char *)to + field->offset;
        const void *wanted = (const char *)from + field->offset;
        bool is_text = field->type == PROTOBUF_C_TYPE_STRING;
        size_t size = is_text ? sizeof(char *) : field->type == PROTOBUF_C_TYPE_UINT64 ? 8 : 4;
        if ((given >> field->id & 1) != 0 && field->label != PROTOBUF_C_LABEL_REPEATED) {
            differs |= is_text ? strcmp(*(char **)old, *(char *const *)wanted) != 0
                               : memcmp(old, wanted, size) != 0;
            memcpy(old, wanted, size);
        }
    }
    return differs;
}

/* Returns whether any was different. */
static bool take_settings(struct queue_change *c, Weir__TopicSettings *to)
{
    const Weir__TopicControl *in = topic_control(c);
    const Weir__TopicSettings *from =
        in->settings != NULL ? in->settings : queue_message(c, &weir__topic_settings__descriptor);
    bool differs = topic_copy_settings(&to->base, &from->base, in->given);
    for (size_t i = 0; i < from->n_inert; i++) {
        Weir__Tag *wanted = from->inert[i];
        const char *old = "";
        size_t at = queue_tag_remove(to->inert, &to->n_inert, wanted->key, &old);
        differs |= strcmp(old, wanted->value) != 0;
        if (wanted->value[0] != '\0') {
            queue_list_insert(c, &to->inert, &to->n_inert, at, wanted);
        }
    }
    return differs;
}

/* Changes the row, which is not stored. A default equals its value. */
static bool matches(struct queue_change *c, Weir__TopicRow *row)
{
    const Weir__TopicSettings *given = topic_control(c)->settings;
    Weir__TopicSettings *s = row->settings;
    if (given != NULL && given->signature_version == 1 && s->signature_version == 0) {
        s->signature_version = 1;
    }
    if (given != NULL && given->max_message_bytes == MESSAGE_BYTES && s->max_message_bytes == 0) {
        s->max_message_bytes = MESSAGE_BYTES;
    }
    return !take_settings(c, s) ||
           QUEUE_REJECT(c, STATUS_EXISTS, "Topic already exists with different attributes");
}

/* Settings, tags and slices, as far as the command has them. */
static bool update(struct queue_change *c, Weir__TopicRow *row, size_t old_bytes)
{
    const Weir__TopicControl *in = topic_control(c);
    const struct queue_tags tags = {in->tags, in->n_tags, in->untag, in->n_untag, row->name};
    const char *key = row->settings->key;
    uint32_t days = row->settings->archive_days;
    uint32_t slices = in->action != WEIR__TOPIC_CONTROL__ACTION__ISOLATE ? 0
                      : in->slices == 0                                  ? TOPIC_SLICES
                                                                         : in->slices;
    (void)take_settings(c, row->settings);
    if (row->settings->archive_days > ARCHIVE_DAYS_MAX || slices > COMMAND_TOPIC_SLICES_MAX) {
        return QUEUE_REJECT(c, STATUS_INVALID,
                            "A topic has at most %d slices, and an archive of at most %d days.",
                            COMMAND_TOPIC_SLICES_MAX, ARCHIVE_DAYS_MAX);
    }
    bool has_new_key = strcmp(key, row->settings->key) != 0;
    for (size_t i = 0; has_new_key && i < row->n_places; i++) {
        queue_keep_key_name(c, &row->places[i]->key_name, key);
    }
    bool may_move = row->n_places == 0 || slices != 0 || has_new_key ||
                    days != row->settings->archive_days ||
                    (in->given & TOPIC_GIVEN(THROUGHPUT_BY_GROUP)) != 0;
    if (!queue_change_tags(c, &row->tags, &row->n_tags, &tags) ||
        !topic_has_room(c, &row->base, old_bytes) ||
        (may_move && !topic_place(c, row, slices, has_new_key))) {
        return false;
    }
    if (days == 0 && row->settings->archive_days != 0 &&
        command_has_reached(c->db, COMMAND_VERSION_8)) {
        for (size_t i = 0; i + 1 < row->n_places; i++) {
            row->places[i]->precedes_archive = true;
        }
    }
    return true;
}

/* ---- actions ---- */

static bool is_topic_within_share(struct queue_change *c, const char *name, bool is_fifo)
{
    const struct db_topic_totals *totals = db_topic_totals(c->db);
    const Weir__TopicControl *in = topic_control(c);
    const struct share_claim all = {
        SHARED_TOPICS, totals->topics, 1,         c->command->topic->topics_max,
        name,          in->tags,       in->n_tags};
    const struct share_claim fifo = {
        SHARED_FIFO_TOPICS, totals->fifo_topics, 1, FIFO_TOPICS_MAX, name, in->tags, in->n_tags};
    return teams_allow_share(c->db, all, c->result) &&
           (!is_fifo || teams_allow_share(c->db, fifo, c->result));
}

/* NULL: rejected. */
static Weir__TopicRow *new_row(struct queue_change *c, char *name)
{
    const struct db_topic_totals *totals = db_topic_totals(c->db);
    size_t size = strspn(name, QUEUE_NAME_CHARACTERS);
    bool is_fifo = strcmp(name + size, ".fifo") == 0;
    if (size == 0 || strlen(name) > NAME_MAX_BYTES || (name[size] != '\0' && !is_fifo)) {
        command_refuse(c->result, STATUS_INVALID,
                       "Topic Name must have 1 to %d characters of a-z A-Z 0-9 _ -",
                       NAME_MAX_BYTES);
    } else if (totals->topics >= c->command->topic->topics_max) {
        command_refuse(c->result, STATUS_LIMIT,
                       "The cluster has its limit of %u topics: "
                       "raise topics-max in the controllers' configuration.",
                       c->command->topic->topics_max);
    } else if (is_fifo && totals->fifo_topics >= FIFO_TOPICS_MAX) {
        command_refuse(c->result, STATUS_LIMIT, "The cluster has its limit of %d FIFO topics.",
                       FIFO_TOPICS_MAX);
    } else if (is_topic_within_share(c, name, is_fifo)) {
        Weir__TopicRow *row = queue_message(c, &weir__topic_row__descriptor);
        row->id = queue_random_id(c);
        row->name = name;
        row->created_ms = c->now_ms;
        row->entrance = is_fifo ? queue_random_id(c) : 0;
        row->settings = queue_message(c, &weir__topic_settings__descriptor);
        return row;
    }
    return NULL;
}

static void change(struct queue_change *c, Weir__TopicRow *row)
{
    const Weir__TopicControl *in = topic_control(c);
    if (in->if_version != 0 && in->if_version != row->version) {
        command_refuse(c->result, STATUS_STALE,
                       "The topic was changed at the same time: try again.");
    } else if (in->action == WEIR__TOPIC_CONTROL__ACTION__DELETE) {
        row->deleted_ms = c->now_ms;
        row->key_status = 0;
        row->n_tags = 0;
        row->settings->policy = queue_text(c, "");
        topic_store(c, row);
        topic_event(c, row, "was deleted", "");
    } else if (update(c, row, weir__topic_row__get_packed_size(row))) {
        topic_store(c, row);
        topic_event(c, row, "has ",
                    in->action == WEIR__TOPIC_CONTROL__ACTION__ISOLATE ? "its own stream"
                    : in->action == WEIR__TOPIC_CONTROL__ACTION__TAG   ? "other tags"
                    : (in->given & TOPIC_GIVEN(POLICY)) != 0           ? "another policy"
                                                                       : "other attributes");
    }
}

static void control(struct queue_change *c, Weir__QueueResult *out)
{
    const Weir__TopicControl *in = topic_control(c);
    Weir__TopicRow *row = db_topic_find(c->db, in->topic, in->name, &c->arena);
    if (in->action == WEIR__TOPIC_CONTROL__ACTION__CREATE) {
        if (row != NULL) {
            out->existed = matches(c, row);
        } else if ((row = new_row(c, in->name)) != NULL && update(c, row, 0)) {
            topic_store(c, row);
            topic_event(c, row, "was created", "");
        }
    } else if (row == NULL) {
        command_refuse(c->result, STATUS_NOT_FOUND, COMMAND_NO_TOPIC);
    } else if (in->action >= WEIR__TOPIC_CONTROL__ACTION__SUBSCRIBE) {
        subscription_change(c, row, out);
    } else {
        change(c, row);
    }
    out->topic = row == NULL || row->deleted_ms != 0 ? 0 : row->id;
}

/* ---- upkeep ---- */

/* One step: a deleted topic may have millions of subscriptions. */
static void expire_topic(struct queue_change *c, Weir__TopicRow *row)
{
    const Weir__SubscriptionRow *subscription;
    if (row->deleted_ms == 0) {
        for (size_t i = row->n_places - 1; i-- > 0;) {
            if (topic_place_due_ms(c, row->places[i]) <= c->now_ms) {
                topic_place_drop(c, row, i);
            }
        }
        topic_store(c, row);
    } else if ((subscription = db_subscription_next(c->db, row->id, (struct bytes){0}, 0,
                                                    &c->arena)) != NULL) {
        db_cursors_drop(c->db, subscription, false);
        db_subscription_forget(c->db, subscription);
    } else {
        Weir__QueueRow *entrance = db_queue_find(c->db, row->entrance, "", &c->arena);
        db_topic_forget(c->db, row);
        while (row->n_places > 0) {
            topic_place_drop(c, row, 0);
        }
        if (entrance != NULL) {
            queue_delete(c, entrance);
            queue_store(c, entrance);
        }
    }
}

static void expire(struct queue_change *c)
{
    for (int i = 0; i < EXPIRED_AT_ONCE_MAX; i++) {
        Weir__SubscriptionRow *subscription = db_subscription_due(c->db, c->now_ms, &c->arena);
        Weir__TopicRow *topic;
        if (subscription != NULL) {
            subscription_expire(c, subscription);
        } else if ((topic = db_topic_due(c->db, c->now_ms, &c->arena)) != NULL) {
            expire_topic(c, topic);
        } else {
            return;
        }
        arena_reuse(&c->arena);
    }
}

static void retry_key(struct queue_change *c, uint64_t id)
{
    Weir__TopicRow *row = db_topic_find(c->db, id, "", &c->arena);
    if (row != NULL && (row->key_status != 0 || c->command->follow_aliases) &&
        topic_place(c, row, 0, true)) {
        topic_store(c, row);
    }
    queue_forget_rejection(c);
}

void topic_command(struct queue_change *c)
{
    const Weir__CmdTopic *in = c->command->topic;
    Weir__QueueResult out = WEIR__QUEUE_RESULT__INIT;
    Weir__TopicImported imported = WEIR__TOPIC_IMPORTED__INIT;
    for (size_t i = 0; i < c->command->n_retry_keys; i++) {
        retry_key(c, c->command->retry_keys[i]);
    }
    if (in->control != NULL) {
        control(c, &out);
    } else if (in->bulk != NULL) {
        subscriptions_import(c, in->bulk, &imported);
        out.imported = &imported;
    } else if (in->free != NULL) {
        topic_free_stream(c, in->free);
    } else if (in->cursors != NULL) {
        topic_write_cursors(c, in->cursors);
    } else if (in->key != NULL && in->key->certificate != NULL &&
               (!in->is_first_key || db_topic_key(c->db, 0, &c->arena) == NULL)) {
        db_topic_key_add(c->db, in->key);
        db_event(c->db, DB_TOPIC_KEY, "", "topics sign with the new certificate %s",
                 in->key->certificate->id);
    } else if (c->command->drop_due) {
        expire(c);
    }
    if (c->result->status == STATUS_OK) {
        command_answer(c->result, &out.base);
    }
}
