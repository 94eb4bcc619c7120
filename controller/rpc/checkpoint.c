/* Checkpoints of the database, which sync, on another thread. */
#include <stdlib.h>
#include <string.h>

#include <uv.h>

#include "base/minmax.h"
#include "base/trace.h"
#include "controller/rpc/internal.h"

enum { DUE_PAGES = 1000, QUICK_MS = 50, PAGES_MAX = 64 * 1024, SMALL_PAGES = 4096 };

struct checkpoint {
    uv_work_t work;
    struct controller *controller; /* NULL: it was closed meanwhile */
    char *path;
    uint64_t began_ms;
    uint32_t pages;  /* of the log then */
    uint32_t copied; /* of the log afterwards, by this one and those before */
    enum status status;
    struct error error;
};

static void checkpoint_run(uv_work_t *work)
{
    struct checkpoint *checkpoint = CONTAINER_OF(work, struct checkpoint, work);
    checkpoint->status = db_checkpoint(checkpoint->path, &checkpoint->copied, &checkpoint->error);
}

/* SQLite begins its log anew only when no transaction was open since a checkpoint began: under steady
 * writes never, and it fills the disk. So the loop does the rest itself, once that is little or has to
 * be. A snapshot of gigabytes holds checkpoints back for a minute: what has gathered meanwhile is left
 * to the thread, for as long as that gains on the writes. */
static bool loop_must_finish(const struct checkpoint *checkpoint)
{
    struct controller *c = checkpoint->controller;
    if (c == NULL || c->engine->closing || checkpoint->status != STATUS_OK) {
        return false;
    }
    uint64_t pages = db_wal_pages(c->db), rest = pages - min_u64(pages, checkpoint->copied);
    uint64_t done = checkpoint->copied - min_u64(checkpoint->copied, c->node->checkpointed_pages);
    c->node->checkpointed_pages = checkpoint->copied;
    bool is_held_back = checkpoint->copied < checkpoint->pages;
    bool is_gaining = rest > SMALL_PAGES && rest < done / 4 * 3;
    bool is_time = !is_held_back && (controller_now(c) - checkpoint->began_ms < QUICK_MS ||
                                     (pages > PAGES_MAX && !is_gaining));
    return is_time && gather_end_or_fail(c) && db_wal_pages(c->db) > checkpoint->pages;
}

static void checkpoint_done(uv_work_t *work, int code)
{
    (void)code;
    struct checkpoint *checkpoint = CONTAINER_OF(work, struct checkpoint, work);
    if (loop_must_finish(checkpoint)) {
        checkpoint_run(work);
    }
    if (checkpoint->status != STATUS_OK) {
        trace(TRACE_WARNING, "state", "%s", checkpoint->error.text);
    }
    if (checkpoint->controller != NULL) {
        checkpoint->controller->node->checkpoint = NULL;
    }
    free(checkpoint->path);
    free(checkpoint);
}

void checkpoint_when_due(struct controller *c)
{
    if (c->node->checkpoint != NULL || db_wal_pages(c->db) < DUE_PAGES) {
        return;
    }
    struct checkpoint *checkpoint = calloc(1, sizeof(*checkpoint));
    if (checkpoint == NULL || (checkpoint->path = strdup(c->engine->state_path)) == NULL ||
        uv_queue_work(net_loop_uv(c->options.loop), &checkpoint->work, checkpoint_run,
                      checkpoint_done) != 0) {
        if (checkpoint != NULL) {
            free(checkpoint->path);
        }
        free(checkpoint);
        return; /* the next commit tries again */
    }
    checkpoint->controller = c;
    checkpoint->began_ms = controller_now(c);
    checkpoint->pages = db_wal_pages(c->db);
    c->node->checkpoint = checkpoint;
}
