/* SITE_STAGE: each controller of a standby proves that it could start from a state, and stores the one
 * for its site's next start. It starts over when it learns that this start is decided
 * (docs/internals/archive.md, A70 and A71). */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <uv.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/trace.h"
#include "controller/context/rights.h"
#include "controller/raft/backup.h"
#include "controller/rpc/internal.h"
#include "controller/rpc/site_files.h"
#include "controller/state/secret/secret.h"
#include "lib/process/aside.h"
#include "lib/process/start_over.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/site_rules.h"

/* The check of a whole transfer, on another thread. */
struct site_check {
    uv_work_t work;
    struct controller *controller;
    struct session_call *call;
    struct arena arena;
    Weir__SiteStart *start; /* with its target's body; NULL: it is only a proof */
    char part[PATH_MAX];
    uint32_t closed;                /* secrets that the cluster key does not open */
    Weir__RightsRow **certificates; /* the primary's rows; in the arena */
    size_t certificate_count;
    struct error error;
};

static void stage_part_path(const struct controller *c, char out[PATH_MAX])
{
    (void)snprintf(out, PATH_MAX, "%s/site-transfer", c->options.dir);
}

/* ---- on the other thread ---- */

static const uint8_t *stage_try_secret(const struct db_secret *secret, void *context)
{
    struct site_check *check = context;
    const struct secret_ring *ring = check->controller->options.secrets;
    uint8_t plain[SECRET_PLAIN_MAX];
    size_t size = 0;
    check->closed += ring == NULL || secret_open(ring, secret->purpose, secret->name,
                                                 secret->sealed, plain, &size) != STATUS_OK;
    secret_wipe(plain, sizeof(plain));
    return NULL;
}

/* The first pass counts them. */
static void stage_keep_certificate(const Weir__RightsRow *row, void *context)
{
    struct site_check *check = context;
    if (row->kind != WEIR__RIGHTS_ROW__KIND__CERTIFICATE || row->gone) {
        return;
    }
    if (check->certificates != NULL) {
        uint8_t *packed = arena_take_bytes(&check->arena, weir__rights_row__get_packed_size(row));
        check->certificates[check->certificate_count] =
            packed == NULL ? NULL
                           : weir__rights_row__unpack(IN_ARENA(&check->arena),
                                                      weir__rights_row__pack(row, packed), packed);
    }
    check->certificate_count++;
}

static enum status stage_open_copy(struct site_check *check, const char *path)
{
    struct db *db = NULL;
    enum status status = db_open(path, &db, &check->error);
    if (status != STATUS_OK) {
        return status;
    }
    db_secrets_each(db, stage_try_secret, check);
    db_rights_each(db, 0, stage_keep_certificate, check);
    check->certificates =
        arena_take(&check->arena, (check->certificate_count + 1) * sizeof(Weir__RightsRow *));
    check->certificate_count = 0;
    db_rights_each(db, 0, stage_keep_certificate, check);
    check->error = *db_error(db);
    db_close(db);
    return check->error.status != STATUS_OK || check->closed == 0
               ? check->error.status
               : error_set(&check->error, STATUS_DENIED,
                           "its cluster-key-file does not open the primary's state: give it the "
                           "primary's file, and restart it");
}

static void stage_remove_copy(const char *path)
{
    static const char *const endings[] = {"", "-wal", "-shm"};
    for (size_t i = 0; i < sizeof(endings) / sizeof(endings[0]); i++) {
        char name[PATH_MAX + 16];
        (void)snprintf(name, sizeof(name), "%s%s", path, endings[i]);
        (void)unlink(name);
    }
}

static enum status stage_prove(struct site_check *check, int fd)
{
    char text[BACKUP_HEAD_BYTES] = "", path[PATH_MAX + 8];
    struct backup_head head;
    uint8_t hash[BACKUP_HASH_BYTES];
    uint64_t bytes = 0;
    if (read(fd, text, sizeof(text)) != (ssize_t)sizeof(text)) {
        return error_set(&check->error, STATUS_CORRUPT, "the state is incomplete");
    }
    if (backup_head_read(text, &head, &check->error) != STATUS_OK) {
        return check->error.status;
    }
    if (memcmp(head.cluster, check->controller->cluster, CLUSTER_ID_BYTES) != 0) {
        return error_set(&check->error, STATUS_WRONG_CLUSTER, "the state is another cluster's");
    }
    (void)snprintf(path, sizeof(path), "%s.db", check->part);
    stage_remove_copy(path);
    int copy = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    enum status status = copy < 0
                             ? error_set(&check->error, STATUS_IO, "%s: %s", path, strerror(errno))
                             : backup_measure(fd, copy, &bytes, hash, &check->error);
    close_fd(&copy);
    if (status == STATUS_OK &&
        (bytes != head.bytes || memcmp(hash, head.hash, sizeof(hash)) != 0)) {
        status = error_set(&check->error, STATUS_CORRUPT, "the state is damaged");
    }
    status = status == STATUS_OK ? stage_open_copy(check, path) : status;
    stage_remove_copy(path);
    return status;
}

static enum status stage_compare(struct site_check *check, int fd)
{
    uint8_t hash[BACKUP_HASH_BYTES];
    uint64_t bytes = 0;
    if (lseek(fd, 0, SEEK_SET) != 0 || fsync(fd) != 0) {
        return error_set(&check->error, STATUS_IO, "%s: %s", check->part, strerror(errno));
    }
    enum status status = backup_measure(fd, -1, &bytes, hash, &check->error);
    return status != STATUS_OK || (check->start->hash.len == sizeof(hash) &&
                                   memcmp(check->start->hash.data, hash, sizeof(hash)) == 0)
               ? status
               : error_set(&check->error, STATUS_STALE, "this is not the chosen state");
}

static void stage_check_run(uv_work_t *work)
{
    struct site_check *check = CONTAINER_OF(work, struct site_check, work);
    bool has_state = check->start == NULL || check->start->kind != START_KIND(FOLLOW);
    AUTO(close_fd) int fd = open(check->part, O_RDONLY | O_CLOEXEC);
    enum status status = has_state ? stage_prove(check, fd) : STATUS_OK;
    if (status == STATUS_OK && check->start != NULL && has_state) {
        status = stage_compare(check, fd);
    }
    if (status == STATUS_OK && check->start != NULL) {
        status = site_files_stage(check->controller->options.dir, check->start,
                                  has_state ? check->part : NULL, &check->error);
    }
    check->error.status = status;
    (void)unlink(check->part);
}

/* ---- the call ---- */

static void stage_check_free(struct site_check *check)
{
    arena_release(&check->arena);
    free(check);
}

/* Returns how many of these rows of certificates our rights lack, and moves those to the front. The
 * active controller proposes them. If that command fails, the next call does so again. */
static size_t stage_take_revocations(struct controller *c, Weir__RightsRow **rows, size_t count)
{
    enum { ROWS_AT_ONCE = 1000 };
    const struct rights *rights = rights_now(c);
    size_t lacking = 0;
    for (size_t i = 0; i < count; i++) {
        Weir__RightsRow *row = rows[i];
        const Weir__RightsRow *own = rights_find(rights, row->kind, row->name);
        if (own == NULL || own->revoked_ms < row->revoked_ms) {
            rows[i] = rows[lacking];
            rows[lacking++] = row;
        }
    }
    Weir__CmdRights change = WEIR__CMD_RIGHTS__INIT;
    change.version = rights_version(rights);
    change.rows = rows;
    change.n_rows = min_u64(lacking, ROWS_AT_ONCE);
    if (c->active && lacking > 0 && change.version != 0) {
        command_of_ours(c, &COMMAND(RIGHTS, rights, &change), 1);
    }
    return lacking;
}

static void stage_check_done(uv_work_t *work, int code)
{
    (void)code;
    struct site_check *check = CONTAINER_OF(work, struct site_check, work);
    struct controller *c = check->controller;
    c->node->site.check = NULL;
    if (check->error.status != STATUS_OK) {
        session_reply_error(check->call, check->error.status, NULL, "%s", check->error.text);
    } else {
        Weir__SiteStaged reply = WEIR__SITE_STAGED__INIT;
        reply.release = (char *)(uintptr_t)&WEIR_SOFTWARE[strlen("weir ")];
        c->node->site.staged_id = check->start != NULL ? check->start->id : c->node->site.staged_id;
        reply_message(check->call, &reply.base);
        if (check->start == NULL && !check->arena.failed) { /* it accepts the same certificates */
            (void)stage_take_revocations(c, check->certificates, check->certificate_count);
        }
    }
    stage_check_free(check);
    site_stage_look(c);
}

/* A copy of the next start, with the body of its target. NULL: out of memory, or the target is gone. */
static Weir__SiteStart *stage_copy_start(struct controller *c, const Weir__SiteStart *next,
                                         struct arena *arena)
{
    AUTO(buf_release) struct buf body = {0};
    const Weir__Definition *target =
        weir__definition__unpack(IN_ARENA(arena), next->target.len, next->target.data);
    if (target == NULL || !db_definition_body_get(c->db, target->id, target->version, &body)) {
        return NULL;
    }
    Weir__SiteStart whole = *next;
    whole.target_body = (ProtobufCBinaryData){.len = body.size, .data = body.data};
    uint8_t *packed = arena_take_bytes(arena, weir__site_start__get_packed_size(&whole));
    return packed == NULL ? NULL
                          : weir__site_start__unpack(
                                IN_ARENA(arena), weir__site_start__pack(&whole, packed), packed);
}

static void stage_begin_check(struct controller *c, struct session_call *call,
                              const Weir__SiteStart *next)
{
    struct site_check *check = calloc(1, sizeof(*check));
    if (check == NULL) {
        reply_no_memory(call);
        return;
    }
    check->controller = c;
    check->call = call;
    check->start = next != NULL ? stage_copy_start(c, next, &check->arena) : NULL;
    stage_part_path(c, check->part);
    if ((next != NULL && check->start == NULL) ||
        uv_queue_work(net_loop_uv(c->options.loop), &check->work, stage_check_run,
                      stage_check_done) != 0) {
        stage_check_free(check);
        session_reply_error(call, STATUS_UNAVAILABLE, NULL, "the store's target cannot be read");
        return;
    }
    c->node->site.check = check;
}

/* A new log begins with the controllers of each one's configuration, so those must agree. */
static bool stage_lists_members(const struct controller *c)
{
    const struct gate *members = controller_members(c);
    uint32_t listed = 0;
    for (uint32_t i = 0; i < members->count; i++) {
        for (uint32_t k = 0; k < c->options.server_count; k++) {
            listed += c->options.servers[k].id == members->member[i].id;
        }
    }
    return listed == members->count && listed == c->options.server_count;
}

static enum status stage_take_piece(struct controller *c, const Weir__SiteStage *in,
                                    struct error *error)
{
    struct site_stage *stage = &c->node->site;
    char path[PATH_MAX];
    if (in->offset != 0 && (in->transfer != stage->transfer || in->offset != stage->offset)) {
        return error_set(error, STATUS_STALE, "another transfer of a state has begun");
    }
    stage_part_path(c, path);
    AUTO(close_fd)
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | (in->offset == 0 ? O_TRUNC : 0), 0600);
    errno = fd < 0 ? errno : ENOSPC; /* of a short write */
    if (fd < 0 || (in->data.len > 0 && pwrite(fd, in->data.data, in->data.len, (off_t)in->offset) !=
                                           (ssize_t)in->data.len)) {
        return error_set(error, STATUS_IO, "%s: %s", path, strerror(errno));
    }
    stage->transfer = in->is_last ? 0 : in->transfer;
    stage->offset = in->offset + in->data.len;
    return STATUS_OK;
}

void handle_site_stage(struct controller *c, struct session_call *call, Weir__SiteStage *in)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    const Weir__SiteStart *next = settings->site != NULL ? settings->site->next : NULL;
    struct error error;
    if (in->start_id == 0 ? site_fence(settings) != SITE_FENCE(STANDBY)
                          : next == NULL || next->id != in->start_id) {
        session_reply_error(call, STATUS_STALE, NULL, "it does not expect this state");
    } else if (c->node->site.check != NULL) {
        session_reply_error(call, STATUS_BUSY, NULL, "it still checks another state");
    } else if (!stage_lists_members(c)) {
        session_reply_error(call, STATUS_INVALID, NULL,
                            "its setting controllers does not list the site's present controllers: "
                            "correct that, and restart it");
    } else if (stage_take_piece(c, in, &error) != STATUS_OK) {
        session_reply_error(call, error.status, NULL, "%s", error.text);
    } else if (in->is_last) {
        stage_begin_check(c, call, in->start_id != 0 ? next : NULL);
    } else {
        reply_empty(call);
    }
}

/* ---- starting over ---- */

/* The new metadata may lack a revocation: one that was made here while the primary was down. */
static enum status stage_store_revoked(struct controller *c, struct error *error)
{
    const struct rights *rights = rights_now(c);
    Weir__CmdRights kept = WEIR__CMD_RIGHTS__INIT;
    kept.n_rows = rights_count(rights, WEIR__RIGHTS_ROW__KIND__CERTIFICATE);
    AUTO(arena_release) struct arena arena = {0};
    kept.rows = arena_take(&arena, (kept.n_rows + 1) * sizeof(Weir__RightsRow *));
    if (kept.rows == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    for (size_t i = 0; i < kept.n_rows; i++) {
        kept.rows[i] =
            (Weir__RightsRow *)(uintptr_t)rights_at(rights, WEIR__RIGHTS_ROW__KIND__CERTIFICATE, i);
    }
    /* Without any, the file of an earlier start may still wait. */
    return kept.n_rows == 0 ? STATUS_OK : site_files_store_revoked(c->options.dir, &kept, error);
}

/* Each controller keeps its file until the new metadata has all of it. */
static void stage_restore_revoked(struct controller *c)
{
    enum { AGAIN_MS = 200 };
    Weir__CmdRights *kept = NULL, none = WEIR__CMD_RIGHTS__INIT;
    struct error error;
    if (controller_now(c) < c->node->site.revoked_look_ms) {
        return;
    }
    enum status status = site_files_read_revoked(c->options.dir, &kept, &error);
    bool waits = kept != NULL && stage_take_revocations(c, kept->rows, kept->n_rows) > 0;
    if (kept != NULL && !waits) {
        status = site_files_store_revoked(c->options.dir, &none, &error);
    }
    if (status != STATUS_OK) {
        trace(TRACE_ERROR, "site", "check weirctl certificate list: %s", error.text);
    }
    c->node->site.revoked_look_ms = waits ? controller_now(c) + AGAIN_MS : UINT64_MAX;
    weir__cmd_rights__free_unpacked(kept, NULL);
}

static void stage_start_over_if(struct controller *c, uint64_t decided_id)
{
    struct error error;
    if (decided_id == 0 || decided_id != c->node->site.staged_id || c->node->site.check != NULL) {
        return;
    }
    if (stage_store_revoked(c, &error) != STATUS_OK ||
        site_files_decide(c->options.dir, &error) != STATUS_OK) {
        c->options.failed(c->options.data, RAFT_NODE_EXIT_RETRY, &error);
        return;
    }
    trace(TRACE_WARNING, "site", "the site starts over, and so does this controller");
    process_start_again();
}

void site_stage_look(struct controller *c)
{
    const Weir__Site *site = watch_settings(c->watch)->site;
    /* A restored state has the other site's times, until its first entry. */
    if (site != NULL && site->next == NULL && !db_is_to_be_renewed(c->db)) {
        aside_obey(site->aside_expired_ms, site->aside_dismissed_ms);
    }
    if (site != NULL && site->next != NULL && site->next->step == START_STEP(DECIDED)) {
        stage_start_over_if(c, site->next->id);
    }
    stage_restore_revoked(c);
}

void site_stage_greet(struct controller *c, const struct session *session)
{
    const Weir__Standing *theirs = session_standing(session);
    stage_start_over_if(c, theirs != NULL ? theirs->start_id : 0);
}
