/* Deleting (A16 to A18). A sweep compares a listing with the row's mark, which is at
 * least `keep` old. It needs no lease: what a mark does not reach stays garbage for good. */
#include <stdio.h>
#include <stdlib.h>

#include "apps/archivist/core/internal.h"
#include "base/idmap.h"
#include "base/list.h"

enum {
    CUT_FUTURE_MS = 6 * 3600 * 1000,  /* no sweep takes so long */
    ALL_STATES_MS = 12 * 3600 * 1000, /* older states are thinned ... */
    THINNED_MS = 15 * 60 * 1000,      /* ... to the first of each such period */
};

bool archive_sweep_is_due(const struct archive_row *row, const struct archive_view *view)
{
    uint64_t mark_ms = row->mark.time_ms;
    return mark_ms != 0 && !view->is_restoring && view->state_ms > mark_ms &&
           view->now_ms >= mark_ms + view->keep_ms;
}

/* Whatever ends at or below this offset is in the marked tree, or has expired. */
static uint64_t marked_end(const struct archive_row *row)
{
    return row->state == ARCHIVE_DROPPED ? UINT64_MAX
                                         : max_u64(row->mark.head.end, row->mark.first.offset);
}

/* ---- one shard ---- */

struct sweep {
    struct archive_job *job;
    struct tree *tree; /* NULL: the marked head is damaged, so nobody knows what it reaches */
    uint64_t first;
    uint64_t objects; /* that were listed */
};

/* *out is NULL if the marked tree does not have it. */
static enum status find_entry(struct sweep *sweep, const struct archive_object *object,
                              const struct archive_entry **out)
{
    const struct archive_entry *piece = NULL;
    enum status status = tree_find(sweep->tree, max_u64(object->begin, sweep->first), &piece);
    *out = NULL;
    for (uint32_t level = 0; status == STATUS_OK && level < ARCHIVE_LEVELS; level++) {
        const struct archive_entry *entry = sweep->tree->path[level];
        *out = entry != NULL && archive_object_is(&entry->object, object) ? entry : *out;
    }
    return status == STATUS_MORE ? STATUS_OK : status;
}

static enum status sweep_object(void *context, const char *name, uint64_t bytes)
{
    (void)bytes;
    struct sweep *sweep = context;
    struct archive_job *job = sweep->job;
    const struct archive_mark *mark = &job->row.mark;
    enum archive_kind kind;
    struct archive_object object;
    struct archive_name whole;
    bool is_unfinished = archive_name_unfinished(name, &whole);
    if (!archive_name_parse(is_unfinished ? whole.text : name, job->row.shard, &kind, &object)) {
        return STATUS_OK;
    }
    sweep->objects++;
    bool may_be_committed = (object.line == job->view.line && object.lease >= mark->lease) ||
                            object.end > marked_end(&job->row);
    if (!job_owns_line(job, object.line) ||
        (may_be_committed && !ARCHIVE_MUTANT(ORPHAN_OF_LIVE_LEASE)) ||
        (kind == ARCHIVE_HEAD && !is_unfinished &&
         (sweep->tree == NULL || archive_object_is(&object, &mark->head)))) {
        return STATUS_OK;
    }
    if (kind != ARCHIVE_HEAD && !is_unfinished && object.end > sweep->first) {
        /* A page ends before the head that was written with it. That head may lie beyond the mark, and
         * restored controllers may adopt it while the page's deletion is on its way. */
        if (kind == ARCHIVE_PAGE && job->row.state != ARCHIVE_DROPPED &&
            !ARCHIVE_MUTANT(ORPHAN_PAGE_SWEPT)) {
            return STATUS_OK;
        }
        const struct archive_entry *entry = NULL;
        enum status status =
            sweep->tree == NULL ? STATUS_CORRUPT : find_entry(sweep, &object, &entry);
        if (status == STATUS_OK && entry == NULL && kind == ARCHIVE_PIECE &&
            !ARCHIVE_MUTANT(LAST_COPY_SWEPT)) {
            status =
                scrub_range(job, &(struct archive_range){.begin = object.begin, .end = object.end});
        }
        if (status != STATUS_OK || entry != NULL) {
            return job_is_damage(status) ? STATUS_OK : status;
        }
    }
    return job_remove(job, name);
}

static enum status sweep_line(struct sweep *sweep, uint64_t line)
{
    struct archive_job *job = sweep->job;
    const struct archive_name prefix = archive_shard_prefix(line, job->row.shard, "");
    return job->io->list(job->io->context, prefix.text, sweep_object, sweep, &job->error);
}

enum status archive_sweep(struct archive_job *job, struct archive_swept *out)
{
    const struct archive_row *row = &job->row;
    *out = (struct archive_swept){.mark_ms = row->mark.time_ms, .scrub_offset = row->scrub_offset};
    if (!archive_sweep_is_due(row, &job->view)) {
        return STATUS_OK;
    }
    enum status status = archive_audit(job);
    status = status == STATUS_OK ? scrub_share(job, &out->scrub_offset) : status;
    if (status != STATUS_OK) {
        return status;
    }
    AUTO(tree_free) struct tree *tree = NULL;
    bool has_expired = row->mark.first.offset >= row->mark.head.end; /* its head may be damaged */
    status =
        tree_open(job, has_expired ? &(struct archive_object){0} : &row->mark.head, false, &tree);
    struct sweep sweep = {
        .job = job, .tree = status == STATUS_OK ? tree : NULL, .first = row->mark.first.offset};
    const struct archive_entry *kept = NULL;
    if (ARCHIVE_MUTANT(DELETE_BEFORE_COMMIT) && status == STATUS_OK &&
        tree_seek(tree,
                  &(struct archive_goal){.offset = sweep.first,
                                         .time_ms = job->view.now_ms - job->view.retention_ms},
                  &kept) == STATUS_OK) {
        sweep.first = kept->object.begin;
    }
    status = job_is_damage(status) ? STATUS_OK : status;
    for (size_t age = 0; age <= job->view.old_line_count && status == STATUS_OK; age++) {
        status = sweep_line(&sweep, job_line(&job->view, age));
    }
    out->is_empty = sweep.objects == 0;
    out->is_done = status == STATUS_OK;
    return status;
}

/* ---- packs and states ---- */

/* What a worker that was killed has left in a directory. The next state and its cut may still be
 * under way, since they are held back after they got their times. */
static enum status sweep_unfinished(struct archive_job *job, const char *name)
{
    struct archive_name whole;
    bool is_old = archive_name_unfinished(name, &whole) &&
                  archive_name_time(whole.text) + job->view.keep_ms < job->view.now_ms &&
                  archive_name_time(whole.text) < job->view.state_ms;
    return is_old ? job_remove(job, name) : STATUS_OK;
}

/* Among the many shards of a pack, one nearly always has a mark that no state has yet. Its earlier
 * mark counts meanwhile, or the pack would never go. */
static uint64_t settled_end(const struct archive_row *row, uint64_t state_ms, uint64_t carried)
{
    if (row->mark.time_ms == 0) {
        return 0;
    }
    return state_ms > row->mark.time_ms ? marked_end(row) : min_u64(carried, marked_end(row));
}

uint64_t archive_carry_settled_end(const struct archive_row *old, const struct archive_row *row,
                                   uint64_t state_ms, uint64_t carried)
{
    bool continues = old->state == ARCHIVE_ACTIVE && row->state == ARCHIVE_ACTIVE &&
                     old->chain_ms == row->chain_ms;
    return continues ? settled_end(old, state_ms, carried) : 0;
}

static bool is_in_pieces(const struct archive_job *job, const struct archive_fragment *fragment)
{
    struct archive_row row;
    if (!job->io->find_row(job->io->context, fragment->shard, &row)) {
        return true;
    }
    if (row.state == ARCHIVE_DROPPED) { /* until its sweep, the deletion can be undone (A32) */
        return row.empty_ms != 0 || archive_sweep_is_due(&row, &job->view);
    }
    uint64_t carried = job->io->settled_end(job->io->context, fragment->shard);
    return fragment->end <= settled_end(&row, job->view.state_ms, carried) &&
           !ranges_have_loss(&row, fragment->begin, fragment->end);
}

/* What a sweep has read of a shard: hundreds of packs share one piece. */
struct verified {
    struct idmap_node by_shard;
    struct buf ranges; /* of struct archive_range */
};

struct pack_sweep {
    struct archive_job *job;
    struct idmap verified;
};

static void pack_sweep_release(struct pack_sweep *sweep)
{
    IDMAP_FOR_EACH (node, &sweep->verified) {
        struct verified *verified = CONTAINER_OF(node, struct verified, by_shard);
        idmap_remove(&sweep->verified, node);
        buf_release(&verified->ranges);
        free(verified);
    }
}

/* NULL: out of memory. */
static struct buf *verified_ranges(struct pack_sweep *sweep, uint64_t shard)
{
    struct idmap_node *node = idmap_find(&sweep->verified, shard);
    if (node != NULL) {
        return &CONTAINER_OF(node, struct verified, by_shard)->ranges;
    }
    struct verified *verified = calloc(1, sizeof(*verified));
    if (verified == NULL) {
        return NULL;
    }
    verified->by_shard.key = shard;
    if (!idmap_add(&sweep->verified, &verified->by_shard)) {
        free(verified);
        return NULL;
    }
    return &verified->ranges;
}

/* A30: reads the pieces that replace a fragment. CORRUPT: one is damaged, and has been reported. */
static enum status verify_pieces(struct pack_sweep *sweep, const struct archive_fragment *fragment)
{
    struct archive_job *job = sweep->job;
    struct archive_range range = {.begin = fragment->begin, .end = fragment->end};
    struct buf *ranges = verified_ranges(sweep, fragment->shard);
    if (ranges == NULL) {
        return job_fail(job, STATUS_NO_MEMORY, "a sweep");
    }
    const struct archive_range *sound = (const void *)ranges->data;
    for (size_t i = ranges->size / sizeof(*sound); i-- > 0;) {
        if (sound[i].begin <= range.begin && range.end <= sound[i].end) {
            return STATUS_OK;
        }
    }
    if (!job->io->find_row(job->io->context, fragment->shard, &job->row) ||
        ARCHIVE_MUTANT(PACK_SWEPT_UNREAD)) {
        return STATUS_OK;
    }
    enum status status = scrub_range(job, &range);
    return status == STATUS_OK ? job_fail(job, buf_append(ranges, &range, sizeof(range)), "a sweep")
                               : status;
}

static enum status sweep_pack(void *context, const char *name, uint64_t bytes)
{
    (void)bytes;
    struct pack_sweep *sweep = context;
    struct archive_job *job = sweep->job;
    uint64_t time_ms = archive_name_time(name);
    if (time_ms == 0 || time_ms + job->view.keep_ms > job->view.now_ms) {
        return sweep_unfinished(job, name);
    }
    AUTO(buf_release) struct buf directory = {0};
    enum status status = pack_get_directory(job, name, &directory);
    const struct archive_fragment *fragments = (const void *)directory.data;
    for (size_t i = 0; status == STATUS_OK && i < directory.size / sizeof(*fragments); i++) {
        if (!is_in_pieces(job, &fragments[i])) {
            return STATUS_OK;
        }
    }
    for (size_t i = 0; status == STATUS_OK && i < directory.size / sizeof(*fragments); i++) {
        status = fragments[i].bytes == 0 ? STATUS_OK : verify_pieces(sweep, &fragments[i]);
    }
    return status == STATUS_OK ? job_remove(job, name) : job_is_damage(status) ? STATUS_OK : status;
}

struct thinned_state {
    uint64_t time_ms;
    struct archive_name name, cut; /* the second is empty until one that fits is listed */
};

struct states {
    struct archive_job *job;
    struct archive_name newest;     /* in the cluster's own line */
    struct archive_name consistent; /* ditto, of those that are not ahead of their records (A23) */
    struct buf thinned; /* of struct thinned_state: those that stay of the listed line */
};

static void states_release(struct states *states)
{
    buf_release(&states->thinned);
}

static bool is_thinned(const struct archive_view *view, uint64_t time_ms)
{
    return time_ms + min_u64(view->keep_ms / 2, ALL_STATES_MS) < view->now_ms;
}

/* Listings have no order. So of `name` and the one that was kept so far, the later is removed. */
static enum status keep_earlier(struct archive_job *job, struct archive_name *kept,
                                const char *name)
{
    const struct archive_name former = *kept;
    if (former.text[0] != '\0' && strcmp(name, former.text) >= 0) {
        return strcmp(name, former.text) == 0 ? STATUS_OK : job_remove(job, name);
    }
    (void)snprintf(kept->text, sizeof(kept->text), "%s", name);
    return former.text[0] != '\0' ? job_remove(job, former.text) : STATUS_OK;
}

/* The first state of each period stays. */
static enum status thin_state(struct states *states, const char *name, uint64_t time_ms)
{
    struct archive_job *job = states->job;
    struct thinned_state *all = (void *)states->thinned.data, first = {.time_ms = time_ms};
    if (time_ms + archive_state_life_ms(job->view.keep_ms) < job->view.now_ms) {
        return job_remove(job, name);
    }
    for (size_t i = 0; i < states->thinned.size / sizeof(*all); i++) {
        if (all[i].time_ms / THINNED_MS == time_ms / THINNED_MS) {
            all[i].time_ms = min_u64(all[i].time_ms, time_ms);
            return keep_earlier(job, &all[i].name, name);
        }
    }
    (void)snprintf(first.name.text, sizeof(first.name.text), "%s", name);
    return job_fail(job, buf_append(&states->thinned, &first, sizeof(first)), "a sweep");
}

/* The first cut that fits such a state stays with it. */
static enum status thin_cut(struct states *states, const char *name, uint64_t time_ms)
{
    struct thinned_state *all = (void *)states->thinned.data, *last = NULL;
    for (size_t i = 0; i < states->thinned.size / sizeof(*all); i++) {
        if (all[i].time_ms <= time_ms && (last == NULL || all[i].time_ms > last->time_ms)) {
            last = &all[i];
        }
    }
    return last != NULL && archive_name_index(name) <= archive_name_index(last->name.text)
               ? keep_earlier(states->job, &last->cut, name)
               : job_remove(states->job, name);
}

static enum status note_state(void *context, const char *name, uint64_t bytes)
{
    (void)bytes;
    struct states *states = context;
    if (archive_state_is_newer(name, states->newest.text)) {
        (void)snprintf(states->newest.text, sizeof(states->newest.text), "%s", name);
    }
    if (strstr(name, ARCHIVE_STATE_AHEAD) == NULL &&
        archive_state_is_newer(name, states->consistent.text)) {
        (void)snprintf(states->consistent.text, sizeof(states->consistent.text), "%s", name);
    }
    return STATUS_OK;
}

static enum status sweep_state(void *context, const char *name, uint64_t bytes)
{
    (void)bytes;
    struct states *states = context;
    struct archive_job *job = states->job;
    uint64_t time_ms = archive_name_time(name);
    bool is_replaced = archive_name_line(name) == job->view.line
                           ? archive_state_is_newer(states->newest.text, name) &&
                                 strcmp(name, states->consistent.text) != 0
                           : states->newest.text[0] != '\0';
    bool is_old = time_ms != 0 && is_replaced && is_thinned(&job->view, time_ms);
    return is_old ? thin_state(states, name, time_ms) : sweep_unfinished(job, name);
}

/* The newest state needs the cuts from its time on. One from the future would hide all later ones. */
static enum status sweep_cut(void *context, const char *name, uint64_t bytes)
{
    (void)bytes;
    struct states *states = context;
    struct archive_job *job = states->job;
    uint64_t time_ms = archive_name_time(name), state_ms = archive_name_time(states->newest.text);
    bool is_old = time_ms != 0 && time_ms < state_ms && is_thinned(&job->view, time_ms);
    if (is_old) {
        return thin_cut(states, name, time_ms);
    }
    bool is_future = time_ms > max_u64(job->view.now_ms, state_ms) + CUT_FUTURE_MS;
    return time_ms != 0 && is_future ? job_remove(job, name) : sweep_unfinished(job, name);
}

enum status archive_sweep_cluster(struct archive_job *job)
{
    const struct archive_io *io = job->io;
    const struct archive_view *view = &job->view;
    AUTO(states_release) struct states states = {.job = job};
    AUTO(pack_sweep_release) struct pack_sweep packs = {.job = job};
    if (view->is_restoring || view->state_ms == 0) {
        return STATUS_OK;
    }
    enum status status = io->list(io->context, archive_line_prefix(view->line, "state", "").text,
                                  note_state, &states, &job->error);
    size_t lines = 1 + (view->owns_old_lines ? view->old_line_count : 0);
    for (size_t i = 0; i < lines && status == STATUS_OK; i++) {
        uint64_t line = i == 0 ? view->line : view->old_lines[i - 1];
        states.thinned.size = 0;
        status = io->list(io->context, archive_line_prefix(line, "state", "").text, sweep_state,
                          &states, &job->error);
        if (status == STATUS_OK) {
            status = io->list(io->context, archive_line_prefix(line, "cuts", "").text, sweep_cut,
                              &states, &job->error);
        }
        if (status == STATUS_OK) {
            status = io->list(io->context, archive_line_prefix(line, "packs", "").text, sweep_pack,
                              &packs, &job->error);
        }
        if (status == STATUS_OK && i > 0) {
            status = job_remove(job, archive_marker_name(line).text);
        }
    }
    return status;
}
