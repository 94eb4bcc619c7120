/* In the map, and in snapshots, a ring is these entries:
 *
 *   key, PART_HEAD, 0            the key's values, and struct ring with its sums and ranks
 *   key, PART_ROWS, row          struct past
 *   key, PART_RANKS + i, place   a candidate of the i-th aggregate */
#include "lib/sql/operator/ring.h"

#include <stdlib.h>

enum { PART_HEAD, PART_ROWS, PART_RANKS };
enum { MALLOC_OVERHEAD = 16, SWEEP_KEYS_MIN = 1024 };

static bool is_text(const struct aggregate *a)
{
    return a->argument && type_has_bytes(a->argument->type);
}

/* ---- rings as entries ---- */

static void select_entry(struct span *span, size_t part, uint64_t number)
{
    span->map.key.buf.size = span->key_size;
    key_encode_integer(&span->map.key, (int64_t)part);
    key_encode_integer(&span->map.key, (int64_t)number);
}

static void select_key(struct span *span, const union cell *cells, const uint8_t *nulls)
{
    struct encoder *key = map_key(&span->map), *name = encoder_reset(&span->name);
    for (size_t i = 0; i < span->keyed.key_count; i++) {
        key_encode(key, span->keyed.types[i], cells[i], nulls[i]);
        cell_encode(name, span->keyed.types[i], cells[i], nulls[i]);
    }
    key->failed |= name->failed;
    span->key_size = key->buf.size;
    span->loaded_row = UINT64_MAX;
}

static void encode_head(struct span *span, struct ring *ring)
{
    struct encoder *out = map_value(&span->map);
    select_entry(span, PART_HEAD, 0);
    bytes_encode(out, encoded(&span->name));
    integer_encode(out, (int64_t)ring->first);
    integer_encode(out, (int64_t)ring->last);
    integer_encode(out, (int64_t)ring->split);
    integer_encode(out, ring->last_time);
    for (size_t i = 0; i < span->count; i++) {
        if (is_summed(&span->aggregates[i])) {
            state_encode(out, &span->aggregates[i], &sum_of(span, ring, i)->state);
            integer_encode(out, sum_of(span, ring, i)->older);
        } else if (is_ranked(&span->aggregates[i])) {
            integer_encode(out, (int64_t)rank_of(span, ring, i)->first);
            integer_encode(out, (int64_t)rank_of(span, ring, i)->last);
        }
    }
    if (ring->written_ms != 0) {
        integer_encode(out, ring->written_ms);
    }
}

/* The entry that was found becomes span->open. Returns the values of its key. */
static struct bytes decode_head(struct span *span)
{
    struct reader *in = &span->map.found;
    struct ring *ring = span->open;
    struct bytes name = bytes_decode(in);
    ring->first = (uint64_t)integer_decode(in);
    ring->last = (uint64_t)integer_decode(in);
    ring->split = (uint64_t)integer_decode(in);
    ring->last_time = integer_decode(in);
    for (size_t i = 0; i < span->count; i++) {
        if (is_summed(&span->aggregates[i])) {
            state_decode(in, &span->aggregates[i], &sum_of(span, ring, i)->state);
            sum_of(span, ring, i)->older = integer_decode(in);
        } else if (is_ranked(&span->aggregates[i])) {
            rank_of(span, ring, i)->first = (uint64_t)integer_decode(in);
            rank_of(span, ring, i)->last = (uint64_t)integer_decode(in);
        }
    }
    ring->written_ms = in->rest.size > 0 ? integer_decode(in) : 0;
    return name;
}

/* The same for a head that a scan has found; its key is selected. */
static void open_found(struct span *span)
{
    struct reader name = reader_of(decode_head(span));
    for (size_t i = 0; i < span->keyed.key_count; i++) {
        span->key_nulls[i] = cell_decode(&name, span->keyed.types[i], &span->key_cells[i]);
    }
    select_key(span, span->key_cells, span->key_nulls);
}

/* A folded sum fills its cell as a NUMBER does, also where the argument was NULL. */
static void encode_past(struct span *span, const struct ring *ring, uint64_t row, struct past *past)
{
    struct encoder *out = map_value(&span->map);
    select_entry(span, PART_ROWS, row);
    integer_encode(out, past->time);
    integer_encode(out, row < ring->split);
    for (size_t i = 0; i < span->count; i++) {
        const struct aggregate *a = &span->aggregates[i];
        size_t place = span->places[i];
        if (row < ring->split && aggregate_rounds(a)) {
            integer_encode(out, nulls_of(span, past)[place]);
            cell_encode(out, type_of(TYPE_NUMBER), past->cells[place], false);
        } else if (a->argument) {
            cell_encode(out, a->argument->type, past->cells[place], nulls_of(span, past)[place]);
        }
    }
}

struct past *past_load(struct span *span, uint64_t row)
{
    struct reader *in = &span->map.found;
    struct past *past = span->loaded;
    if (row == span->loaded_row) {
        return past;
    }
    select_entry(span, PART_ROWS, row);
    (void)map_get(&span->map);
    span->loaded_row = row;
    past->time = integer_decode(in);
    bool is_folded = integer_decode(in);
    for (size_t i = 0; i < span->count; i++) {
        const struct aggregate *a = &span->aggregates[i];
        size_t place = span->places[i];
        if (is_folded && aggregate_rounds(a)) {
            nulls_of(span, past)[place] = integer_decode(in) != 0;
            (void)cell_decode(in, type_of(TYPE_NUMBER), &past->cells[place]);
        } else if (a->argument) {
            nulls_of(span, past)[place] = cell_decode(in, a->argument->type, &past->cells[place]);
        }
    }
    return past;
}

static void encode_candidate(struct span *span, size_t i, uint64_t place, uint64_t row)
{
    select_entry(span, PART_RANKS + i, place);
    integer_encode(map_value(&span->map), (int64_t)row);
}

static uint64_t load_candidate(struct span *span, size_t i, uint64_t place)
{
    select_entry(span, PART_RANKS + i, place);
    span->loaded_row = UINT64_MAX;
    return map_get(&span->map) ? (uint64_t)integer_decode(&span->map.found) : 0;
}

/* ---- rows ---- */

static size_t array_bytes(size_t capacity, size_t size)
{
    return capacity > 0 ? capacity * size + MALLOC_OVERHEAD : 0;
}

/* Doubles a full circular array that starts at `first`. NULL: out of memory, and it is as it was. */
static void *grow(struct span *span, void *items, size_t size, uint64_t first, size_t *capacity)
{
    size_t old = *capacity, doubled = old == 0 ? 1 : 2 * old;
    uint8_t *grown = realloc(items, doubled * size);
    if (grown) {
        for (uint64_t i = first; i < first + old; i++) {
            if (i & old) {
                memcpy(grown + (i & (doubled - 1)) * size, grown + (i & (old - 1)) * size, size);
            }
        }
        span->bytes += array_bytes(doubled, size) - array_bytes(old, size);
        *capacity = doubled;
    }
    return grown;
}

struct past *ring_extend(struct span *span, struct ring *ring)
{
    if (span->is_stored) {
        span->loaded_row = ring->last;
    } else if (ring->last - ring->first == ring->capacity) {
        uint8_t *rows = grow(span, ring->rows, span->stride, ring->first, &ring->capacity);
        if (!rows) {
            return NULL;
        }
        ring->rows = rows;
    }
    return past_at(span, ring, ring->last++);
}

bool ring_keep(struct span *span, struct ring *ring, struct past *past)
{
    bool is_kept = true;
    ring->last_time = past->time;
    past_changed(span, ring, ring->last - 1);
    for (size_t i = 0; span->has_text && !span->is_stored && i < span->count; i++) {
        if (!is_text(&span->aggregates[i]) || nulls_of(span, past)[span->places[i]]) {
            continue;
        }
        struct bytes *text = &past->cells[span->places[i]].text;
        uint8_t *copy = malloc(text->size + 1);
        if (copy && text->size > 0) {
            memcpy(copy, text->data, text->size);
        }
        *text = bytes_of(copy, copy ? text->size : 0);
        span->bytes += text->size + MALLOC_OVERHEAD;
        is_kept &= copy != NULL;
    }
    return is_kept;
}

void past_changed(struct span *span, const struct ring *ring, uint64_t row)
{
    if (span->is_stored) {
        encode_past(span, ring, row, span->loaded);
        map_put(&span->map);
    }
}

void ring_drop_first(struct span *span, struct ring *ring)
{
    if (span->is_stored) {
        select_entry(span, PART_ROWS, ring->first);
        map_delete(&span->map);
    }
    for (size_t i = 0; span->has_text && !span->is_stored && i < span->count; i++) {
        struct past *past = past_at(span, ring, ring->first);
        if (is_text(&span->aggregates[i]) && !nulls_of(span, past)[span->places[i]]) {
            struct bytes text = past->cells[span->places[i]].text;
            span->bytes -= text.size + MALLOC_OVERHEAD;
            free((void *)(uintptr_t)text.data);
        }
    }
    ring->first++;
}

/* Of one in memory. */
static void ring_free(struct span *span, struct ring *ring)
{
    while (span->has_text && ring->first < ring->last) {
        ring_drop_first(span, ring);
    }
    for (size_t i = 0; i < span->count; i++) {
        if (is_ranked(&span->aggregates[i])) {
            span->bytes -= array_bytes(rank_of(span, ring, i)->capacity, sizeof(uint64_t));
            free(rank_of(span, ring, i)->rows);
        }
    }
    span->bytes -= array_bytes(ring->capacity, span->stride);
    free(ring->rows);
}

/* ---- candidates ---- */

uint64_t rank_peek(struct span *span, struct ring *ring, size_t i, bool is_last)
{
    const struct rank *rank = rank_of(span, ring, i);
    uint64_t place = is_last ? rank->last - 1 : rank->first;
    if (rank->first == rank->last) {
        return UINT64_MAX;
    }
    return span->is_stored ? load_candidate(span, i, place)
                           : rank->rows[place & (rank->capacity - 1)];
}

void rank_pop(struct span *span, struct ring *ring, size_t i, bool is_last)
{
    struct rank *rank = rank_of(span, ring, i);
    uint64_t place = is_last ? --rank->last : rank->first++;
    if (span->is_stored) {
        select_entry(span, PART_RANKS + i, place);
        map_delete(&span->map);
    }
}

bool rank_push(struct span *span, struct ring *ring, size_t i, uint64_t row)
{
    struct rank *rank = rank_of(span, ring, i);
    if (span->is_stored) {
        encode_candidate(span, i, rank->last++, row);
        map_put(&span->map);
        return true;
    }
    if (rank->last - rank->first == rank->capacity) {
        uint64_t *rows = grow(span, rank->rows, sizeof(*rows), rank->first, &rank->capacity);
        if (!rows) {
            return false;
        }
        rank->rows = rows;
    }
    rank->rows[rank->last++ & (rank->capacity - 1)] = row;
    return true;
}

/* ---- between memory and the map ---- */

static size_t operator_bytes(const struct span *span)
{
    return span->op->bytes - span->counted + keyed_bytes(&span->keyed) + span->bytes;
}

static void count_memory(struct span *span)
{
    operator_count(span->op, operator_bytes(span));
    span->counted = keyed_bytes(&span->keyed) + span->bytes;
}

static void write_entry(struct span *span, struct archive *archive)
{
    struct bytes key = encoded(&span->map.key), value = encoded(&span->map.value);
    if (!archive) {
        map_put(&span->map);
    } else if (span->map.key.failed || span->map.value.failed) {
        archive_fail(archive, STATUS_NO_MEMORY);
    } else {
        archive_pair(archive, &key, &value);
    }
}

/* A ring in memory, to the archive or, without one, to the map. */
static void write_ring(struct span *span, size_t entry, struct archive *archive)
{
    struct ring *ring = keyed_payload(&span->keyed, entry);
    select_key(span, keyed_cells(&span->keyed, entry), keyed_nulls(&span->keyed, entry));
    encode_head(span, ring);
    write_entry(span, archive);
    for (uint64_t row = ring->first; row < ring->last; row++) {
        encode_past(span, ring, row, past_at(span, ring, row));
        write_entry(span, archive);
    }
    for (size_t i = 0; i < span->count; i++) {
        const struct rank *rank = is_ranked(&span->aggregates[i]) ? rank_of(span, ring, i) : NULL;
        for (uint64_t place = rank ? rank->first : 0; rank && place < rank->last; place++) {
            encode_candidate(span, i, place, rank->rows[place & (rank->capacity - 1)]);
            write_entry(span, archive);
        }
    }
}

static void move_to_map(struct span *span)
{
    for (size_t i = 0; i < span->keyed.count; i++) {
        write_ring(span, i, NULL);
        ring_free(span, keyed_payload(&span->keyed, i));
    }
    keyed_release(&span->keyed);
    span->is_stored = true;
    span->retry_at = span->map.tree.count / 4;
    count_memory(span);
}

static void delete_selected(struct span *span)
{
    span->map.key.buf.size = span->key_size;
    map_delete_range(&span->map);
}

/* Copies span->open to an empty ring in memory. False: there is no room. */
static bool load_ring(struct span *span, struct ring *ring)
{
    *ring = *span->open;
    for (ring->last = ring->first; ring->last < span->open->last;) {
        struct past *past = ring_extend(span, ring);
        if (!past ||
            !ring_keep(span, ring, memcpy(past, past_load(span, ring->last - 1), span->stride)) ||
            !operator_may_take(span->op, operator_bytes(span))) {
            return false;
        }
    }
    for (size_t i = 0; i < span->count; i++) {
        if (is_summed(&span->aggregates[i])) {
            *sum_of(span, ring, i) = *sum_of(span, span->open, i);
        } else if (is_ranked(&span->aggregates[i])) {
            struct rank *from = rank_of(span, span->open, i), *to = rank_of(span, ring, i);
            for (to->first = to->last = from->first; to->last < from->last;) {
                if (!rank_push(span, ring, i, load_candidate(span, i, to->last))) {
                    return false;
                }
            }
        }
    }
    return true;
}

static bool find_next_head(struct span *span)
{
    span->map.key.buf.size = span->key_size;
    key_encode_end(&span->map.key);
    return map_seek(&span->map, SEEK_AT_LEAST, 0);
}

static void free_rings(struct span *span)
{
    for (size_t i = 0; i < span->keyed.count; i++) {
        ring_free(span, keyed_payload(&span->keyed, i));
    }
    keyed_release(&span->keyed);
}

/* If they do not fit, they stay in the map. */
static void move_to_memory(struct span *span)
{
    span->is_stored = false;
    for (bool has_more = map_first(&span->map); has_more; has_more = find_next_head(span)) {
        open_found(span);
        struct ring *ring = keyed_add_cells(&span->keyed, span->key_cells, span->key_nulls);
        if (!ring || !load_ring(span, ring)) {
            free_rings(span);
            span->is_stored = true;
            span->retry_at = span->map.tree.count / 2;
            break;
        }
        if (span->op->flow->scratch) { /* the pages make room */
            count_memory(span);
        }
    }
    if (!span->is_stored) {
        map_clear(&span->map);
    }
    count_memory(span);
}

void span_settle(struct span *span)
{
    size_t growth = keyed_bytes_with(&span->keyed, BATCH_ROWS) - keyed_bytes(&span->keyed);
    if (span->is_stored && span->map.tree.count < span->retry_at) {
        move_to_memory(span);
    } else if (!span->is_stored && !operator_may_take(span->op, operator_bytes(span) + growth)) {
        move_to_map(span);
    }
    count_memory(span);
}

/* The map is saved with the operator. The entries of rings in memory follow, up to an empty key. */
void span_persist(struct span *span, struct archive *archive)
{
    struct bytes key = {0}, value = {0};
    archive_integer(archive, &span->keys);
    archive_integer(archive, &span->swept);
    for (size_t i = 0; i < span->keyed.count && archive_is_good(archive); i++) {
        write_ring(span, i, archive);
    }
    for (archive_pair(archive, &key, &value); key.size > 0; archive_pair(archive, &key, &value)) {
        raw_encode(map_key(&span->map), key);
        raw_encode(map_value(&span->map), value);
        map_put(&span->map);
    }
    if (archive_restores(archive) && archive_is_good(archive)) {
        move_to_memory(span);
    }
}

void span_split(struct span *span, struct span *from, const struct split *split)
{
    const struct slide_window *window = span->window;
    move_to_map(from);
    span->is_stored = true;
    for (bool has_more = map_first(&from->map); has_more; has_more = map_next(&from->map)) {
        struct reader key = reader_of(from->map.tree.key);
        if (split_keeps_key(split, span->op, 0, window->keys, window->key_count, &key)) {
            span->keys += key_decode_integer(&key) == PART_HEAD;
            map_copy_found(&span->map, &from->map);
        }
    }
}

/* ---- keys ---- */

/* Into span->open. False: the key has no ring. */
static bool find_stored(struct span *span, const struct column *const *keys, size_t row)
{
    for (size_t i = 0; i < span->keyed.key_count; i++) {
        span->key_cells[i] = keys[i]->cells[row];
        span->key_nulls[i] = keys[i]->nulls[row];
    }
    select_key(span, span->key_cells, span->key_nulls);
    select_entry(span, PART_HEAD, 0);
    bool is_found = map_get(&span->map);
    if (is_found) {
        (void)decode_head(span);
    }
    return is_found;
}

int64_t ring_last_time(struct span *span, const struct column *const *keys, size_t row,
                       uint64_t hash)
{
    if (span->is_stored) {
        return find_stored(span, keys, row) ? span->open->last_time : INT64_MIN;
    }
    size_t entry = keyed_find(&span->keyed, keys, row, hash);
    const struct ring *ring = entry == SIZE_MAX ? NULL : keyed_payload(&span->keyed, entry);
    return ring ? ring->last_time : INT64_MIN;
}

static struct ring *open_stored(struct span *span, const struct column *const *keys, size_t row)
{
    if (!find_stored(span, keys, row)) {
        memset(span->open, 0, span->keyed.payload);
        span->keys++;
    }
    return span->open;
}

struct ring *ring_open(struct span *span, const struct column *const *keys, size_t row,
                       uint64_t hash)
{
    if (span->is_stored) {
        return open_stored(span, keys, row);
    }
    bool is_new;
    size_t entry = keyed_add(&span->keyed, keys, row, hash, &is_new);
    struct ring *ring = entry == SIZE_MAX ? NULL : keyed_payload(&span->keyed, entry);
    span->keys += is_new;
    if (ring && ring->capacity >= BATCH_ROWS && ring->last - ring->first == ring->capacity &&
        !operator_may_take(span->op, operator_bytes(span) + ring->capacity * span->stride)) {
        move_to_map(span);
        return open_stored(span, keys, row);
    }
    return ring;
}

struct sweep {
    struct span *span;
    int64_t oldest; /* time that is still in a window */
};

static bool is_kept(void *payload, void *context)
{
    const struct sweep *sweep = context;
    struct ring *ring = payload;
    if (ring->last_time >= sweep->oldest && !ring_has_expired(sweep->span, ring)) {
        return true;
    }
    ring_free(sweep->span, ring);
    sweep->span->keys--;
    return false;
}

static void sweep_keys(struct span *span, int64_t oldest)
{
    keyed_sweep(&span->keyed, is_kept, &(struct sweep){span, oldest});
    for (bool has_more = map_first(&span->map); has_more; has_more = find_next_head(span)) {
        open_found(span);
        if (span->open->last_time < oldest || ring_has_expired(span, span->open)) {
            delete_selected(span);
            span->keys--;
        }
    }
    span->swept = span->keys;
}

void ring_close(struct span *span, struct ring *ring)
{
    if (span->is_stored) {
        encode_head(span, ring);
        map_put(&span->map);
    }
    bool is_rows = span->window->is_rows;
    if ((!is_rows || span->expiry->ttl_ms > 0) && span->keys > SWEEP_KEYS_MIN &&
        span->keys > span->swept * 2) {
        sweep_keys(span, is_rows ? INT64_MIN : ring->last_time - span_reach(span));
    }
}

bool span_init(struct span *span, struct op *op, struct arena *arena,
               const struct slide_window *window, const struct aggregate *aggregates, size_t count)
{
    size_t payload = sizeof(struct ring);
    *span = (struct span){.op = op, .window = window, .aggregates = aggregates, .count = count};
    map_init(&span->map, op);
    span->places = arena_take(arena, (count + 1) * sizeof(size_t));
    span->offsets = arena_take(arena, (count + 1) * sizeof(size_t));
    for (size_t i = 0; !arena->failed && i < count; i++) {
        const struct aggregate *a = &aggregates[i];
        span->offsets[i] = payload;
        payload += is_summed(a) ? sizeof(struct sum) : is_ranked(a) ? sizeof(struct rank) : 0;
        span->places[i] = span->cells;
        span->cells += a->argument != NULL;
        span->has_text |= is_text(a);
    }
    span->stride = (sizeof(struct past) + span->cells * (sizeof(union cell) + 1) + 7) & ~(size_t)7;
    span->open = arena_take(arena, payload);
    span->loaded = arena_take(arena, span->stride);
    return keyed_init(&span->keyed, arena, window->keys, window->key_count, payload) &&
           !arena->failed;
}

void span_release(struct span *span)
{
    free_rings(span);
    buf_release(&span->name.buf);
}
