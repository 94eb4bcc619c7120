/* Which streams, queues and topics a restore would bring back empty, and which the last one has. Both
 * follow from the streams' attributes, since queues and topics are stored in streams. */
#include <stdio.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/stream_name.h"
#include "controller/active/archive/archive.h"
#include "controller/active/site/internal.h"
#include "controller/context/flows.h"
#include "lib/delivery/spec/spec.h"
#include "proto/wire/batch.h"

enum {
    HOLDINGS_MAX = 1000,      /* names of each kind */
    HOLDINGS_ROWS_MAX = 2000, /* of queues or topics that one request reads */
    LOSS_EVENT_BYTES = 400,
    LOSS_EVENTS_MAX = 30, /* for each kind */
};

struct holdings_survey {
    struct controller *c;
    const struct session_call *call;                      /* NULL: all names are shown */
    enum { HOLDINGS_UNPROTECTED, HOLDINGS_EMPTIED } kind; /* as in ArchiveStatus */
    struct arena *arena;
    Weir__Holdings *out;
};

static bool holdings_existed(const struct holdings_survey *s, uint64_t created_ms)
{
    return s->kind != HOLDINGS_EMPTIED || created_ms < archive_settings(s->c)->restored_ms;
}

static bool holdings_has_stream(const struct holdings_survey *s, uint32_t id)
{
    const struct db_stream *stream = watch_stream(s->c->watch, id);
    if (stream == NULL || stream->state == DB_STREAM_DELETING ||
        !holdings_existed(s, stream->created_ms)) {
        return false;
    }
    const Weir__StreamAttributes *a = watch_attributes(s->c->watch, id);
    return s->kind == HOLDINGS_EMPTIED ? a->restored_line != archive_settings(s->c)->generation_line
                                       : a->archive_local_s == 0;
}

/* `kind` is a flow of which the caller may see the same names. */
static void holdings_add(const struct holdings_survey *s, Weir__Flow__Kind kind, const char *name,
                         char **names, size_t *count)
{
    Weir__Flow flow = WEIR__FLOW__INIT;
    flow.kind = kind;
    flow.name = (char *)(uintptr_t)name;
    if (*count == HOLDINGS_MAX || (s->call != NULL && !flows_is_visible(s->c, s->call, &flow))) {
        s->out->has_more = true;
    } else {
        names[(*count)++] = flow.name;
    }
}

static void holdings_add_queues(const struct holdings_survey *s)
{
    const Weir__QueueRow *row = db_queue_next(s->c->db, "", "", s->arena);
    for (size_t read = 0; row != NULL && read < HOLDINGS_ROWS_MAX; read++) {
        bool has_part = false;
        for (size_t i = 0; i < row->n_layouts; i++) {
            for (size_t k = 0; k < row->layouts[i]->n_parts; k++) {
                has_part |=
                    holdings_has_stream(s, (uint32_t)(row->layouts[i]->parts[k]->ledger >> 32));
            }
        }
        if (has_part && row->topic == 0 && holdings_existed(s, row->created_ms)) {
            holdings_add(s, FLOW_KIND(QUEUE), row->name, s->out->queues, &s->out->n_queues);
        }
        row = db_queue_next(s->c->db, "", row->name, s->arena);
    }
    s->out->has_more |= row != NULL;
}

static void holdings_add_topics(const struct holdings_survey *s)
{
    const Weir__TopicRow *row = db_topic_next(s->c->db, "", "", s->arena);
    for (size_t read = 0; row != NULL && read < HOLDINGS_ROWS_MAX; read++) {
        bool has_place = false;
        for (size_t i = 0; i < row->n_places; i++) {
            has_place |= holdings_has_stream(s, row->places[i]->stream);
        }
        if (has_place && holdings_existed(s, row->created_ms)) {
            holdings_add(s, FLOW_KIND(SUBSCRIPTION), row->name, s->out->topics, &s->out->n_topics);
        }
        row = db_topic_next(s->c->db, "", row->name, s->arena);
    }
    s->out->has_more |= row != NULL;
}

static int holdings_by_name(const void *left, const void *right)
{
    return strcmp(*(const char *const *)left, *(const char *const *)right);
}

/* NULL: the arena has failed. */
static Weir__Holdings *holdings_find(struct holdings_survey s)
{
    s.out = arena_take(s.arena, sizeof(*s.out));
    char **names = arena_take(s.arena, (size_t)3 * HOLDINGS_MAX * sizeof(*names));
    if (s.arena->failed) {
        return NULL;
    }
    weir__holdings__init(s.out);
    s.out->streams = names;
    s.out->queues = s.out->streams + HOLDINGS_MAX;
    s.out->topics = s.out->queues + HOLDINGS_MAX;
    size_t count = 0;
    bool has_ledger = false, has_topics = false;
    const struct db_stream *const *streams = watch_streams(s.c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        const char *name = streams[i]->name;
        if (!holdings_has_stream(&s, streams[i]->id)) {
            continue;
        }
        has_ledger |= stream_is_ledger(name);
        has_topics |= stream_is_of_topics(name);
        if (!stream_is_internal(name)) {
            holdings_add(&s, FLOW_KIND(ARCHIVE), name, s.out->streams, &s.out->n_streams);
        } else if (!stream_is_hidden(name)) {
            s.out->internal_streams++;
        }
    }
    array_sort((void *)names, s.out->n_streams, sizeof(*names), holdings_by_name);
    db_reads_begin(s.c->db);
    if (has_ledger) {
        holdings_add_queues(&s);
    }
    if (has_topics) {
        holdings_add_topics(&s);
    }
    db_reads_end(s.c->db);
    return s.out;
}

/* ---- the last restore ---- */

/* All shards of a whole restore have resumed, and the cluster still has the line that it began then. */
static bool site_restore_has_ended(const struct controller *c)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    return archive != NULL && archive->is_from_archive && archive->line != 0 &&
           archive->generation_line == archive->line &&
           db_archive_count(c->db, ARCHIVE_RESTORING) == 0;
}

bool site_loss_is_open(const struct controller *c)
{
    const Weir__Site *site = watch_settings(c->watch)->site;
    return site != NULL && site->loss != WEIR__SITE__LOSS__ACKNOWLEDGED &&
           site_restore_has_ended(c) &&
           archive_restore_is_of_today(archive_settings(c), controller_clock_ms(c));
}

/* Adds events such as "restore: these queues came back empty: jobs, mail". */
static void loss_add_events(const char *noun, char *const *names, size_t count, struct arena *arena,
                            Weir__CmdSite *out)
{
    for (size_t i = 0, events = 0; i < count && events < LOSS_EVENTS_MAX; events++) {
        char *text = arena_take(arena, LOSS_EVENT_BYTES);
        if (text == NULL) {
            return;
        }
        size_t size = (size_t)snprintf(text, LOSS_EVENT_BYTES,
                                       "restore: these %s came back empty: %.300s", noun, names[i]);
        for (i++; i < count && size + strlen(names[i]) + 2 < LOSS_EVENT_BYTES; i++) {
            size += (size_t)snprintf(text + size, LOSS_EVENT_BYTES - size, ", %s", names[i]);
        }
        out->events[out->n_events++] = text;
    }
}

bool site_propose_loss(struct controller *c, Weir__CmdSite__Action action)
{
    static char internal[] = "restore: the stored state of SQL applications and deliveries is lost";
    AUTO(arena_release) struct arena arena = {0};
    char *events[3 * LOSS_EVENTS_MAX + 1];
    const Weir__Holdings *lost =
        holdings_find((struct holdings_survey){.c = c, .kind = HOLDINGS_EMPTIED, .arena = &arena});
    if (lost == NULL) {
        return false;
    }
    Weir__CmdSite command = WEIR__CMD_SITE__INIT;
    command.action = action;
    command.events = events;
    loss_add_events("streams", lost->streams, lost->n_streams, &arena, &command);
    loss_add_events("queues", lost->queues, lost->n_queues, &arena, &command);
    loss_add_events("topics", lost->topics, lost->n_topics, &arena, &command);
    if (lost->internal_streams > 0) {
        events[command.n_events++] = internal;
    }
    site_propose(c, &command);
    return command.n_events > 0;
}

/* NULL: the arena has failed. A shard's ordinals begin anew with each of its generations. */
static Weir__ArchiveStatus__Topic *site_describe_topic(const struct controller *c,
                                                       const struct db_stream *stream,
                                                       struct arena *arena)
{
    const Weir__KafkaTopic *topic = watch_attributes(c->watch, stream->id)->kafka;
    Weir__ArchiveStatus__Topic *out = arena_take(arena, sizeof(*out));
    uint64_t *offsets = arena_take(arena, (topic->n_shards + 1) * sizeof(*offsets));
    if (arena->failed) {
        return NULL;
    }
    weir__archive_status__topic__init(out);
    out->name = (char *)(uintptr_t)stream->name;
    out->offsets = offsets;
    for (size_t i = 0; i < topic->n_shards; i++) {
        const struct db_shard *shard =
            watch_shard(c->watch, db_shard_id(stream->id, topic->shards[i]));
        offsets[out->n_offsets++] =
            shard == NULL ? 0 : batch_tally_begin(shard->generation).ordinal_end;
    }
    return out;
}

static void site_describe_topics(struct controller *c, const struct session_call *call,
                                 struct arena *arena, Weir__ArchiveStatus *out)
{
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    out->restored_topics = arena_take(arena, (count + 1) * sizeof(Weir__ArchiveStatus__Topic *));
    for (size_t i = 0; i < count && !arena->failed; i++) {
        bool is_shown = watch_attributes(c->watch, streams[i]->id)->kafka != NULL &&
                        streams[i]->created_ms < archive_settings(c)->restored_ms &&
                        rights_see(c, call, streams[i]->name, NULL);
        Weir__ArchiveStatus__Topic *topic =
            is_shown ? site_describe_topic(c, streams[i], arena) : NULL;
        if (topic != NULL) {
            out->restored_topics[out->n_restored_topics++] = topic;
        }
    }
}

/* Whether the cluster has deliveries or subscribers. */
static bool site_has_receivers(const struct controller *c, struct arena *arena)
{
    Weir__Definition *row = db_definition_next(c->db, SPEC_KIND, "");
    bool has_delivery = row != NULL && strcmp(row->kind, SPEC_KIND) == 0;
    weir__definition__free_unpacked(row, NULL);
    return has_delivery || db_topic_next_subscribed(c->db, 0, arena) != NULL;
}

void site_describe(struct controller *c, const struct session_call *call, struct arena *arena,
                   Weir__ArchiveStatus *out)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    struct holdings_survey survey = {.c = c, .call = call, .arena = arena};
    uint64_t now_ms = controller_clock_ms(c);
    out->site = watch_settings(c->watch)->site;
    out->doubtful_claim = (char *)(uintptr_t)site_doubtful_claim(c);
    out->unprotected = holdings_find(survey);
    if (archive->owns_old_lines && archive_may_be_drill(archive, now_ms) &&
        site_has_receivers(c, arena)) {
        out->watch_left_ms = archive->restored_ms + archive_watch_ms(archive) - now_ms;
    }
    if (site_restore_has_ended(c)) {
        survey.kind = HOLDINGS_EMPTIED;
        out->emptied = holdings_find(survey);
        out->is_loss_open = site_loss_is_open(c);
        site_describe_topics(c, call, arena, out);
    }
}
