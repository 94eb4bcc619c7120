/* Where a topic's messages go: the hidden streams of topics, and the entrances of FIFO topics. */
#include <inttypes.h>
#include <stdio.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/place.h"
#include "controller/state/command/topics.h"
#include "controller/state/keyring.h"
#include "lib/team/team.h"
#include "proto/schema/command_version.h"
#include "proto/schema/queue_keys.h"

enum {
    ALL_SLICES_MAX = 256, /* of all streams: each is an application */
    ARCHIVES_MAX = 128,   /* streams with `archive_of`, beside those */
    PLACES_MAX = 512,     /* of a topic */
    OLD_PLACES_MAX = 16,  /* before COMMAND_VERSION_5 */
    SPARE_HOURS = 1,      /* for dead letters, after the retention */
    ENTRANCE_RETENTION_S = 14 * 24 * 3600,
    ENTRANCE_MESSAGE_BYTES = 2 * 1024 * 1024,
};

void command_topic_application(uint32_t stream, uint32_t slice, char out[DB_LEASE_NAME_BYTES])
{
    (void)snprintf(out, DB_LEASE_NAME_BYTES, TOPICS_NAME_PREFIX "%u.%u", stream, slice);
}

/* An empty one if the database has failed. */
static Weir__TopicStream *stream_of(struct queue_change *c, const Weir__TopicPlace *place)
{
    Weir__TopicStream *stream = db_topic_stream_get(c->db, place->stream, &c->arena);
    return stream != NULL ? stream : queue_message(c, &weir__topic_stream__descriptor);
}

/* ---- entrances ---- */

static bool fit_entrance(struct queue_change *c, const Weir__TopicRow *topic, char *key)
{
    Weir__QueueRow *row = db_queue_find(c->db, topic->entrance, "", &c->arena);
    if (row == NULL) {
        char name[32];
        (void)snprintf(name, sizeof(name), "topic@%016" PRIx64 ".fifo", topic->id);
        row = queue_new_row(c, "entrance.fifo");
        row->id = topic->entrance;
        row->name = queue_text(c, name);
        row->topic = topic->id;
        row->settings->retention_s = ENTRANCE_RETENTION_S;
        row->settings->max_message_bytes = ENTRANCE_MESSAGE_BYTES;
    }
    bool has_new_key = strcmp(row->settings->key, key) != 0;
    row->settings->key = key;
    row->settings->deduplicate_by_group = topic->settings->throughput_by_group;
    if (row->n_layouts == 0 ? !queue_layout_add(c, row, 0)
                            : !queue_layout_fit(c, row, has_new_key)) {
        return false;
    }
    queue_store(c, row);
    return true;
}

/* ---- streams ---- */

/* In a shared stream the archive of a deleted topic would stay for as long as that of the others. */
static bool has_room_for_archive(struct queue_change *c)
{
    AUTO(place_release) struct place alive = {0};
    struct placement_choice choice;
    struct error error;
    uint32_t count = 0;
    for (const Weir__TopicStream *s = db_topic_stream_seek(c->db, 0, &c->arena); s != NULL;
         s = db_topic_stream_seek(c->db, s->stream + 1, &c->arena)) {
        count += s->archive_of != 0;
    }
    if (count >= ARCHIVES_MAX || !command_has_reached(c->db, COMMAND_VERSION_5)) {
        return false;
    }
    place_load(c->db, &alive);
    return place_hidden(c->db, &alive, 1, &choice, &error) == STATUS_OK;
}

/* The size of a shared stream does not say whose its bytes are. */
static char *team_with_own_streams(struct queue_change *c, const Weir__TopicRow *row)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(c->db);
    if (settings == NULL) {
        db_abort(c->db, STATUS_NO_MEMORY, "out of memory");
    }
    return queue_text(c, settings == NULL ? "" : team_of_topic_stream(settings, row));
}

/* Without a usable key the topic stays under the one that it has, and its row rejects publishing. */
static Weir__TopicStream *wanted_stream(struct queue_change *c, Weir__TopicRow *row,
                                        uint32_t slices, bool has_new_key)
{
    Weir__TopicStream *wanted = row->n_places > 0
                                    ? stream_of(c, row->places[row->n_places - 1])
                                    : queue_message(c, &weir__topic_stream__descriptor);
    const Weir__TopicStream present = *wanted;
    char key[DB_RING_ID_BYTES];
    if (has_new_key) {
        row->key_status =
            (uint32_t)ring_named_key(c->db, RING_TOPICS_ALIAS, row->settings->key, key);
        wanted->key = row->key_status == 0 ? queue_text(c, key) : wanted->key;
    }
    wanted->stream = 0;
    wanted->team = team_with_own_streams(c, row);
    wanted->topic = slices != 0 ? row->id : wanted->topic;
    wanted->slices = slices != 0 ? slices : wanted->topic != 0 ? wanted->slices : 1;
    wanted->retention_hours = row->settings->archive_days != 0 ? 24 * row->settings->archive_days
                                                               : c->command->topic->retention_hours;
    /* With a stream of its own, even a short archive has a size that quotas and usage can count. */
    bool is_counted = command_has_reached(c->db, COMMAND_VERSION_8);
    bool has_archive = row->settings->archive_days != 0;
    if (wanted->topic != 0 || wanted->retention_hours != present.retention_hours ||
        (is_counted && has_archive != (present.archive_of != 0)) ||
        strcmp(wanted->key, present.key) != 0 || strcmp(wanted->team, present.team) != 0) {
        bool is_apart = (is_counted && has_archive) ||
                        wanted->retention_hours > c->command->topic->retention_hours;
        wanted->archive_of =
            wanted->topic == 0 && is_apart && has_room_for_archive(c) ? row->id : 0;
    }
    return wanted;
}

/* Makes *wanted an equal stream, if there is one. Otherwise returns the slices of all streams. */
static uint32_t find_stream(struct queue_change *c, Weir__TopicStream *wanted)
{
    uint32_t slices = 0;
    for (const Weir__TopicStream *s = db_topic_stream_seek(c->db, 0, &c->arena); s != NULL;
         s = db_topic_stream_seek(c->db, s->stream + 1, &c->arena)) {
        if (s->topic == wanted->topic && s->archive_of == wanted->archive_of &&
            s->slices == wanted->slices && s->retention_hours == wanted->retention_hours &&
            strcmp(s->key, wanted->key) == 0 && strcmp(s->team, wanted->team) == 0) {
            *wanted = *s;
            return 0;
        }
        slices += s->archive_of == 0 ? s->slices : 0;
    }
    return slices;
}

static void create_stream(struct queue_change *c, const struct place *alive,
                          const struct placement_choice *choices, uint32_t shards,
                          Weir__TopicStream *out)
{
    struct db_stream stream = {.shard_count = shards,
                               .retention_hours = out->retention_hours + SPARE_HOURS};
    Weir__StreamAttributes attributes = WEIR__STREAM_ATTRIBUTES__INIT;
    Weir__StreamLimits none = WEIR__STREAM_LIMITS__INIT;
    none.write_bytes = none.write_records = UINT64_MAX;
    attributes.limits = &none;
    attributes.max_record_kib = COMMAND_MAX_RECORD_KIB_MAX;
    attributes.encrypted = true;
    attributes.key_id = queue_text(c, out->key[0] != '\0' ? out->key : RING_TOPICS_ALIAS);
    place_hidden_stream(c->db, alive, choices, TOPICS_NAME_PREFIX, &stream);
    db_attributes_put(c->db, stream.id, &attributes);
    archive_cover_new(c->db, stream.id);
    place_loads(c->db, alive);
    out->stream = stream.id;
    out->name = queue_text(c, stream.name);
}

/* ---- places ---- */

static void add_place(struct queue_change *c, Weir__TopicRow *row, const Weir__TopicStream *stream)
{
    Weir__TopicPlace *place = queue_message(c, &weir__topic_place__descriptor);
    (void)db_topic_stream_use(c->db, stream, 1);
    place->stream = stream->stream;
    place->spread = stream->topic != 0 && row->entrance == 0;
    place->since_ms = c->now_ms;
    place->since = db_queue_totals(c->db)->version + 1; /* the row is stored next */
    if (row->n_places > 0) {
        row->places[row->n_places - 1]->closed_ms = c->now_ms;
    }
    queue_list_insert(c, &row->places, &row->n_places, row->n_places, place);
}

bool topic_place(struct queue_change *c, Weir__TopicRow *row, uint32_t slices, bool has_new_key)
{
    AUTO(place_release) struct place alive = {0};
    struct placement_choice choices[COMMAND_TOPIC_SHARDS_MAX];
    struct error error;
    Weir__TopicStream *stream = wanted_stream(c, row, slices, has_new_key);
    bool uses_one_shard = stream->archive_of != 0 || (stream->topic != 0 && row->entrance != 0);
    uint32_t shards = uses_one_shard ? 1 : c->command->topic->shards;
    if (find_stream(c, stream) + stream->slices > ALL_SLICES_MAX && stream->archive_of == 0) {
        return QUEUE_REJECT(
            c, STATUS_LIMIT,
            "The topic needs another stream, and the streams of topics have at most %d slices together. "
            "Each key takes one, and an isolated topic its own: see 'weirctl topic streams'.",
            ALL_SLICES_MAX);
    }
    bool moves = row->n_places == 0 || row->places[row->n_places - 1]->stream != stream->stream;
    int places_max = command_has_reached(c->db, COMMAND_VERSION_5) ? PLACES_MAX : OLD_PLACES_MAX;
    if (moves && row->n_places >= (size_t)places_max) {
        return QUEUE_REJECT(
            c, STATUS_LIMIT,
            "A topic changes its key, retention or slices at most %d times within its retention.",
            places_max - 1);
    }
    if (stream->stream == 0) {
        if (shards == 0 || shards > COMMAND_TOPIC_SHARDS_MAX) {
            return QUEUE_REJECT(c, STATUS_INVALID, "topic-shards is out of range.");
        }
        place_load(c->db, &alive);
        alive.frees_space =
            row->n_places > 0 &&
            stream->retention_hours < stream_of(c, row->places[row->n_places - 1])->retention_hours;
        if (place_hidden(c->db, &alive, shards, choices, &error) != STATUS_OK) {
            return QUEUE_REJECT(c, error.status, "The topic needs a new stream: %s", error.text);
        }
    }
    if (row->entrance != 0 && !fit_entrance(c, row, stream->key)) {
        return false;
    }
    if (stream->stream == 0) {
        create_stream(c, &alive, choices, shards, stream);
    }
    if (moves) {
        add_place(c, row, stream);
    }
    return true;
}

/* An hour more than its stream keeps records: a broker without controllers writes there for so long. */
static uint64_t kept_ms(struct db *db, const Weir__TopicPlace *place)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__TopicStream *stream = db_topic_stream_get(db, place->stream, &arena);
    return ((stream != NULL ? stream->retention_hours : 0) + SPARE_HOURS + 1) * HOUR_MS;
}

uint64_t topic_place_due_ms(struct queue_change *c, const Weir__TopicPlace *place)
{
    return place->closed_ms + kept_ms(c->db, place);
}

uint64_t topic_expiry_ms(struct queue_change *c, const Weir__TopicRow *row, uint64_t at_ms)
{
    uint64_t longest_ms = TOPIC_CONFIRMATION_HOURS * HOUR_MS;
    for (size_t i = 0; i < row->n_places; i++) {
        longest_ms = max_u64(longest_ms, kept_ms(c->db, row->places[i]));
    }
    return at_ms + db_history_bound(c->db, longest_ms);
}

void topic_place_drop(struct queue_change *c, Weir__TopicRow *row, size_t index)
{
    const Weir__TopicStream *stream = stream_of(c, row->places[index]);
    struct db_stream unused;
    queue_list_remove(row->places, &row->n_places, index);
    if (db_topic_stream_use(c->db, stream, -1) > 0 ||
        !db_stream_get(c->db, stream->stream, &unused)) {
        return;
    }
    for (uint32_t slice = 0; slice < stream->slices; slice++) {
        char name[DB_LEASE_NAME_BYTES];
        struct db_application application;
        command_topic_application(stream->stream, slice, name);
        if (db_application_find(c->db, name, &application)) {
            db_application_delete(c->db, application.id);
        }
    }
    command_drop_stream(c->db, &unused);
    command_finish_deletions(c->db);
}

/* ---- freeing a stream before its retention has passed ---- */

bool command_topic_has_abandoned(struct db *db, const Weir__TopicRow *row, size_t place,
                                 uint64_t at_ms)
{
    if (row->deleted_ms != 0) {
        return row->deleted_ms <= at_ms;
    }
    return place + 1 < row->n_places &&
           row->places[place]->closed_ms + kept_ms(db, row->places[row->n_places - 1]) <= at_ms;
}

static void leave_stream(struct queue_change *c, Weir__TopicRow *row,
                         const Weir__CmdTopic__Free *in)
{
    for (size_t i = row->n_places; i-- > 0;) {
        if (row->places[i]->stream != in->stream ||
            !command_topic_has_abandoned(c->db, row, i, in->before_ms)) {
            continue;
        }
        if (row->n_places == 1) { /* the last place goes with the row */
            db_topic_put(c->db, row, c->now_ms);
            return;
        }
        topic_place_drop(c, row, i);
    }
    topic_store(c, row);
}

static void trim_stream(struct queue_change *c, const Weir__CmdTopic__Free *in)
{
    const Weir__TopicStream *stream = db_topic_stream_get(c->db, in->stream, &c->arena);
    Weir__StreamAttributes *stored = stream == NULL ? NULL : db_attributes_get(c->db, in->stream);
    if (stored != NULL) {
        Weir__StreamAttributes attributes = *stored;
        attributes.trim_offsets = in->trim_offsets;
        attributes.n_trim_offsets = in->n_trim_offsets;
        attributes.trim_before_ms = in->before_ms;
        db_attributes_put(c->db, in->stream, &attributes);
        weir__stream_attributes__free_unpacked(stored, NULL);
        if (in->is_ordered) {
            db_event(c->db, DB_TOPIC_TOPIC, "", "the topics in %s were trimmed", stream->name);
        }
    }
}

/* It gets no offsets: only its leader knows what is alive, and it stops keeping the rest for replay. */
static void trim_ledger(struct queue_change *c, const Weir__CmdTopic__Free *in)
{
    struct db_ledger ledger;
    Weir__StreamAttributes *stored =
        db_ledger_get(c->db, in->stream, &ledger) ? db_attributes_get(c->db, in->stream) : NULL;
    if (stored != NULL && in->before_ms > stored->trim_before_ms) {
        stored->trim_before_ms = in->before_ms;
        db_attributes_put(c->db, in->stream, stored);
        db_event(c->db, DB_TOPIC_QUEUE, "", "the deleted messages in ledger %u were trimmed",
                 in->stream);
    }
    weir__stream_attributes__free_unpacked(stored, NULL);
}

void topic_free_stream(struct queue_change *c, const Weir__CmdTopic__Free *in)
{
    Weir__TopicRow *row = db_topic_get(c->db, in->topic, &c->arena);
    if (row != NULL) {
        leave_stream(c, row, in);
    } else if (in->n_trim_offsets > 0) {
        trim_stream(c, in);
    } else if (in->is_ordered) {
        trim_ledger(c, in);
    }
}
