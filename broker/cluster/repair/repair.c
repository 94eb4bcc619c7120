#include "broker/cluster/repair/repair.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/shard_names.h"
#include "base/trace.h"
#include "broker/cluster/repair/internal.h"
#include "broker/stream/shard/due.h"
#include "proto/schema/repair.pb-c.h"

static uint64_t now(const struct repairs *set)
{
    return net_now_ms(set->options.loop);
}

static struct shard_log *log_of(const struct repair *r)
{
    const struct shard *shard = shards_find(r->set->options.shards, r->shard);
    return shard == NULL ? NULL : shard->log;
}

struct repair *repair_of(const struct repairs *set, uint64_t shard)
{
    LIST_FOR_EACH (node, &set->active) {
        struct repair *r = CONTAINER_OF(node, struct repair, node);
        if (r->shard == shard) {
            return r;
        }
    }
    return NULL;
}

/* What is known of it has changed: the core reports it, and may wait for it. */
static void tell_core(const struct repair *r)
{
    struct shard *shard = shards_find(r->set->options.shards, r->shard);
    if (shard != NULL) {
        shard_damaged(shard);
    }
}

/* Whoever reads goes on, or meets the next damage, or is told. */
static void end(struct repair *r, bool repaired)
{
    struct repairs *set = r->set;
    struct shard_log *log = log_of(r);
    if (!set->closing) {
        tell_core(r);
    }
    net_timer_stop(set->options.loop, &r->timer);
    list_remove(&r->node);
    set->busy -= r->state == REPAIR_PAUSE ? 0 : 1;
    buf_release(&r->data);
    free(r->unrepaired);
    free(r);
    if (log != NULL && !set->closing) {
        shard_log_repaired(log, repaired);
    }
}

static void find(struct repair *r);
static void ask(struct repair *r);

static bool is_hole(const struct shard_log *log, uint64_t offset)
{
    uint64_t at;
    return shard_log_next_hole(log, offset, &at) && at == offset;
}

static void rest(struct repair *r);

static void rested(struct net_timer *timer)
{
    struct repair *r = CONTAINER_OF(timer, struct repair, timer);
    if (r->set->busy >= REPAIRS_MAX) {
        rest(r);
        return;
    }
    r->set->busy++;
    r->state = REPAIR_FIND;
    find(r);
}

static void tell_failure(struct repair *r)
{
    if (!r->failed_told) {
        r->failed_told = true;
        trace(TRACE_ERROR, "repair",
              "shard %s: records at offset %llu are damaged on this disk and no other replica "
              "gives them now; they are not served, and asked for again",
              SHARD_NAME(r->shard), (unsigned long long)r->offset);
    }
}

static void rest(struct repair *r)
{
    struct repairs *set = r->set;
    if (log_of(r) == NULL || set->closing) {
        end(r, false);
        return;
    }
    bool waits = r->until_ms != 0 && now(set) < r->until_ms;
    uint64_t at_ms = now(set) + (waits ? REPAIR_AGAIN_MS : REPAIR_LATER_MS);
    if (net_timer_start(set->options.loop, &r->timer, at_ms, rested) != STATUS_OK) {
        end(r, false);
        return;
    }
    if (!waits && r->until_ms != 0) {
        r->until_ms = 0;
        tell_failure(r);
        shard_log_repaired(log_of(r), false);
    }
}

/* Not now. While reads wait it is tried again soon, from the first hole on. */
static void pause(struct repair *r)
{
    r->state = REPAIR_PAUSE;
    r->again = false;
    r->set->busy--;
    if (log_of(r) != NULL) {
        (void)shard_log_next_hole(log_of(r), 0, &r->offset);
    }
    rest(r);
}

/* To the next hole at or behind `from`. */
static void go_on(struct repair *r, uint64_t from)
{
    const struct shard_log *log = log_of(r);
    r->data.size = 0;
    if (log == NULL || r->set->closing) {
        end(r, false);
    } else if (shard_log_next_hole(log, from, &r->offset)) {
        find(r);
    } else if (!shard_log_next_hole(log, 0, &r->offset)) {
        end(r, true);
    } else if (r->again) {
        r->again = false;
        find(r);
    } else {
        pause(r);
    }
}

/* What was damaged can be read again, or is no part of the log any more. */
static void settled(struct repair *r, uint64_t from)
{
    struct shard_log *log = log_of(r);
    if (log != NULL && !r->set->closing) {
        r->again = true;
        tell_core(r);
        shard_log_repaired(log, true);
    }
    go_on(r, from);
}

/* This broker does not have it: the core may want to know. Then the next one is asked. */
static void pass_over(struct repair *r)
{
    struct shard *shard = shards_find(r->set->options.shards, r->shard);
    r->set->counters.refused++;
    r->data.size = 0;
    r->next++;
    if (shard != NULL && r->absence.promised != 0) {
        shard_absent(shard, &r->absence);
    }
    if (shard != NULL && !is_hole(shard->log, r->check.point.end)) {
        settled(r, r->check.point.end); /* the log ends there now, or begins behind it */
        return;
    }
    ask(r);
}

/* Nothing is wrong where it was looked for; but while the list says so, it is looked at again. */
static void finish(struct repair *r)
{
    const struct shard_log *log = log_of(r);
    if (log != NULL && is_hole(log, r->offset)) {
        pause(r);
        return;
    }
    settled(r, r->offset);
}

/* Its place among those that were met; MET_MAX: it is news. */
static uint32_t met(const struct repair *r, uint64_t offset)
{
    uint32_t i = 0;
    while (i < MET_MAX && (i >= r->met_count || r->met[i] != offset)) {
        i++;
    }
    return i;
}

/* ---- writing ---- */

static void write(struct repair *r, bool partial);

/* Whether all others have been asked, so that r->data has fillers. */
static bool is_filling(const struct repair *r)
{
    return r->next == r->source_count;
}

static void report_patch(const struct repair *r, const struct log_patch *patch)
{
    struct repairs *set = r->set;
    if (is_filling(r)) {
        trace(
            TRACE_WARNING, "repair",
            "shard %s: the offsets from %llu up to %llu were given up, and are now stored as a gap",
            SHARD_NAME(r->shard), (unsigned long long)patch->point.end,
            (unsigned long long)patch->end);
    } else {
        set->counters.repaired++;
        set->counters.bytes += r->data.size;
        trace(TRACE_WARNING, "repair",
              "shard %s: damage at offset %llu is repaired up to %llu from broker-%u",
              SHARD_NAME(r->shard), (unsigned long long)patch->point.end,
              (unsigned long long)patch->end, r->source[r->next].broker);
    }
}

static void patched(struct log_patch *patch)
{
    struct repair *r = patch->owner;
    struct repairs *set = r->set;
    if (patch->status == STATUS_OK) {
        report_patch(r, patch);
        shard_log_clear_hole(patch->log, patch->point.end, patch->end);
        unrepaired_forget(r, patch->point.end, patch->end);
        if (met(r, patch->point.end) < MET_MAX) {
            r->met[met(r, patch->point.end)] = UINT64_MAX;
        }
        settled(r, patch->end);
    } else if (set->closing || patch->status == STATUS_CANCELLED) {
        end(r, false);
    } else if (is_filling(r)) {
        go_on(r, r->check.hole_end);
    } else if (patch->status == STATUS_MORE) {
        ask(r);
    } else if (patch->status == STATUS_NOT_FOUND) {
        finish(r); /* the log is another one now */
    } else if (!patch->partial &&
               (patch->status == STATUS_CORRUPT || patch->status == STATUS_BUSY)) {
        write(r, true); /* as much of it as is ours */
    } else {
        if (patch->status != STATUS_CORRUPT) {
            r->absence.promised = 0; /* it says nothing about them */
        }
        pass_over(r);
    }
}

static void write(struct repair *r, bool partial)
{
    struct shard_log *log = log_of(r);
    if (log == NULL || r->set->closing) {
        end(r, false);
        return;
    }
    r->state = REPAIR_PATCH;
    r->patch = (struct log_patch){.log = log,
                                  .segment = r->check.segment,
                                  .at = r->check.at,
                                  .point = r->check.point,
                                  .has_point = r->check.has_point,
                                  .data = buf_bytes(&r->data),
                                  .partial = partial,
                                  .done = patched,
                                  .owner = r};
    enum status status = store_patch(shards_store(r->set->options.shards), &r->patch);
    if (status == STATUS_NOT_FOUND) {
        finish(r);
    } else if (status != STATUS_OK) {
        pause(r);
    }
}

/* ---- asking ---- */

/* What it says of the hole's first batch counts also when the data does not fit. */
static enum status take_reply(struct repair *r, const struct session_reply *reply)
{
    Weir__RepairData *data = weir__repair_data__unpack(NULL, reply->body.size, reply->body.data);
    if (data == NULL) {
        return STATUS_INVALID;
    }
    if (r->data.size == 0) {
        r->sources_without += data->gone != 0;
        r->absence = (struct shard_absence){
            .from = {.broker = r->source[r->next].broker, .disk_gen = data->disk_gen},
            .offset = r->check.point.end,
            .log_start = data->log_start,
            .promised = data->promised,
            .gone = data->gone,
            .gone_epoch = data->gone_epoch};
    }
    weir__repair_data__free_unpacked(data, NULL);
    return reply->attachment.size > 0
               ? buf_append(&r->data, reply->attachment.data, reply->attachment.size)
               : STATUS_NOT_FOUND;
}

static void answered(struct session_request *request, const struct session_reply *reply)
{
    struct repair *r = CONTAINER_OF(request, struct repair, request);
    enum status status = reply->status;
    if (r->set->closing) {
        end(r, false);
        return;
    }
    bool first = r->data.size == 0;
    if (status == STATUS_OK) {
        status = take_reply(r, reply);
    }
    if (status == STATUS_OK || !first) {
        write(r, status != STATUS_OK); /* what came is all that there is */
        return;
    }
    trace(TRACE_DEBUG, "repair", "shard %s: broker-%u does not have offset %llu: %s",
          SHARD_NAME(r->shard), r->source[r->next].broker, (unsigned long long)r->check.point.end,
          status_text(status));
    pass_over(r);
}

/* Behind the last batch that came, or where the damage begins. */
static uint64_t asked_offset(const struct repair *r)
{
    uint64_t offset = r->check.point.end;
    struct bytes data = buf_bytes(&r->data);
    struct batch_header h;
    while (data.size > 0 && batch_header_decode(data, &h) == STATUS_OK &&
           batch_bytes(&h) <= data.size) {
        offset = batch_end(&h);
        data = bytes_of(data.data + batch_bytes(&h), data.size - batch_bytes(&h));
    }
    return offset;
}

static void ask(struct repair *r)
{
    r->state = REPAIR_FETCH;
    for (; r->next < r->source_count; r->next++, r->data.size = 0) {
        if (r->data.size == 0) {
            r->want_bytes = REPAIR_BYTES;
            r->absence.promised = 0;
        }
        struct session *session =
            peers_link_for(r->set->options.peers, r->source[r->next], RPC_REPAIR_GET);
        if (session == NULL) {
            continue;
        }
        Weir__RepairGet get;
        weir__repair_get__init(&get);
        get.shard = r->shard;
        get.offset = asked_offset(r);
        get.max_bytes = r->want_bytes;
        enum status status =
            session_call(session, RPC_REPAIR_GET, (struct session_payload){.body = &get.base},
                         REPAIR_CALL_MS, &r->request, answered);
        if (status == STATUS_OK) {
            r->want_bytes = r->want_bytes < REPAIR_BYTES_MAX ? 2 * r->want_bytes : REPAIR_BYTES_MAX;
            return;
        }
    }
    unrepaired_note(r);
    if (unrepaired_make_fillers(r)) {
        write(r, true);
    } else {
        go_on(r, r->check.hole_end); /* nobody gives it now */
    }
}

/* All other replicas; the leader first, it has most. */
static void choose(struct repair *r)
{
    const struct route_shard *row = route_shard(r->set->options.route, r->shard);
    const struct shard *shard = shards_find(r->set->options.shards, r->shard);
    r->source_count = r->next = r->sources_without = 0;
    if (row == NULL || shard == NULL) {
        return;
    }
    struct route_voter voters[ROUTE_VOTERS_MAX];
    uint32_t count = route_voters(row, voters);
    for (int round = 0; round < 2; round++) {
        for (uint32_t i = 0; i < count; i++) {
            const struct replica_id id = {voters[i].broker, voters[i].disk_gen};
            bool leads = replica_id_equal(id, route_leader(row));
            if (leads == (round == 0) && !replica_id_equal(id, shard->self)) {
                r->source[r->source_count++] = id;
            }
        }
    }
}

/* ---- finding ---- */

static void check_on(struct repair *r)
{
    if (store_check(shards_store(r->set->options.shards), &r->check) != STATUS_OK) {
        pause(r);
    }
}

static void found(struct log_check *check)
{
    struct repair *r = check->owner;
    struct repairs *set = r->set;
    if (set->closing || check->status == STATUS_CANCELLED) {
        end(r, false);
    } else if (check->status == STATUS_CORRUPT && check->hole_end <= r->offset &&
               log_check_pass(check)) {
        check_on(r); /* that is another one */
    } else if (check->status == STATUS_CORRUPT) {
        if (met(r, check->point.end) == MET_MAX) {
            r->met[r->met_count++ % MET_MAX] = check->point.end;
            r->failed_told = false;
            set->counters.found++;
            trace(TRACE_ERROR, "repair",
                  "shard %s: the segment at %llu is damaged from byte %llu (offset %llu) on",
                  SHARD_NAME(r->shard), (unsigned long long)check->segment,
                  (unsigned long long)check->at, (unsigned long long)check->point.end);
        }
        shard_log_clear_hole(check->log, r->offset, check->point.end); /* good up to there */
        shard_note_hole(check->log, check->point.end, check->hole_end);
        tell_core(r);
        choose(r);
        r->data.size = 0;
        ask(r);
    } else if (check->status == STATUS_OK) {
        /* Good so far; from behind it on. */
        check->max_bytes = REPAIR_BYTES_MAX;
        check_on(r);
    } else if (check->status == STATUS_NO_MEMORY) {
        pause(r);
    } else {
        if (check->status == STATUS_MORE) { /* nothing is wrong from there to the segment's end */
            shard_log_clear_hole(check->log, r->offset, check->point.end);
        }
        finish(r); /* or it is gone */
    }
}

static void find(struct repair *r)
{
    struct shard_log *log = log_of(r);
    struct log_segment segment;
    if (log == NULL || r->set->closing) {
        end(r, false);
        return;
    }
    if (!shard_log_segment_near(log, r->offset, &segment)) {
        finish(r);
        return;
    }
    r->state = REPAIR_FIND;
    r->check = (struct log_check){.log = log,
                                  .segment = segment.base,
                                  .near = true,
                                  .offset = r->offset,
                                  .point = {.end = segment.base},
                                  .max_bytes = REPAIR_BYTES,
                                  .done = found,
                                  .owner = r};
    check_on(r);
}

static void damaged(void *context, struct shard_log *log, uint64_t offset)
{
    repairs_damaged(context, log, offset);
}

void repairs_damaged(struct repairs *set, struct shard_log *log, uint64_t offset)
{
    struct repair *r = repair_of(set, shard_log_id(log));
    if (set->closing) {
        return;
    }
    if (!is_hole(log, offset)) {
        shard_note_hole(log, offset, offset + 1); /* how far it goes is seen later */
        if (r != NULL) {
            r->again = true;
        }
    }
    if (r != NULL) {
        if (r->until_ms == 0) {
            r->until_ms = now(set) + unrepaired_wait_ms(r, offset);
            if (r->state == REPAIR_PAUSE) {
                r->offset = offset;
                status_ignore(net_timer_start(set->options.loop, &r->timer, now(set) + 1, rested),
                              "it has its place in the heap");
            }
        }
        return;
    }
    r = calloc(1, sizeof(*r));
    if (r == NULL) {
        shard_log_repaired(log, false);
        return;
    }
    r->set = set;
    r->shard = shard_log_id(log);
    r->offset = offset;
    r->until_ms = now(set) + REPAIR_WAIT_MS;
    r->state = REPAIR_PAUSE;
    list_push(&set->active, &r->node);
    if (net_timer_start(set->options.loop, &r->timer, now(set), rested) != STATUS_OK) {
        end(r, false);
    }
}

void repairs_resume(struct repairs *set)
{
    struct shards *shards = set->options.shards;
    for (struct shard *shard = shards_next(shards, NULL); shard != NULL;
         shard = shards_next(shards, shard)) {
        uint64_t hole;
        if (shard_log_next_hole(shard->log, 0, &hole)) {
            repairs_damaged(set, shard->log, hole);
        }
    }
}

/* ---- the set ---- */

struct repairs *repairs_new(const struct repairs_options *options)
{
    struct repairs *set = calloc(1, sizeof(*set));
    if (set == NULL) {
        return NULL;
    }
    set->options = *options;
    list_init(&set->active);
    repair_serve_init(&set->serve, options->shards, set, &set->counters.served);
    store_set_repairer(shards_store(options->shards),
                       &(struct store_repairer){.context = set, .damaged = damaged});
    return set;
}

void repairs_close(struct repairs *set)
{
    set->closing = true;
    LIST_FOR_EACH_SAFE (node, &set->active) {
        struct repair *r = CONTAINER_OF(node, struct repair, node);
        if (r->state == REPAIR_PAUSE) {
            end(r, false);
        }
    }
}

void repairs_free(struct repairs *set)
{
    free(set);
}

bool repairs_hole(const struct repairs *set, uint64_t shard_id, uint64_t offset)
{
    const struct shard *shard = shards_find(set->options.shards, shard_id);
    return shard != NULL && is_hole(shard->log, offset);
}

void repairs_counters(const struct repairs *set, struct repair_counters *out)
{
    *out = set->counters;
}

bool repairs_called(struct repairs *set, struct session_call *call)
{
    return repair_serve_called(&set->serve, call);
}
