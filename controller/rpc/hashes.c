/* Comparing the controllers' states: every so many entries each takes a digest of all rows as they
 * are after the same entry, on another thread, and tells the others (docs/internals/controllers.md). Who
 * has another one than a majority stops for good: its directory must not be started again. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <uv.h>

#include "base/trace.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/keys/keys.h"
#include "controller/rpc/internal.h"
#include "controller/state/db/indexes.h"
#include "controller/state/db/kafka_groups.h"

#define VERDICT_FILE "state-differs"

enum {
    VERDICT_PATH_BYTES = 4096,
    STRETCH_BYTES = 256 * 1024,
    RESOURCE_BYTES = 512, /* about what the rows of a shard or a user count for */
    FIRST_MS = 1000,
    RESEND_MS = 1000, /* it may get lost, and it is the only heartbeat between two followers */
};

struct hash_job {
    uv_work_t work;
    struct controller *controller;
    struct db_digest *digest;
    struct agreement_mark mark;
    enum status status;
    struct error error;
};

static void verdict_path(const struct controller *c, char out[VERDICT_PATH_BYTES])
{
    (void)snprintf(out, VERDICT_PATH_BYTES, "%s/" VERDICT_FILE, c->options.dir);
}

/* Best effort: without it the next comparison stops this controller again. */
static void verdict_write(const struct controller *c, const struct error *why)
{
    char path[VERDICT_PATH_BYTES];
    verdict_path(c, path);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0 || dprintf(fd, "%s\n", why->text) < 0 || fsync(fd) != 0) {
        trace(TRACE_WARNING, "state", "%s cannot be written: %s", path, strerror(errno));
    }
    if (fd >= 0) {
        (void)close(fd);
    }
}

enum status hashes_open(struct controller *c, struct error *error)
{
    char path[VERDICT_PATH_BYTES];
    verdict_path(c, path);
    stamps_load(c);
    agreement_init(&c->node->agreement, c->options.id, c->options.server_count);
    if (access(path, F_OK) == 0) {
        return error_set(
            error, STATUS_CORRUPT,
            "%s: this controller's state differed from the other controllers': replace "
            "it by a new one with an empty directory",
            path);
    }
    return STATUS_OK;
}

static void judge(struct controller *c)
{
    uint64_t index = 0;
    enum agreement_verdict verdict = agreement_judge(&c->node->agreement, &index);
    if (verdict == AGREEMENT_OTHER && index != c->node->differs_at) {
        c->node->differs_at = index;
        for (uint32_t i = 0; i < controller_members(c)->count; i++) {
            uint32_t id = controller_members(c)->member[i].id;
            bool differs = false;
            if (agreement_with(&c->node->agreement, id, &differs) != 0 && differs) {
                trace(TRACE_ERROR, "state",
                      "controller-%u has another state than we have after entry %llu", id,
                      (unsigned long long)index);
            }
        }
    }
    if (verdict == AGREEMENT_OURS) {
        struct error why = {0};
        status_ignore(error_set(&why, STATUS_CORRUPT,
                                "a majority of the controllers has another state than this one "
                                "after entry %llu: it stops, and must be replaced",
                                (unsigned long long)index),
                      "for its text");
        verdict_write(c, &why);
        c->active = false;
        c->options.failed(c->options.data, RAFT_NODE_EXIT_REPLACE, &why);
    }
}

void hashes_send(struct controller *c)
{
    struct raft_node_status raft;
    raft_node_status(c->engine->raft, &raft);
    const struct agreement_mark *mark = agreement_newest(&c->node->agreement);
    Weir__StateHash message;
    weir__state_hash__init(&message);
    message.index = mark != NULL ? mark->index : 0;
    message.rows = mark != NULL ? mark->rows : 0;
    message.cluster_key = reseal_first_key(c);
    message.stalled_ms = raft.stalled_ms;
    message.format = db_digest_format();
    message.stamps = stamps_export(c, &message.n_stamps);
    raft_node_tell(c->engine->raft, RPC_STATE_HASH, &message.base);
    free(message.stamps);
}

static void resend_fired(struct net_timer *timer)
{
    struct controller *c = CONTAINER_OF(timer, struct node, hashes_timer)->controller;
    stamps_save(c);
    hashes_send(c);
    site_stage_look(c);
    status_ignore(
        net_timer_start(c->options.loop, timer, controller_now(c) + RESEND_MS, resend_fired),
        "the timer has had its place in the heap");
}

enum status hashes_start(struct controller *c)
{
    return net_timer_start(c->options.loop, &c->node->hashes_timer, controller_now(c) + FIRST_MS,
                           resend_fired);
}

static void job_run(uv_work_t *work)
{
    struct hash_job *job = CONTAINER_OF(work, struct hash_job, work);
    job->status = db_digest_run(job->digest, &job->mark.rows, &job->error);
}

static void job_free(struct hash_job *job)
{
    db_digest_free(job->digest);
    free(job);
}

static void job_done(uv_work_t *work, int code)
{
    (void)code;
    struct hash_job *job = CONTAINER_OF(work, struct hash_job, work);
    struct controller *c = job->controller;
    c->node->hash_job = NULL;
    if (job->status != STATUS_OK) {
        trace(TRACE_ERROR, "state", "%s", job->error.text);
    } else if (!c->engine->closing) {
        agreement_heard(&c->node->agreement, c->options.id, &job->mark);
        resend_fired(&c->node->hashes_timer);
        judge(c);
    }
    job_free(job);
}

static void job_start(struct controller *c)
{
    if (!gather_end_or_fail(c)) {
        return;
    }
    struct hash_job *job = calloc(1, sizeof(*job));
    if (job == NULL) {
        return; /* the others do without ours */
    }
    job->controller = c;
    job->mark.index = db_meta(c->db)->applied_index;
    enum status status = db_digest_begin(c->engine->state_path, &job->digest, &job->error);
    if (status != STATUS_OK) {
        trace(TRACE_WARNING, "state", "%s", job->error.text);
    }
    if (status != STATUS_OK ||
        uv_queue_work(net_loop_uv(c->options.loop), &job->work, job_run, job_done) != 0) {
        job_free(job);
        return;
    }
    c->node->hash_job = job;
}

void hashes_applied(struct controller *c, uint64_t before)
{
    if (db_meta(c->db)->applied_index / c->options.compare_entries ==
        before / c->options.compare_entries) {
        return;
    }
    /* A digest reads all rows. Their size is the same for all who have applied this entry. */
    uint64_t bytes = db_tables_bytes(c->db) + db_queue_totals(c->db)->bytes +
                     db_topic_totals(c->db)->bytes + db_resource_count(c->db) * RESOURCE_BYTES;
    const struct db_kafka_totals kafka = db_kafka_totals(c->db);
    bytes += kafka.groups * RESOURCE_BYTES + kafka.member_bytes + kafka.offset_bytes;
    uint64_t every = c->options.compare_entries * (1 + bytes / STRETCH_BYTES);
    if (c->node->hash_job == NULL && db_meta(c->db)->applied_index / every != before / every) {
        job_start(c);
    }
}

void handle_state_hash(struct controller *c, struct client *client, Weir__StateHash *in)
{
    struct agreement_mark mark = {.index = in->index, .rows = in->rows};
    client->stalled_ms = in->stalled_ms;
    stamps_import(c, in->stamps, in->n_stamps);
    reseal_heard(c, session_peer(client->session)->id, in->cluster_key);
    if (in->format == db_digest_format()) { /* else one of us is being upgraded */
        agreement_heard(&c->node->agreement, session_peer(client->session)->id, &mark);
        judge(c);
    }
}
