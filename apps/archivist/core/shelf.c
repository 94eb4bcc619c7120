/* The life of a worker's own packs. Each 60 are joined into one, and each 60 of those again. So with
 * one pack a second, a restore needs at most 59 + 59 of them, and one for each hour.
 *
 * A worker that restarts forgets its packs, and leaves them to the cluster's sweep (A18). */
#include <stdlib.h>

#include "apps/archivist/core/internal.h"
#include "base/array.h"

enum {
    LAST_LEVEL = 2,
    REPLACED_MS_MAX = 3600 * 1000, /* for restores and drills that have listed them before */
};

void archive_shelf_release(struct archive_shelf *shelf)
{
    for (size_t i = 0; i < shelf->replacement_count; i++) {
        replacement_release(&shelf->replacements[i]);
    }
    free(shelf->replacements);
    free(shelf->receipts);
    *shelf = (struct archive_shelf){.worker = shelf->worker, .joins = shelf->joins};
}

static void shelf_follow(struct archive_shelf *shelf, uint64_t line)
{
    if (shelf->line != line) {
        archive_shelf_release(shelf);
        shelf->line = line;
    }
}

enum status archive_shelf_add(struct archive_shelf *shelf, uint64_t line, uint64_t attempt,
                              uint64_t time_ms, uint64_t bytes)
{
    shelf_follow(shelf, line);
    if (!ARRAY_ROOM(shelf->receipts, shelf->count, shelf->capacity)) {
        return STATUS_NO_MEMORY;
    }
    shelf->receipts[shelf->count++] =
        (struct archive_pack_receipt){.attempt = attempt, .time_ms = time_ms, .bytes = bytes};
    return STATUS_OK;
}

static void remove_receipts(struct archive_shelf *shelf, size_t at, size_t count)
{
    if (count > 0) {
        shelf->count -= count;
        memmove(shelf->receipts + at, shelf->receipts + at + count,
                (shelf->count - at) * sizeof(*shelf->receipts));
    }
}

/* ---- checking ---- */

struct census {
    const struct archive_shelf *shelf;
    size_t first,
        found; /* the first receipt that is needed, and how many from there on were listed */
};

/* The index of the first receipt that reaches the attempt. */
static size_t find_receipt(const struct archive_shelf *shelf, uint64_t attempt)
{
    const struct archive_pack_receipt *all = shelf->receipts;
    ARRAY_SEARCH(size_t, at, shelf->count,
                 (all[at].last != 0 ? all[at].last : all[at].attempt) < attempt);
    return at;
}

static enum status count_pack(void *context, const char *name, uint64_t bytes)
{
    struct census *census = context;
    const struct archive_shelf *shelf = census->shelf;
    struct archive_pack_span span;
    size_t at = archive_name_span(name, &span) ? find_receipt(shelf, span.last) : shelf->count;
    census->found += at >= census->first && at < shelf->count &&
                     shelf->receipts[at].bytes == bytes &&
                     strcmp(name, receipt_name(shelf, &shelf->receipts[at]).text) == 0;
    return STATUS_OK;
}

/* The listing begins at the oldest name that is needed. */
enum status archive_shelf_check(struct archive_job *job, struct archive_shelf *shelf,
                                uint64_t needed)
{
    const struct archive_io *io = job->io;
    shelf_follow(shelf, job->view.line);
    size_t old = 0, first = find_receipt(shelf, needed);
    while (old < first && shelf->receipts[old].time_ms + job->view.keep_ms < job->view.now_ms) {
        old++;
    }
    remove_receipts(shelf, 0, old);
    struct census census = {.shelf = shelf, .first = first - old};
    size_t count = shelf->count - census.first;
    if (count == 0) {
        return STATUS_OK;
    }
    struct archive_name after = receipt_name(shelf, &shelf->receipts[census.first]);
    for (size_t i = census.first + 1; i < shelf->count; i++) {
        const struct archive_name name = receipt_name(shelf, &shelf->receipts[i]);
        after = strcmp(name.text, after.text) < 0 ? name : after;
    }
    after.text[strlen(after.text) - 1] = '\0';
    const struct archive_name prefix = archive_line_prefix(shelf->line, "packs", "");
    enum status status = io->list_after == NULL
                             ? io->list(io->context, prefix.text, count_pack, &census, &job->error)
                             : io->list_after(io->context, prefix.text, after.text, count_pack,
                                              &census, &job->error);
    return status == STATUS_OK && census.found < count
               ? error_set(&job->error, STATUS_NOT_FOUND,
                           "%zu of %zu packs in %s are missing or damaged", count - census.found,
                           count, prefix.text)
               : status;
}

/* ---- joining ---- */

/* The first receipts of one level that are enough, or that no more can follow. 0: there are none. */
static size_t find_sources(const struct archive_shelf *shelf, size_t *out_first)
{
    const struct archive_pack_receipt *all = shelf->receipts;
    for (size_t first = 0, end = 0; first < shelf->count; first = end) {
        while (end < shelf->count && all[end].level == all[first].level) {
            end++;
        }
        bool is_closed = end < shelf->count && all[end].level > all[first].level;
        if (all[first].level < LAST_LEVEL && (is_closed || end - first >= ARCHIVE_JOIN_PACKS)) {
            *out_first = first;
            return min_u64(end - first, ARCHIVE_JOIN_PACKS);
        }
    }
    return 0;
}

/* A pack that is damaged, or too large to join, rises a level as it is. So the check still finds it. */
enum status archive_shelf_join(struct archive_job *job, struct archive_shelf *shelf)
{
    shelf_follow(shelf, job->view.line);
    size_t first = 0, count = find_sources(shelf, &first);
    if (count == 0) {
        return STATUS_OK;
    }
    if (!ARRAY_ROOM(shelf->replacements, shelf->replacement_count, shelf->replacement_capacity)) {
        return job_fail(job, STATUS_NO_MEMORY, "a pack");
    }
    struct archive_pack_receipt *sources = &shelf->receipts[first];
    AUTO(replacement_release) struct archive_replacement made = {0};
    enum status status = count < 2 ? STATUS_OK : join_packs(job, shelf, sources, &count, &made);
    if (status != STATUS_OK) {
        return status;
    }
    made.joined.level = ++sources[0].level;
    if (count >= 2) {
        sources[0] = made.joined;
        remove_receipts(shelf, first + 1, count - 1);
        shelf->replacements[shelf->replacement_count++] = made;
        made = (struct archive_replacement){0};
    }
    return STATUS_MORE;
}

/* ---- deleting ---- */

/* If anything that replaces them is damaged, the sources are left to the cluster's sweep. */
enum status archive_shelf_sweep(struct archive_job *job, struct archive_shelf *shelf)
{
    const struct archive_view *view = &job->view;
    shelf_follow(shelf, view->line);
    struct archive_replacement *oldest = shelf->replacements;
    if (shelf->replacement_count == 0 || view->is_restoring) {
        return STATUS_OK;
    }
    oldest->time_ms = min_u64(oldest->time_ms, view->now_ms); /* the clocks may be set back */
    if (view->now_ms < oldest->time_ms + min_u64(view->keep_ms / 2, REPLACED_MS_MAX)) {
        return STATUS_OK;
    }
    const struct archive_pack_receipt *sources = (const void *)oldest->sources.data;
    enum status status =
        ARCHIVE_MUTANT(REPLACED_SWEPT_UNREAD) ? STATUS_OK : join_verify(job, shelf, oldest);
    for (size_t i = 0; status == STATUS_OK && i < oldest->sources.size / sizeof(*sources); i++) {
        status = job_remove(job, receipt_name(shelf, &sources[i]).text);
    }
    if (status != STATUS_OK && !job_is_damage(status)) {
        return status;
    }
    replacement_release(oldest);
    memmove(oldest, oldest + 1, --shelf->replacement_count * sizeof(*oldest));
    return STATUS_MORE;
}
