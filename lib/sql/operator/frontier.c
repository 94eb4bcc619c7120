#include "lib/sql/operator/frontier.h"

#include "base/array.h"

struct active_shard {
    struct shard_range range;
    struct peak latest;
    int64_t last_arrival;
};

void frontier_init(struct frontier *f, int64_t idle_ms, struct peak start)
{
    *f = (struct frontier){
        .reached = start, .next = TIME_NEVER, .idle_ms = idle_ms > 0 ? idle_ms : FRONTIER_IDLE_MS};
    for (size_t i = 0; i < FRONTIER_SECONDS; i++) {
        f->peaks[i] = start;
    }
}

void frontier_release(struct frontier *f)
{
    free(f->shards);
}

/* ---- time ---- */

static void shift_peaks(struct frontier *f, int64_t now)
{
    int64_t second = floor_to(now, MS_SECOND) / MS_SECOND, passed = second - f->second;
    for (int64_t i = FRONTIER_SECONDS - 1; i > 0 && passed > 0; i--) {
        f->peaks[i] = f->peaks[i > passed ? i - passed : 0];
    }
    f->second = second;
}

/* Drops the shards that have become idle, and raises the frontier. */
static void review(struct frontier *f, int64_t now)
{
    const struct peak settled = f->peaks[FRONTIER_SECONDS - 1];
    /* A run that rereads the input takes its first row for the end of a pause. */
    int64_t since = now - 2 * f->idle_ms - (int64_t)FRONTIER_SECONDS * MS_SECOND, covered = 0;
    size_t kept = 0;
    f->next = f->lowest = TIME_NEVER;
    for (size_t i = 0; i < f->count; i++) {
        const struct active_shard shard = f->shards[i];
        if (now < shard.last_arrival + f->idle_ms) {
            f->shards[kept++] = shard;
            f->next = time_earlier(f->next, shard.last_arrival + f->idle_ms);
            f->lowest = time_earlier(f->lowest, shard.latest.time);
            since = time_earlier(since, shard.latest.since);
            covered += shard.range.end - shard.range.first;
        }
    }
    f->count = kept;
    int64_t time = time_earlier(f->lowest, f->peaks[0].time);
    if (kept > 0 && covered < SHARD_RANGE_END) {
        bool is_held = now < f->held_until;
        time = is_held ? INT64_MIN : time_earlier(time, settled.time);
        f->next = time_earlier(f->next, is_held ? f->held_until : (f->second + 1) * MS_SECOND);
    }
    if (time > f->reached.time) {
        f->reached = (struct peak){time, time_earlier(since, settled.since)};
    }
}

void frontier_time(struct frontier *f, int64_t now)
{
    while (time_is_due(f->next, now)) {
        shift_peaks(f, f->next);
        review(f, f->next);
    }
}

/* ---- rows ---- */

/* The first shard that ends after this key. */
static size_t find_shard(const struct frontier *f, int64_t key)
{
    ARRAY_SEARCH(size_t, at, f->count, f->shards[at].range.end <= key);
    return at;
}

/* Puts `shard` in place of those from `first` to before `end`. */
static bool replace(struct frontier *f, size_t first, size_t end, struct active_shard shard)
{
    if (!ARRAY_ROOM(f->shards, f->count, f->capacity)) {
        return false;
    }
    memmove(&f->shards[first + 1], &f->shards[end], (f->count - end) * sizeof(shard));
    f->shards[first] = shard;
    f->count = f->count + 1 + first - end;
    return true;
}

/* Divides the shard that has keys on both sides of this one. */
static bool cut_at(struct frontier *f, int64_t key)
{
    size_t at = find_shard(f, key);
    if (at == f->count || f->shards[at].range.first >= key) {
        return true;
    }
    struct active_shard lower = f->shards[at];
    lower.range.end = f->shards[at].range.first = key;
    return replace(f, at, at, lower);
}

bool frontier_add(struct frontier *f, struct shard_range shard_range, int64_t now, int64_t time)
{
    const struct peak row = {time, now};
    shard_range.end = shard_range.end > 0 ? shard_range.end : SHARD_RANGE_END;
    frontier_time(f, now);
    shift_peaks(f, now);
    f->peaks[0] = time > f->peaks[0].time ? row : f->peaks[0];
    f->held_until = f->count == 0 ? now + f->idle_ms : f->held_until;
    size_t at = find_shard(f, shard_range.first);
    if (at < f->count && shard_range_equal(f->shards[at].range, shard_range)) {
        struct active_shard *shard = &f->shards[at];
        bool was_lowest = shard->latest.time == f->lowest && time > f->lowest;
        shard->latest = time > shard->latest.time ? row : shard->latest;
        shard->last_arrival = now;
        if (!was_lowest) {
            return true;
        }
    } else if (!cut_at(f, shard_range.first) || !cut_at(f, shard_range.end) ||
               !replace(f, find_shard(f, shard_range.first), find_shard(f, shard_range.end),
                        (struct active_shard){shard_range, row, now})) {
        return false;
    }
    review(f, now);
    return true;
}

/* ---- snapshots ---- */

static void peak_persist(struct peak *peak, struct archive *archive)
{
    archive_integer(archive, &peak->time);
    archive_integer(archive, &peak->since);
}

void frontier_persist(struct frontier *f, struct archive *archive)
{
    peak_persist(&f->reached, archive);
    archive_integer(archive, &f->next);
    archive_integer(archive, &f->lowest);
    archive_integer(archive, &f->held_until);
    archive_integer(archive, &f->second);
    for (size_t i = 0; i < FRONTIER_SECONDS; i++) {
        peak_persist(&f->peaks[i], archive);
    }
    size_t count = archive_count(archive, f->count, UINT32_MAX);
    for (size_t i = 0; i < count && archive_is_good(archive); i++) {
        if (archive_restores(archive) && !replace(f, i, i, (struct active_shard){0})) {
            archive_fail(archive, STATUS_NO_MEMORY);
            return;
        }
        archive_integer(archive, &f->shards[i].range.first);
        archive_integer(archive, &f->shards[i].range.end);
        archive_integer(archive, &f->shards[i].last_arrival);
        peak_persist(&f->shards[i].latest, archive);
    }
}
