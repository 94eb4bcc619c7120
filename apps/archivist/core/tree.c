/* A shard's tree of pieces. It only grows at its right edge, which is the head; pages never change.
 * So a commit writes one head, and a search reads at most three pages. */
#include <stdlib.h>

#include "apps/archivist/core/internal.h"
#include "base/array.h"
#include "base/check.h"

enum status tree_open(struct archive_job *job, const struct archive_object *head, bool is_cached,
                      struct tree **out)
{
    struct tree *tree = calloc(1, sizeof(*tree));
    *out = tree;
    if (tree == NULL) {
        return job_fail(job, STATUS_NO_MEMORY, "a tree");
    }
    tree->job = job;
    tree->is_cached = is_cached;
    tree->damage = (struct archive_range){ARCHIVE_DAMAGED, job->row.first.offset, head->end};
    if (head->line == 0) {
        return STATUS_OK;
    }
    AUTO(buf_release) struct buf body = {0};
    enum status status = job_get_object(job, ARCHIVE_HEAD, head, is_cached, &body);
    return status != STATUS_OK ? status
                               : job_fail(job, archive_head_decode(buf_bytes(&body), &tree->head),
                                          archive_name_of(job->row.shard, ARCHIVE_HEAD, head).text);
}

void tree_free(struct tree **tree)
{
    if (*tree != NULL) {
        buf_release(&(*tree)->head.producers);
        free(*tree);
        *tree = NULL;
    }
}

/* ---- searching ---- */

static bool meets(const struct archive_entry *e, const struct archive_goal *goal)
{
    return archive_goal_is_met(goal,
                               (struct archive_goal){e->object.end, e->last_ms, e->ordinal_end,
                                                     e->created_max_ms, e->epoch});
}

static const struct archive_entry *search(const struct archive_node *node,
                                          const struct archive_goal *goal)
{
    ARRAY_SEARCH(uint32_t, at, node->count, !meets(&node->entries[at], goal));
    return at < node->count ? &node->entries[at] : NULL;
}

static enum status load_page(struct tree *tree, uint32_t level, const struct archive_object *page)
{
    if (archive_object_is(&tree->loaded[level], page)) {
        return STATUS_OK;
    }
    AUTO(buf_release) struct buf body = {0};
    struct archive_job *job = tree->job;
    tree->loaded[level] = (struct archive_object){0};
    tree->damage = (struct archive_range){ARCHIVE_DAMAGED, page->begin, page->end};
    enum status status = job_get_object(job, ARCHIVE_PAGE, page, tree->is_cached, &body);
    if (status == STATUS_OK) {
        status = job_fail(job, archive_page_decode(buf_bytes(&body), &tree->pages[level]),
                          archive_name_of(job->row.shard, ARCHIVE_PAGE, page).text);
    }
    if (status == STATUS_OK) {
        tree->loaded[level] = *page;
    }
    return status;
}

enum status tree_seek(struct tree *tree, const struct archive_goal *goal,
                      const struct archive_entry **out)
{
    const struct archive_entry *entry = NULL;
    uint32_t level = ARCHIVE_LEVELS;
    while (entry == NULL && level > 0) {
        level--;
        entry = tree->path[level] = search(&tree->head.levels[level], goal);
    }
    while (entry != NULL && level > 0) {
        level--;
        enum status status = load_page(tree, level, &entry->object);
        if (status != STATUS_OK) {
            return status;
        }
        entry = tree->path[level] = search(&tree->pages[level], goal);
    }
    *out = entry;
    return entry != NULL ? STATUS_OK : STATUS_MORE;
}

enum status tree_find(struct tree *tree, uint64_t offset, const struct archive_entry **out)
{
    return tree_seek(tree, &(struct archive_goal){.offset = offset}, out);
}

/* ---- growing ---- */

/* A full node becomes a page, and an entry of the level above, which has room. */
static enum status write_page(struct tree *tree, uint32_t level)
{
    struct archive_node *node = &tree->head.levels[level], *above = node + 1;
    const struct archive_entry *first = &node->entries[0], *last = &node->entries[node->count - 1];
    struct archive_entry page = {.object = {.begin = first->object.begin, .end = last->object.end},
                                 .last_ms = last->last_ms,
                                 .bytes_before = first->bytes_before,
                                 .pieces_before = first->pieces_before,
                                 .ordinal_end = last->ordinal_end,
                                 .created_max_ms = last->created_max_ms,
                                 .epoch = last->epoch};
    AUTO(buf_release) struct buf body = {0};
    enum status status = job_fail(tree->job, archive_page_encode(node, &body), "a page");
    if (status == STATUS_OK) {
        status = job_put_object(tree->job, ARCHIVE_PAGE, buf_bytes(&body), &page.object);
    }
    if (status == STATUS_OK) {
        above->entries[above->count++] = page;
        node->count = 0;
    }
    return status;
}

enum status tree_note_batches(struct archive_job *job, struct archive_head *head,
                              struct bytes batches)
{
    enum status status = STATUS_OK;
    while (batches.size > 0 && status == STATUS_OK) {
        struct batch_header h;
        CHECK(batch_header_decode(batches, &h) == STATUS_OK);
        status = archive_head_note(head, &h, batches.data);
        batches = bytes_of(batches.data + batch_bytes(&h), batches.size - batch_bytes(&h));
    }
    return job_fail(job, status, "the producers of a head");
}

enum status tree_add(struct tree *tree, const struct archive_entry *piece)
{
    struct archive_node *levels = tree->head.levels;
    uint32_t full = 0;
    while (full < ARCHIVE_LEVELS && levels[full].count == ARCHIVE_NODE_ENTRIES) {
        full++;
    }
    if (full == ARCHIVE_LEVELS) {
        return error_set(&tree->job->error, STATUS_LIMIT, "the shard's archive has 2^32 pieces");
    }
    for (; full > 0; full--) {
        enum status status = write_page(tree, full - 1);
        if (status != STATUS_OK) {
            return status;
        }
    }
    levels[0].entries[levels[0].count++] = *piece;
    return STATUS_OK;
}

enum status tree_append(struct tree *tree, const struct archive_object *piece,
                        const struct archive_tip *before, const struct chain *chain)
{
    uint64_t batch_bytes = chain->tip.bytes - before->bytes;
    const struct archive_entry entry = {.object = *piece,
                                        .last_ms = chain->tip.last_ms,
                                        .bytes_before = before->bytes,
                                        .pieces_before = before->pieces,
                                        .batch_bytes = batch_bytes,
                                        .ordinal_end = chain->tip.ordinal_end,
                                        .created_max_ms = chain->tip.created_max_ms,
                                        .epoch = chain->tip.epoch};
    enum status status =
        tree_note_batches(tree->job, &tree->head, bytes_of(chain->batches.data, batch_bytes));
    return status == STATUS_OK ? tree_add(tree, &entry) : status;
}

static void drop_expired(struct archive_node *node, uint64_t first)
{
    const struct archive_entry *kept = search(node, &(struct archive_goal){.offset = first});
    node->count = kept == NULL ? 0 : node->count - (uint32_t)(kept - node->entries);
    if (kept != NULL) {
        memmove(node->entries, kept, node->count * sizeof(*kept));
    }
}

enum status tree_commit(struct tree *tree, const struct archive_tip *tip,
                        struct archive_range lineage)
{
    struct archive_job *job = tree->job;
    struct archive_head *head = &tree->head;
    head->shard = job->row.shard;
    head->chain_ms = job->row.chain_ms;
    head->is_provisional = job->view.is_from_archive && !job->view.owns_old_lines;
    head->first = job->row.first;
    head->tip = *tip;
    for (uint32_t level = 0; level < ARCHIVE_LEVELS; level++) {
        drop_expired(&head->levels[level], head->first.offset);
    }
    struct archive_change change = {
        .kind = ARCHIVE_COMMIT, .head.end = tip->end, .tip = *tip, .range = lineage};
    if (head->chain_ms == 0) { /* the restored state is older than the chain */
        change.kind = ARCHIVE_ADOPT;
        change.first = head->first;
        change.time_ms = head->chain_ms = job->row.since_ms;
    }
    AUTO(buf_release) struct buf body = {0};
    enum status status = job_fail(job, archive_head_encode(head, &body), "a head");
    if (status == STATUS_OK) {
        status = job_put_object(job, ARCHIVE_HEAD, buf_bytes(&body), &change.head);
    }
    return status == STATUS_OK ? job_change(job, change, (struct bytes){0}) : status;
}
