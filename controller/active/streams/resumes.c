/* Shards that resume at the end of their archive (A21, A24): their points are removed once a leader
 * has committed an epoch, or for a closed shard its SEAL. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/streams/internal.h"

enum { EVERY_MS = 100, AT_ONCE_MAX = 1000 };

struct resumes {
    uint64_t seen; /* the last shard that was looked at */
};

struct proposal {
    Weir__CmdArchive__Resumed item[AT_ONCE_MAX], *pointer[AT_ONCE_MAX];
    size_t count;
};

static void add(struct proposal *p, const struct db_shard *shard, uint64_t seal_end)
{
    Weir__CmdArchive__Resumed *item = &p->item[p->count];
    weir__cmd_archive__resumed__init(item);
    item->shard = shard->id;
    item->generation = shard->generation;
    item->seal_end = seal_end;
    p->pointer[p->count++] = item;
}

static void propose(struct controller *c, struct proposal *p)
{
    Weir__CmdArchive archive = WEIR__CMD_ARCHIVE__INIT;
    archive.resumed = p->pointer;
    archive.n_resumed = p->count;
    if (p->count > 0) {
        command_of_ours(c, &COMMAND(ARCHIVE, archive, &archive), (uint32_t)p->count);
    }
}

bool resumes_needs_seal(const struct controller *c, const struct db_shard *shard)
{
    struct db_resume resume;
    return (shard->lineage.state == DB_SHARD_SEALING || shard->lineage.state == DB_SHARD_CLOSED) &&
           db_resume_get(c->db, shard->id, &resume) && resume.is_closed;
}

/* Only from the current epoch: an earlier leader's log may not have the point. What is left out
 * here is asked for again. */
void resumes_sealed(struct controller *c, const Weir__ShardsSealed *in)
{
    AUTO(free_pointer)
    struct proposal *p = db_archive_totals(c->db)->resumes > 0 ? calloc(1, sizeof(*p)) : NULL;
    if (p == NULL) {
        return;
    }
    for (size_t i = 0; i < in->n_shards && p->count < AT_ONCE_MAX; i++) {
        const struct db_shard *shard = watch_shard(c->watch, in->shards[i]->shard);
        if (shard != NULL && shard->epoch == in->shards[i]->epoch && resumes_needs_seal(c, shard)) {
            add(p, shard, in->shards[i]->end);
            p->item[p->count - 1].ordinal_end = seal_ordinal_end(c, shard, in->shards[i]);
        }
    }
    propose(c, p);
}

/* Continues after the last one: shards without a leader hold up no others. */
static void propose_opened(struct controller *c, struct proposal *p)
{
    struct resumes *own = duty_state(c, DUTY_RESUMES);
    struct db_resume resume;
    db_reads_begin(c->db);
    for (size_t i = 0; i < AT_ONCE_MAX; i++) {
        if (!db_resume_next(c->db, own->seen, &resume)) {
            own->seen = 0;
            break;
        }
        own->seen = resume.shard;
        const struct db_shard *shard = watch_shard(c->watch, resume.shard);
        if (shard != NULL && shard->phase == DB_SHARD_ACTIVE && !resume.is_closed &&
            elections_is_open(c, shard->id)) {
            add(p, shard, 0);
        }
    }
    db_reads_end(c->db);
    propose(c, p);
}

static uint64_t next_look(struct controller *c)
{
    return db_archive_totals(c->db)->resumes > 0 ? controller_now(c) + EVERY_MS : 0;
}

static uint64_t tick(struct controller *c)
{
    AUTO(free_pointer) struct proposal *p = calloc(1, sizeof(*p));
    if (p != NULL) {
        propose_opened(c, p);
    }
    return next_look(c);
}

static void on_applied(struct controller *c, const struct db_changes *changes)
{
    if (changes->shards.count > 0 && next_look(c) != 0) {
        duty_by(c, DUTY_RESUMES, next_look(c));
    }
}

const struct duty resumes_duty = {
    .state_bytes = sizeof(struct resumes),
    .begin = next_look,
    .tick = tick,
    .applied = on_applied,
};
