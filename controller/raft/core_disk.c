/* Whether our disk holds up what the other controllers commit without it. A leader applies only what
 * it has stored, but its heartbeats would keep it in office.
 *
 * Each write is compared with the time in which its entries were committed. If all disks are equally
 * slow, or a majority needs ours, the two are the same, and another leader would be no faster. */
#include "base/minmax.h"
#include "controller/raft/core.h"

enum {
    SLOW_FLOOR_MS = 100,
    SLOW_FACTOR = 4,
    SLOW_SUM_MS = 5000,       /* of slow writes, from which the disk is slow */
    SLOW_WRITE_MAX_MS = 2000, /* that one of them counts: a hiccup is not enough */
    SLOW_DECAY = 8,           /* a quick write takes one part in so many off that sum */
    SLOW_HOLD_MS = 5 * 60 * 1000,
};

static uint64_t known_commit(const struct raft_core *core)
{
    uint64_t commit = raft_commit_index(&core->raft);
    return core->raft.state == RAFT_LEADER ? commit : max_u64(commit, core->heard_commit);
}

static struct raft_write *oldest_entries(const struct raft_core *core)
{
    LIST_FOR_EACH (node, &core->writes) {
        struct raft_write *write = CONTAINER_OF(node, struct raft_write, node);
        if (write->kind == RAFT_WRITE_ENTRIES && write->last >= write->first) {
            return write;
        }
    }
    return NULL;
}

void raft_core_disk_note_commit(struct raft_core *core)
{
    uint64_t commit = known_commit(core);
    LIST_FOR_EACH (node, &core->writes) {
        struct raft_write *write = CONTAINER_OF(node, struct raft_write, node);
        if (write->kind != RAFT_WRITE_ENTRIES || write->is_committed) {
            continue;
        }
        if (write->last > commit) {
            return;
        }
        write->is_committed = true;
        /* Entries that arrive committed say nothing about the others' pace. */
        if (core->now > write->begun_ms) {
            core->disk.others_ms = core->now - write->begun_ms;
        }
    }
}

/* For how long this write has held up its committed entries; 0: not for long. */
static uint64_t excess_ms(const struct raft_core *core, const struct raft_write *write)
{
    uint64_t took_ms = core->now - max_u64(write->begun_ms, core->disk.written_ms);
    bool is_slow = write->is_committed && took_ms >= SLOW_FLOOR_MS &&
                   took_ms >= SLOW_FACTOR * core->disk.others_ms;
    return is_slow ? took_ms : 0;
}

void raft_core_disk_note_sync(struct raft_core *core, uint64_t write_id)
{
    struct raft_disk *disk = &core->disk;
    const struct raft_write *write = oldest_entries(core);
    if (write != NULL && write->id <= write_id) {
        uint64_t took_ms = excess_ms(core, write);
        if (took_ms == 0) {
            disk->slow_sum_ms -= disk->slow_sum_ms / SLOW_DECAY;
        } else if (disk->others_ms != 0 || core->raft.state == RAFT_LEADER) {
            disk->slow_sum_ms = min_u64(disk->slow_sum_ms + min_u64(took_ms, SLOW_WRITE_MAX_MS),
                                        2 * (uint64_t)SLOW_SUM_MS);
            disk->slow_write_ms = took_ms;
            disk->slow_until_ms = core->now + SLOW_HOLD_MS;
        }
    }
    disk->written_ms = core->now;
}

uint64_t raft_core_slow_write_ms(const struct raft_core *core, uint64_t now)
{
    bool is_slow = core->disk.slow_sum_ms >= SLOW_SUM_MS && now < core->disk.slow_until_ms;
    return is_slow ? core->disk.slow_write_ms : 0;
}

uint64_t raft_core_write_wait_ms(const struct raft_core *core, uint64_t now)
{
    if (list_empty(&core->writes)) {
        return 0;
    }
    uint64_t begun_ms = CONTAINER_OF(core->writes.next, struct raft_write, node)->begun_ms;
    return now > begun_ms ? now - begun_ms : 0;
}

/* The voter that has stored most; 0: none has more than we have. */
static raft_id voter_ahead(struct raft_core *core)
{
    struct raft *raft = &core->raft;
    raft_id id = 0;
    raft_index best = raft->last_stored, match = 0;
    unsigned first = raft_random(&raft->random, 0, RAFT_NODE_SERVERS_MAX); /* one may be dead */
    for (unsigned i = 0; i < raft->configuration.n; i++) {
        const struct raft_server *server =
            &raft->configuration.servers[(first + i) % raft->configuration.n];
        if (server->role == RAFT_VOTER && server->id != core->options.id &&
            raft_match_index(raft, server->id, &match) == 0 && match > best) {
            best = match;
            id = server->id;
        }
    }
    return id;
}

void raft_core_disk_tick(struct raft_core *core)
{
    const struct raft_write *write = oldest_entries(core);
    if (write == NULL || core->raft.state != RAFT_LEADER || raft_transferee(&core->raft) != 0) {
        return;
    }
    uint64_t waited_ms = excess_ms(core, write);
    if (waited_ms >= RAFT_NODE_STALL_MS ||
        (waited_ms != 0 && raft_core_slow_write_ms(core, core->now) != 0)) {
        struct raft_event event = {.type = RAFT_TRANSFER};
        event.transfer.server_id = voter_ahead(core);
        int rv = 0;
        if (event.transfer.server_id != 0) {
            (void)raft_core_step(core, &event, &rv);
        }
    }
}
