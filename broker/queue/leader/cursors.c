/* Which shards of its stream a part reads, and what is kept in memory for that while it is in use. */
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/minmax.h"
#include "broker/queue/leader/streams.h"

enum {
    IDLE_MS = 3 * 60 * 1000,
    LIST_WAIT_US = 1500 * 1000, /* less than a call may wait: a slow archive must fail no count */
    FAILURE_REPORTED_MS = 8 * 1000, /* a read that is still needed has failed again by then */
};

static const char rolled_back[] =
    "it was rolled back, and its new records are skipped; create the queue again with an earlier --from";

/* A part of a queue over a stream. */
struct stream_part {
    uint64_t id, used_ms;
    struct source **sources; /* by rising shard */
    size_t count, capacity;
};

/* Its shards are first, first + step ... below end. */
struct share {
    uint64_t first, step, end;
};

static struct share share_of(const struct catalog_part *part)
{
    const Weir__QueueRow *row = part->row;
    uint64_t from = part->layout->first_shard, step = part->layout->n_parts;
    struct share share = {
        .first = from + (part->index + step - from % step) % step, .step = step, .end = UINT64_MAX};
    for (size_t i = 0; i + 1 < row->n_layouts; i++) {
        if (row->layouts[i] == part->layout) {
            share.end = row->layouts[i + 1]->first_shard;
        }
    }
    return share;
}

static bool exists(const struct route_stream *stream, uint64_t number)
{
    return number < stream->shard_count && stream->shards[number].shard != 0 &&
           stream->shards[number].phase != WEIR__SHARD_PHASE__SHARD_DELETED;
}

/* NULL also while it is being deleted: the cursors must stay, since that can be undone. */
static const struct route_stream *living_stream(const struct leadership *l, uint32_t id)
{
    const struct route_stream *stream = route_stream(l->set->options.route, id);
    return stream != NULL && stream->state != WEIR__STREAM_STATE__STREAM_DELETING ? stream : NULL;
}

/* NULL when out of memory. Valid until the next call. */
static struct stream_part *use_part(struct leadership *l, uint64_t id)
{
    ARRAY_SEARCH(size_t, at, l->stream_part_count, l->stream_parts[at].id < id);
    if (at == l->stream_part_count || l->stream_parts[at].id != id) {
        if (!ARRAY_ROOM(l->stream_parts, l->stream_part_count, l->stream_part_capacity)) {
            return NULL;
        }
        memmove(l->stream_parts + at + 1, l->stream_parts + at,
                (l->stream_part_count++ - at) * sizeof(*l->stream_parts));
        l->stream_parts[at] = (struct stream_part){.id = id};
    }
    l->stream_parts[at].used_ms = ledgers_now_ms(l->set);
    return &l->stream_parts[at];
}

/* NULL when out of memory. */
static struct source *use_source(struct leadership *l, const struct catalog_part *listed,
                                 uint64_t shard)
{
    struct stream_part *part = use_part(l, listed->id);
    if (part == NULL) {
        return NULL;
    }
    ARRAY_SEARCH(size_t, at, part->count, part->sources[at]->shard < shard);
    if (at < part->count && part->sources[at]->shard == shard) {
        return part->sources[at];
    }
    bool has_room =
        array_room(&part->sources, sizeof(struct source *), part->count, &part->capacity);
    struct source *source = has_room ? malloc(sizeof(*source)) : NULL;
    if (source == NULL) {
        return NULL;
    }
    *source = (struct source){.part = part->id,
                              .shard = shard,
                              .start_ms = listed->row->start_ms,
                              .created_ms = listed->row->created_ms,
                              .end = UINT64_MAX};
    cache_log_init(&source->cached, &l->set->cache);
    memmove(part->sources + at + 1, part->sources + at,
            (part->count++ - at) * sizeof(struct source *));
    part->sources[at] = source;
    l->set->source_count++;
    return source;
}

static void source_free(struct leadership *l, struct source *source)
{
    l->set->source_count--;
    cache_log_clear(&source->cached);
    free(source->gaps);
    buf_release(&source->archived.spans);
    free(source);
}

/* Raising an archived stream's retention brings records back (docs/internals/archive.md, A32). */
static void follow_retention(struct source *source, const struct route_stream *stream)
{
    if (stream->retention_hours > source->retention_hours &&
        stream->attributes->archive_local_s != 0 && source->retention_hours != 0) {
        source->floor = source->reported_floor = source->resolved_us = source->floor_until_us = 0;
        source->resolved = (struct offset_span){0};
        source->is_floor_stale = true;
        if (source->is_resolving) {
            return; /* that reply is outdated too */
        }
    }
    source->retention_hours = stream->retention_hours;
}

enum status source_find(struct leadership *l, uint64_t part, uint32_t shard, struct source **out)
{
    struct catalog_part listed;
    if (!catalog_part(l->set->options.catalog, part, &listed) || listed.is_dropped) {
        return STATUS_UNAVAILABLE;
    }
    const struct route_stream *stream = living_stream(l, listed.row->stream);
    if (stream == NULL || shard >= stream->shard_count) {
        return STATUS_UNAVAILABLE;
    }
    if (!exists(stream, shard) || shard >= share_of(&listed).end) {
        return STATUS_SEALED;
    }
    struct source *source = use_source(l, &listed, stream->shards[shard].shard);
    if (source == NULL) {
        return STATUS_NO_MEMORY;
    }
    if (stream->shards[shard].waiting) {
        source->is_awaited = true;
        return STATUS_NOT_FOUND;
    }
    follow_retention(source, stream);
    *out = source;
    return STATUS_OK;
}

static bool is_shard_deleted(const struct leadership *l, uint64_t shard)
{
    const struct route_stream *stream = living_stream(l, (uint32_t)(shard >> 32));
    return stream != NULL && (uint32_t)shard < stream->shard_count &&
           !exists(stream, (uint32_t)shard);
}

void source_note_deleted(struct leadership *l, const struct ledger_position *position)
{
    uint64_t shard = (uint64_t)position->stream << 32 | position->shard;
    struct catalog_part listed;
    struct source *source =
        is_shard_deleted(l, shard) && catalog_part(l->set->options.catalog, position->part, &listed)
            ? use_source(l, &listed, shard)
            : NULL;
    if (source != NULL) {
        source->cursor = position->offset;
        source->had_cursor = true;
    }
}

static bool lacks_cursor(const struct leadership *l, uint64_t part,
                         const struct route_stream *stream, struct share share)
{
    struct ledger_part state;
    bool has_some = ledger_find_part(l->core, part, &state) && state.next_shard > 0;
    for (uint64_t n = has_some ? state.next_shard - 1 + share.step : share.first; n < share.end;
         n += share.step) {
        if (exists(stream, n)) {
            return true;
        }
    }
    return false;
}

static bool add_cursors(struct leadership *l, const struct catalog_part *part)
{
    const struct route_stream *stream = route_stream(l->set->options.route, part->row->stream);
    struct share share = share_of(part);
    if (stream == NULL || (share.end != UINT64_MAX && share.end > stream->shard_count)) {
        return false; /* the rows of queues are ahead of the other metadata */
    }
    share.end = min_u64(share.end, stream->shard_count);
    if (!lacks_cursor(l, part->id, stream, share)) {
        return true;
    }
    struct ledger_cursor *cursors = calloc(share.end / share.step + 1, sizeof(*cursors));
    if (cursors == NULL) {
        return false;
    }
    struct ledger_part state;
    uint64_t next_shard = ledger_find_part(l->core, part->id, &state) ? state.next_shard : 0;
    bool has_missed_shard = false;
    size_t count = 0;
    for (uint64_t n = share.first; n < share.end; n += share.step) {
        if (exists(stream, n)) {
            cursors[count++].shard = (uint32_t)n;
        } else {
            has_missed_shard |= n >= next_shard;
        }
    }
    ledger_add_cursors(l->core, ledgers_cluster_ms(l->set), part->queue, part->id, cursors, count);
    free(cursors);
    /* A shard is deleted an hour after its last record at the earliest. */
    if (has_missed_shard && ledgers_cluster_ms(l->set) > part->row->created_ms + HOUR_MS) {
        ledger_on_possible_gap(l->core, ledgers_cluster_ms(l->set), part->id);
    }
    if (next_shard == 0) {
        (void)cursors_are_measured(l, part, net_clock_us()); /* which stores where it starts */
    }
    return true;
}

bool cursors_ensure(struct leadership *l, const struct catalog_part *part)
{
    return part->row->kind != WEIR__QUEUE_ROW__KIND__STREAM ||
           (use_part(l, part->id) != NULL && add_cursors(l, part));
}

/* Both the search for the first retained record and the list of gaps can need the archive. */
static bool may_count(struct leadership *l, struct source *source, uint64_t since_us)
{
    if (source_is_measured(l, source, since_us) && backlog_is_listed(l, source)) {
        return true;
    }
    bool uses_archive = source->local_start != 0 || source->archived.is_listing;
    return uses_archive && source->measured_us >= since_us &&
           net_clock_us() > since_us + LIST_WAIT_US;
}

bool cursors_are_measured(struct leadership *l, const struct catalog_part *part, uint64_t since_us)
{
    const struct route_stream *stream = route_stream(l->set->options.route, part->row->stream);
    const struct share share = share_of(part);
    uint64_t end = stream == NULL ? 0 : min_u64(share.end, stream->shard_count);
    bool all = true;
    for (uint64_t n = share.first; n < end; n += share.step) {
        struct source *source;
        if (source_find(l, part->id, (uint32_t)n, &source) == STATUS_OK) {
            all = may_count(l, source, since_us) && all;
        }
    }
    return all;
}

bool cursors_are_awaited(const struct leadership *l, const Weir__QueueRow *row)
{
    const struct route_stream *stream = living_stream(l, row->stream);
    return stream != NULL && stream->attributes->kafka != NULL &&
           stream->attributes->kafka->compacts;
}

void cursors_report(const struct leadership *l, const struct catalog_part *listed,
                    uint32_t next_shard, struct arena *arena, Weir__QueueLane *lane)
{
    const struct route_stream *stream = living_stream(l, listed->row->stream);
    const struct share share = share_of(listed);
    const uint64_t end = min_u64(min_u64(share.end, stream->shard_count), next_shard);
    lane->shards = arena_take(arena, (end / share.step + 1) * sizeof(*lane->shards));
    lane->cursors = arena_take(arena, (end / share.step + 1) * sizeof(*lane->cursors));
    for (uint64_t n = share.first; !arena->failed && n < end; n += share.step) {
        struct ledger_cursor cursor;
        if (exists(stream, n)) {
            lane->shards[lane->n_shards++] = (uint32_t)n;
            lane->cursors[lane->n_cursors++] =
                ledger_find_cursor(l->core, listed->id, (uint32_t)n, &cursor) ? cursor.offset
                                                                              : UINT64_MAX;
        }
    }
}

char *cursors_error(const struct leadership *l, uint64_t part, bool has_backlog,
                    struct arena *arena)
{
    ARRAY_SEARCH(size_t, at, l->stream_part_count, l->stream_parts[at].id < part);
    if (at == l->stream_part_count || l->stream_parts[at].id != part) {
        return NULL;
    }
    for (size_t i = 0; i < l->stream_parts[at].count; i++) {
        const struct source *source = l->stream_parts[at].sources[i];
        bool is_failing = has_backlog && source->reason[0] != '\0' &&
                          ledgers_now_ms(l->set) < source->failed_ms + FAILURE_REPORTED_MS;
        if (is_failing || source->rolled_back_end != 0) {
            size_t size = sizeof(source->reason) + sizeof("cannot read shardId-000000000000: ");
            char *text = arena_take(arena, size);
            if (text != NULL) {
                (void)snprintf(text, size, "cannot read shardId-%012u: %s", (unsigned)source->shard,
                               is_failing ? source->reason : rolled_back);
            }
            return text;
        }
    }
    return NULL;
}

static void tick_sources(struct leadership *l, struct stream_part *part, bool is_idle)
{
    size_t kept = 0;
    for (size_t i = 0; i < part->count; i++) {
        struct source *source = part->sources[i];
        bool is_deleted = is_shard_deleted(l, source->shard);
        if (is_deleted) {
            expired_end_shard(l, source);
        } else if (!is_idle) {
            (void)backlog_is_listed(l, source);
        }
        bool is_busy = source->archived.is_listing || source->is_polling || source->is_resolving ||
                       source->is_measuring || source->is_checking || source->is_reading[0] ||
                       source->is_reading[1];
        if (source->move.end != 0 && !is_idle) {
            const struct ledger_cursor to = {.shard = (uint32_t)source->shard,
                                             .offset = source->move.end};
            source->move.end = 0;
            ledger_move_cursor(l->core, ledgers_cluster_ms(l->set), part->id, source->move.begin,
                               to);
        }
        if (!source->is_polling) {
            source_notify(l, source);
        }
        if (!is_busy &&
            (is_idle || is_deleted || route_shard(l->set->options.route, source->shard) == NULL)) {
            source_free(l, source);
        } else {
            part->sources[kept++] = source;
        }
    }
    part->count = kept;
}

void cursors_tick(struct leadership *l)
{
    for (size_t i = l->stream_part_count; i-- > 0;) {
        struct stream_part *part = &l->stream_parts[i];
        struct catalog_part listed;
        bool is_idle = ledgers_now_ms(l->set) > part->used_ms + IDLE_MS ||
                       !catalog_part(l->set->options.catalog, part->id, &listed) ||
                       listed.is_dropped;
        tick_sources(l, part, is_idle);
        if (!is_idle) {
            (void)add_cursors(l, &listed);
        } else if (part->count == 0) {
            free(part->sources);
            memmove(part, part + 1, (--l->stream_part_count - i) * sizeof(*part));
        }
    }
}

void cursors_release(struct leadership *l)
{
    for (size_t i = 0; i < l->stream_part_count; i++) {
        for (size_t k = 0; k < l->stream_parts[i].count; k++) {
            source_free(l, l->stream_parts[i].sources[k]);
        }
        free(l->stream_parts[i].sources);
    }
    free(l->stream_parts);
}
