/* What brokers say to one another: sent as broker/stream/shard does it, delivered whenever the
 * search likes. */
#include <string.h>

#include "base/check.h"
#include "tests/model/model.h"

static bool same_message(const struct message *a, const struct message *b)
{
    /* Made by memset() and copied whole, so that what lies between members is equal, too. */
    /* NOLINTNEXTLINE(bugprone-suspicious-memory-comparison,cert-exp42-c,cert-flp37-c) */
    return memcmp(a, b, sizeof *a) == 0;
}

void message_add(struct world *w, const struct message *m)
{
    if (message_is_dead(w, m)) {
        return;
    }
    for (uint32_t i = 0; i < w->message_count; i++) {
        if (same_message(&w->message[i], m)) {
            return;
        }
    }
    CHECK(w->message_count < MODEL_MESSAGES);
    w->message[w->message_count++] = *m;
}

/* The receiver has it all, and has said so: another copy changes nothing while that process lives,
 * and the next one has other connections. */
static bool append_says_nothing(const struct replica *core, const struct message *m)
{
    return core->epoch == m->epoch && core->leader_boot == m->boot && !core->uncertain &&
           core->verified >= m->prev.end + m->count && core->acked >= m->prev.end + m->count &&
           core->leader_commit >= m->commit && core->log_start >= m->log_start;
}

/* Whoever promised more for good refuses it; the refusal at most ends a leadership early. */
bool message_is_dead(const struct world *w, const struct message *m)
{
    const struct site *to = &w->site[m->to];
    if (!to->exists || to->disk_gen != m->to_gen) {
        return true;
    }
    if (m->kind == MESSAGE_ABSENT) {
        return holes_is_dead(w, m);
    }
    if (to->disk.promised > m->epoch) {
        return true;
    }
    const struct replica *core = &to->core;
    if (m->kind == MESSAGE_APPEND) {
        return append_says_nothing(core, m);
    }
    if (core->role != REPLICA_LEADING || core->epoch != m->epoch) {
        return core->granted >= m->epoch; /* it led that epoch, and will not again */
    }
    for (uint32_t i = 0; i < core->member_count; i++) {
        const struct member *v = &core->member[i];
        if (v->id.broker == broker_of(m->from) && v->id.disk_gen == m->from_gen) {
            return m->boot < v->boot || (m->ok && v->state == MEMBER_STREAM && !m->uncertain &&
                                         m->boot == v->boot && m->end <= v->match);
        }
    }
    return true;
}

static void add_first_batches(struct world *w, const struct message *m, uint8_t count)
{
    if (count < m->count) {
        struct message part = *m;
        memset(part.entry + count, 0, sizeof part.entry - count * sizeof part.entry[0]);
        part.count = count;
        message_add(w, &part);
    }
}

/* The shell sends as many batches as it likes: here all of them, and also only the first.
 *
 * A leader sends none when it has to guess where a follower's log differs, which takes more epochs
 * than the bounds allow. --bare stands for those probes: a follower then matches an append, and
 * keeps another leader's batches behind it (R11). */
static void add_append(struct world *w, const struct message *m)
{
    message_add(w, m);
    add_first_batches(w, m, 1);
    if (bounds.bare) {
        add_first_batches(w, m, 0);
    }
}

void send_append(struct world *w, uint32_t s, struct replica_id to)
{
    struct site *site = &w->site[s];
    for (;;) {
        struct replica_append a;
        uint64_t end;
        if (replica_next_append(&site->core, to, 0, &a, &end) != STATUS_OK) {
            return;
        }
        uint64_t upto = a.prev.end;
        while (upto < end && site->live.entry[upto].damage == DAMAGE_NONE) {
            upto++;
        }
        if (upto == a.prev.end && upto < end) {
            return; /* damaged: when that is repaired, DAMAGE wakes whoever waits for it */
        }
        struct message m;
        memset(&m, 0, sizeof m);
        m.kind = MESSAGE_APPEND;
        m.from = (uint8_t)s;
        m.to = (uint8_t)(site_of(to));
        m.from_gen = site->disk_gen;
        m.to_gen = to.disk_gen;
        m.epoch = a.epoch;
        m.cfg_ver = a.cfg_ver;
        m.boot = (uint32_t)a.leader_boot;
        m.to_boot = (uint32_t)a.to_boot;
        m.commit = (uint32_t)a.commit;
        m.log_start = (uint32_t)a.log_start;
        m.leader_end = (uint32_t)a.leader_end;
        m.install = a.install;
        m.prev = a.prev;
        for (uint64_t x = a.prev.end; x < upto; x++) {
            m.entry[m.count++] = site->live.entry[x];
        }
        m.table = a.install && !MUTANT(INSTALL_WITHOUT_PRODUCERS) ? site->start_table : 0;
        replica_sent(&site->core, to, upto, upto - a.prev.end, 0);
        add_append(w, &m);
    }
}

void send_answer(struct world *w, uint32_t s, const struct replica_effect *e)
{
    const struct replica_answer *a = &e->answer;
    struct message m;
    memset(&m, 0, sizeof m);
    m.kind = MESSAGE_ANSWER;
    m.from = (uint8_t)s;
    m.to = (uint8_t)(site_of(e->to));
    m.from_gen = w->site[s].disk_gen;
    m.to_gen = e->to.disk_gen;
    m.ok = a->ok;
    m.uncertain = a->uncertain;
    m.epoch = a->epoch;
    m.boot = (uint32_t)a->boot;
    m.end = (uint32_t)a->end;
    m.probed = (uint32_t)a->probed;
    CHECK(a->ok || a->history_count <= MODEL_EPOCHS);
    if (a->ok) {
        check_answer(&w->site[s], a->end);
    }
    for (uint32_t i = 0; !a->ok && i < a->history_count; i++) {
        m.pair[m.count].epoch = a->history[i].epoch;
        m.pair[m.count++].start = a->history[i].start;
    }
    message_add(w, &m);
}

bool site_deliver(struct world *w, const struct message *m)
{
    struct replica_input in = {0};
    struct replica_batch batch[MODEL_LOG];
    in.from = (struct replica_id){.broker = broker_of(m->from), .disk_gen = m->from_gen};
    if (m->kind == MESSAGE_APPEND) {
        in.type = REPLICA_RECEIVE_APPEND;
        in.append = (struct replica_append){.epoch = m->epoch,
                                            .cfg_ver = m->cfg_ver,
                                            .leader = in.from,
                                            .leader_boot = m->boot,
                                            .prev = m->prev,
                                            .commit = m->commit,
                                            .log_start = m->log_start,
                                            .leader_end = m->leader_end,
                                            .to_boot = m->to_boot,
                                            .install = m->install,
                                            .batches = batch,
                                            .batch_count = m->count};
        for (uint32_t i = 0; i < m->count; i++) {
            batch[i] = (struct replica_batch){.base = m->prev.end + i,
                                              .count = 1,
                                              .epoch = m->entry[i].epoch,
                                              .crc = m->entry[i].crc,
                                              .prev_crc = i == 0 ? m->prev.crc : batch[i - 1].crc,
                                              .bytes = 1,
                                              .flags = m->entry[i].flags};
        }
        w->site[m->to].brought_table = m->table;
    } else if (m->kind == MESSAGE_ABSENT) {
        holes_on_absence(m, &in);
    } else {
        in.type = REPLICA_RECEIVE_ANSWER;
        in.answer.ok = m->ok;
        in.answer.uncertain = m->uncertain;
        in.answer.epoch = m->epoch;
        in.answer.boot = m->boot;
        in.answer.end = m->end;
        in.answer.heard = UINT64_MAX; /* it only matters to a timer, and time stands still */
        in.answer.probed = m->probed;
        in.answer.history_count = m->count;
        memcpy(in.answer.history, m->pair, m->count * sizeof *m->pair);
    }
    return site_step(w, m->to, &in);
}
