#include "controller/state/db/owner.h"

#include <stdlib.h>

#include "base/cleanup.h"
#include "base/derived_stream.h"
#include "base/json_tree.h"
#include "base/rejected_stream.h"
#include "base/stream_name.h"
#include "controller/state/db/definition_tags.h"
#include "controller/state/db/internal.h"
#include "controller/state/db/rejected.h"
#include "controller/state/db/topics.h"
#include "controller/state/db/usage.h"

struct owner_search {
    struct db *db;
    const Weir__ClusterSettings *settings;
    struct arena *arena;
    struct bytes next_body; /* if not empty, it stands for the stored body of the definition */
};

static const struct owner cluster_as_owner = {ARN_CLUSTER, "", NULL};

/* NULL: the name has another beginning. */
static const char *name_after(const char *prefix, const char *name)
{
    return strncmp(name, prefix, strlen(prefix)) == 0 ? name + strlen(prefix) : NULL;
}

static const char *name_in_arena(const struct owner_search *s, struct bytes text)
{
    const uint8_t *copy = arena_copy(s->arena, text).data;
    return copy == NULL ? "" : (const char *)copy;
}

/* ---- resources that users name ---- */

/* Empty if there is no such definition. */
static struct bytes newest_body(const struct owner_search *s, const char *kind, const char *name)
{
    if (s->next_body.size > 0) {
        return s->next_body;
    }
    AUTO(buf_release) struct buf body = {0};
    Weir__Definition *row = db_definition_find(s->db, kind, name);
    bool exists = row != NULL && db_definition_body_get(s->db, row->id, row->version, &body);
    weir__definition__free_unpacked(row, NULL);
    return exists ? arena_copy(s->arena, buf_bytes(&body)) : (struct bytes){0};
}

static const Weir__Team *team_by_stored_tags(const struct owner_search *s, enum arn_kind kind,
                                             const char *name)
{
    struct definition_tags found = {0};
    if (kind == ARN_QUEUE) {
        const Weir__QueueRow *row = db_queue_find(s->db, 0, name, s->arena);
        found = row == NULL ? found : (struct definition_tags){row->tags, row->n_tags, {0}, {0}};
    } else if (kind == ARN_TOPIC) {
        const Weir__TopicRow *row = db_topic_find(s->db, 0, name, s->arena);
        found = row == NULL ? found : (struct definition_tags){row->tags, row->n_tags, {0}, {0}};
    } else if (kind == ARN_TABLE) {
        const struct db_table *table = db_table_find(s->db, name);
        found.tags = table == NULL ? NULL : table->info->tags;
        found.count = table == NULL ? 0 : table->info->n_tags;
    } else if (kind == ARN_SQL || kind == ARN_DELIVERY) {
        found = definition_tags_read(newest_body(s, kind == ARN_SQL ? "sql" : "delivery", name),
                                     s->arena);
    }
    return team_of(s->settings, name, found.tags, found.count);
}

static struct owner named_owner(const struct owner_search *s, enum arn_kind kind, const char *name)
{
    return (struct owner){kind, name,
                          team_depends_on_tags(s->settings, name)
                              ? team_by_stored_tags(s, kind, name)
                              : team_of(s->settings, name, NULL, 0)};
}

/* ---- streams ---- */

static void free_stream_attributes(Weir__StreamAttributes **attributes)
{
    weir__stream_attributes__free_unpacked(*attributes, NULL);
}

/* Those of no stream are empty. NULL: out of memory. */
static Weir__StreamAttributes *attributes_by_name(const struct owner_search *s, const char *name)
{
    struct db_stream stream;
    return db_attributes_get(s->db, db_stream_find(s->db, name, &stream) ? stream.id : 0);
}

static struct owner owner_of_user_stream(const struct owner_search *s, const char *name)
{
    AUTO(free_stream_attributes) Weir__StreamAttributes *a = attributes_by_name(s, name);
    if (a == NULL || !definition_tags_inherit(s->db, name, a)) {
        s->arena->failed = true;
        return cluster_as_owner;
    }
    const char *delivery = a->for_firehose ? name_after(FIREHOSE_STREAM, name) : NULL;
    return (struct owner){delivery != NULL ? ARN_DELIVERY : ARN_STREAM,
                          delivery != NULL ? delivery : name, team_of_stream(s->settings, name, a)};
}

/* The name of the definition whose id is at the beginning of `text`. NULL: there is none. */
static const char *definition_with_id(const struct owner_search *s, const char *text)
{
    char name[DB_USAGE_TEXT_BYTES];
    return db_usage_definition_name(s->db, strtoull(text, NULL, 10), name)
               ? name_in_arena(s, bytes_of_string(name))
               : NULL;
}

/* `attributes` may be NULL. */
static const char *application_in_tags(const struct owner_search *s,
                                       const Weir__StreamAttributes *attributes)
{
    for (size_t i = 0; attributes != NULL && i < attributes->n_tags; i++) {
        if (strcmp(attributes->tags[i]->key, EXCHANGE_OWNER_TAG) == 0) {
            return definition_with_id(s, attributes->tags[i]->value);
        }
    }
    return NULL;
}

static const char *application_of_exchange(const struct owner_search *s, const char *stream)
{
    AUTO(free_stream_attributes) Weir__StreamAttributes *attributes = attributes_by_name(s, stream);
    return application_in_tags(s, attributes);
}

/* NULL: the stream is no part of an SQL application that exists. */
static const char *application_of_stream(const struct owner_search *s, const char *stream)
{
    char name[DB_USAGE_TEXT_BYTES] = "";
    if (name_after(TABLE_STREAM_PREFIX, stream) != NULL) {
        return DB_ONE(s->db, DB_USE(s->db, DB_SQL_NAMING, stream), name)
                   ? name_in_arena(s, bytes_of_string(name))
                   : NULL;
    }
    const char *id = name_after(SNAPSHOT_STREAM_PREFIX, stream);
    return id != NULL                   ? definition_with_id(s, id)
           : stream_is_exchange(stream) ? application_of_exchange(s, stream)
                                        : NULL;
}

/* `id` begins with the id of a stream of topics. A stream that topics share has no owner. */
static struct owner owner_of_topic_stream(const struct owner_search *s, const char *id)
{
    const Weir__TopicStream *stream =
        db_topic_stream_get(s->db, (uint32_t)strtoul(id, NULL, 10), s->arena);
    uint64_t topic = stream == NULL ? 0 : stream->topic != 0 ? stream->topic : stream->archive_of;
    const Weir__TopicRow *row = topic == 0 ? NULL : db_topic_get(s->db, topic, s->arena);
    return row == NULL ? cluster_as_owner
                       : (struct owner){ARN_TOPIC, row->name,
                                        team_of(s->settings, row->name, row->tags, row->n_tags)};
}

/* ---- deliveries ---- */

/* The tags of a channel are an object in its view. */
static const Weir__Team *team_of_channel(const struct owner_search *s, const struct node *view)
{
    const struct node *name = node_get(view, "name");
    const struct definition_tags found = definition_tags_of(node_get(view, "tags"), s->arena);
    return team_of(s->settings, name == NULL ? "" : name_in_arena(s, name->text), found.tags,
                   found.count);
}

static bool is_chosen_team(const Weir__Team *team)
{
    return team != NULL && !team_has_prefix(team, "");
}

/* Weir has made up the names of mappings and channels, so no team's prefix matches them. */
static struct owner owner_of_delivery(const struct owner_search *s, const char *name)
{
    struct owner owner = named_owner(s, ARN_DELIVERY, name);
    const struct node *body = NULL;
    if (s->settings->n_teams == 0 || is_chosen_team(owner.team) ||
        (name_after("mapping.", name) == NULL && name_after("channel.", name) == NULL) ||
        node_parse(s->arena, newest_body(s, "delivery", name), JSON_DEPTH_MAX, &body,
                   &(struct error){0}) != STATUS_OK) {
        return owner;
    }
    const struct node *channel = node_get(body, "channel"), *source = node_get(body, "source");
    const struct node *from_queue = node_get(body, "from_queue");
    owner.team = channel != NULL ? team_of_channel(s, channel) : owner.team;
    if (!is_chosen_team(owner.team) && source != NULL) {
        const char *from = name_in_arena(s, source->text);
        owner.team = from_queue != NULL && bytes_equal(from_queue->source, bytes_of_string("true"))
                         ? named_owner(s, ARN_QUEUE, from).team
                         : owner_of_user_stream(s, from).team;
    }
    return owner;
}

/* ---- all ---- */

static struct owner owner_of_rejected(const struct owner_search *s, const char *id)
{
    const Weir__RejectedStore *store =
        db_rejected_get(s->db, (uint32_t)strtoul(id, NULL, 10), s->arena);
    return store == NULL                          ? cluster_as_owner
           : store->kind == WEIR__FLOW__KIND__SQL ? named_owner(s, ARN_SQL, store->flow)
                                                  : owner_of_delivery(s, store->flow);
}

static struct owner owner_of_any_stream(const struct owner_search *s, const char *name)
{
    if (!stream_is_internal(name)) {
        return owner_of_user_stream(s, name);
    }
    if (stream_is_of_topics(name)) {
        return owner_of_topic_stream(s, name_after(TOPICS_NAME_PREFIX, name));
    }
    if (stream_is_of_rejected(name)) {
        return owner_of_rejected(s, name_after(REJECTED_STREAM_PREFIX, name));
    }
    if (stream_is_of_results(name)) {
        const char *delivery = definition_with_id(s, name_after(RESULTS_STREAM_PREFIX, name));
        return delivery == NULL ? cluster_as_owner : owner_of_delivery(s, delivery);
    }
    const char *application = application_of_stream(s, name);
    return application == NULL ? cluster_as_owner : named_owner(s, ARN_SQL, application);
}

static struct owner owner_of_application(const struct owner_search *s, const char *name)
{
    const char *delivery = name_after("delivery.", name);
    const char *topics = name_after(TOPICS_NAME_PREFIX, name);
    return delivery != NULL                     ? owner_of_delivery(s, delivery)
           : topics != NULL                     ? owner_of_topic_stream(s, topics)
           : stream_is_internal(name)           ? cluster_as_owner
           : db_table_find(s->db, name) != NULL ? named_owner(s, ARN_TABLE, name)
                                                : named_owner(s, ARN_APPLICATION, name);
}

static struct owner owner_of_stream_queue(const struct owner_search *s, const char *id)
{
    const Weir__QueueRow *row = db_queue_find(s->db, strtoull(id, NULL, 16), "", s->arena);
    return row == NULL ? cluster_as_owner : named_owner(s, ARN_QUEUE, row->name);
}

static const char *delivery_name(const struct owner_search *s, const char *prefix, const char *id)
{
    const uint8_t *name = arena_format(s->arena, "%s%s", prefix, id).data;
    return name == NULL ? "" : (const char *)name;
}

struct owner db_owner(struct db *db, const Weir__ClusterSettings *settings, enum arn_kind kind,
                      const char *name, struct arena *arena)
{
    static const Weir__ClusterSettings without_teams = WEIR__CLUSTER_SETTINGS__INIT;
    const struct owner_search s = {db, settings != NULL ? settings : &without_teams, arena, {0}};
    switch (name == NULL ? ARN_CLUSTER : kind) { /* no default: a new kind must be decided here */
    case ARN_STREAM:
    case ARN_CONSUMER:
        return owner_of_any_stream(&s, name);
    case ARN_STREAM_QUEUE:
        return owner_of_stream_queue(&s, name);
    case ARN_DELIVERY:
        return owner_of_delivery(&s, name);
    case ARN_MAPPING:
        return owner_of_delivery(&s, delivery_name(&s, "mapping.", name));
    case ARN_CHANNEL:
        return owner_of_delivery(&s, delivery_name(&s, "channel.", name));
    case ARN_APPLICATION:
        return owner_of_application(&s, name);
    case ARN_QUEUE:
    case ARN_TOPIC:
    case ARN_TABLE:
    case ARN_SQL:
    case ARN_FUNCTION:
    case ARN_GROUP:
    case ARN_TARGET:
    case ARN_SCHEMA:
        return named_owner(&s, kind, name);
    case ARN_TEAM: {
        size_t at = team_index(s.settings, name);
        return (struct owner){kind, name, at < s.settings->n_teams ? s.settings->teams[at] : NULL};
    }
    case ARN_CLUSTER:
    case ARN_WEIR:
    case ARN_KEY:
    case ARN_KMS:
    case ARN_ROLE:
    case ARN_IAM:
    case ARN_KINDS:
        break;
    }
    return cluster_as_owner;
}

struct owner db_owner_of_exchange(struct db *db, const Weir__ClusterSettings *settings,
                                  const Weir__StreamAttributes *attributes, struct arena *arena)
{
    const char *name =
        application_in_tags(&(struct owner_search){db, settings, arena, {0}}, attributes);
    return db_owner(db, settings, ARN_SQL, name, arena);
}

struct owner db_owner_with_body(struct db *db, const Weir__ClusterSettings *settings,
                                enum arn_kind kind, const char *name, struct bytes body,
                                struct arena *arena)
{
    const struct owner_search s = {db, settings, arena, body};
    return kind == ARN_SQL ? named_owner(&s, kind, name) : owner_of_delivery(&s, name);
}
