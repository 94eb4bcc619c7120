/* RESOLVE: where an iterator begins. */
#include <stdlib.h>

#include "base/minmax.h"
#include "broker/stream/api/base_read.h"
#include "broker/stream/api/expiry.h"
#include "broker/stream/shard/archive.h"
#include "broker/stream/shard/floor.h"
#include "lib/archive/local.h"

/* The search for the first batch that was appended at a time or later. */
struct search {
    struct api *api;
    struct session_call *call;
    uint64_t shard, time_ms;
    uint64_t searched_end; /* a worker has said that nothing below is that recent */
    uint64_t searched_cut; /* the same of the base with this cut */
    bool needs_tip;        /* only a leader may say that nothing is that recent */
};

struct log_search {
    struct log_seek seek;
    struct search search;
};

struct archive_search {
    struct worker_read read;
    struct search search;
};

struct base_search {
    struct base_seek seek;
    struct search search;
};

static void reply(struct session_call *call, uint64_t offset)
{
    Weir__Position position = WEIR__POSITION__INIT;
    position.offset = offset;
    session_reply(call, (struct session_payload){.body = &position.base});
}

static void refuse_tip(struct api *api, struct session_call *call, const struct shard *shard)
{
    api_refuse(api, call, shard->id, STATUS_UNAVAILABLE,
               "too few other replicas confirm that this broker leads: it does not know the newest "
               "record");
}

static void tip_confirmed(struct api *api, struct session_call *call, struct shard *shard,
                          uint64_t offset, bool leads)
{
    (void)offset;
    if (leads) {
        Weir__Position position = WEIR__POSITION__INIT;
        position.offset = shard->commit;
        position.promised_ms = shard_promise(shard);
        session_reply(call, (struct session_payload){.body = &position.base});
    } else {
        refuse_tip(api, call, shard);
    }
}

static void confirm_tip(struct api *api, struct session_call *call, const struct shard *shard,
                        uint64_t value, api_confirmed *on_confirmed)
{
    if (!shard->open || shards_are_out(api->options.shards)) {
        api_refuse(api, call, shard->id, STATUS_NOT_LEADER,
                   "only the shard's leader knows the newest record");
    } else {
        api_confirm(api, call, shard, value, on_confirmed);
    }
}

static void reply_kept(struct session_call *call, const struct shard *shard, uint64_t offset)
{
    uint64_t floor = shard_deleted(shard).offset;
    if (offset < shard_base(shard).cut) {
        reply(call, max_u64(offset, shard_first(shard)));
        return;
    }
    if (offset < shard->log_start && shard_retention(shard).local_s != 0) {
        reply(call, max_u64(offset, floor)); /* a read there finds out whether the archive has it */
        return;
    }
    Weir__Position position = WEIR__POSITION__INIT;
    position.offset = max_u64(offset, max_u64(shard->log_start, floor));
    position.gapless =
        offset < shard->log_start && offset >= max_u64(shard_log_dropped_end(shard->log), floor);
    session_reply(call, (struct session_payload){.body = &position.base});
}

static void beyond_confirmed(struct api *api, struct session_call *call, struct shard *shard,
                             uint64_t offset, bool leads)
{
    if (offset <= shard->commit) {
        reply_kept(call, shard, offset);
    } else if (leads) {
        api_refuse(api, call, shard->id, STATUS_INVALID, "the offset is after the latest record");
    } else {
        refuse_tip(api, call, shard);
    }
}

/* "Beyond the newest record" is for those to say who know what is newest. */
static void reply_offset(struct api *api, struct session_call *call, struct shard *shard,
                         uint64_t offset)
{
    api_note_passed(shard, offset);
    if (shard->open && offset > shard->commit) {
        api_confirm(api, call, shard, offset, beyond_confirmed);
    } else {
        reply_kept(call, shard, offset);
    }
}

/* ---- by time ---- */

static void search_log(const struct search *search, struct shard *shard);

/* `found`: what a worker has said, or NULL. */
static void reply_found(struct session_call *call, const struct shard *shard, uint64_t offset,
                        const Weir__ArchiveReadReply *found)
{
    Weir__Position position = WEIR__POSITION__INIT;
    uint64_t floor = shard_deleted(shard).offset;
    if (offset < floor) {
        position.offset = position.records_end = floor;
        session_reply(call, (struct session_payload){.body = &position.base});
        return;
    }
    position.offset = offset;
    position.records_end = shard_log_dropped_end(shard->log);
    position.is_records_end_exact = shard_log_dropped_end_is_exact(shard->log);
    uint64_t bound = offset - (found == NULL ? 0 : min_u64(found->control_before, offset));
    bool follows_record = found != NULL && found->follows_record;
    if (bound < position.records_end || follows_record) {
        position.records_end = bound;
        position.is_records_end_exact = follows_record;
    } else if (offset >= shard->log_start) {
        const struct log_records below = shard_log_records(shard->log, offset, shard->seal_end);
        position.records_end = below.count > 0 ? below.end : position.records_end;
        position.is_records_end_exact |= below.count > 0;
    }
    session_reply(call, (struct session_payload){.body = &position.base});
}

static enum status on_archive_searched(struct worker_read *read,
                                       const Weir__ArchiveReadReply *found, struct bytes batches,
                                       struct error *error)
{
    (void)batches;
    (void)error;
    const struct search *search = &CONTAINER_OF(read, struct archive_search, read)->search;
    struct shard *shard = api_shard(search->api, search->call, search->shard);
    if (shard != NULL && found->offset < search->searched_end) {
        reply_found(search->call, shard, found->offset, found);
    } else if (shard != NULL) {
        search_log(search, shard);
    }
    return STATUS_OK;
}

static void search_archive(const struct search *search, const struct shard *shard)
{
    struct archive_search *p = malloc(sizeof(*p));
    if (p == NULL) {
        api_refuse(search->api, search->call, shard->id, STATUS_BUSY,
                   status_text(STATUS_NO_MEMORY));
        return;
    }
    *p = (struct archive_search){.read = {.call = search->call, .on_reply = on_archive_searched},
                                 .search = *search};
    p->search.searched_end = shard->log_start;
    Weir__ArchiveRead message = WEIR__ARCHIVE_READ__INIT;
    message.shard = shard->id;
    message.is_seek = true;
    message.time_ms = search->time_ms;
    message.log_start = shard->log_start;
    workers_ask(&search->api->workers, &p->read, &message);
}

static void on_base_searched(struct base_seek *seek, const struct error *error, const char *hint)
{
    struct base_search *p = CONTAINER_OF(seek, struct base_search, seek);
    struct search *search = &p->search;
    struct shard *shard =
        error == NULL ? api_shard(search->api, search->call, search->shard) : NULL;
    search->searched_cut = seek->offset;
    if (error != NULL) {
        session_reply_error(search->call, error->status, hint, "%s", error->text);
    } else if (shard != NULL && seek->is_found) {
        reply_found(search->call, shard, seek->offset, NULL);
    } else if (shard != NULL) {
        search_log(search, shard);
    }
    free(p);
}

static void search_base(const struct search *search)
{
    struct base_search *p = malloc(sizeof(*p));
    if (p == NULL) {
        api_refuse(search->api, search->call, search->shard, STATUS_BUSY,
                   status_text(STATUS_NO_MEMORY));
        return;
    }
    *p = (struct base_search){.seek = {.goal.append_ms = search->time_ms, .done = on_base_searched},
                              .search = *search};
    base_seek_start(search->api, search->shard, &p->seek);
}

/* Searches again: the tip may have moved past records that were committed meanwhile. */
static void on_search_confirmed(struct api *api, struct session_call *call, struct shard *shard,
                                uint64_t time_ms, bool leads)
{
    const struct search search = {.api = api, .call = call, .shard = shard->id, .time_ms = time_ms};
    if (leads) {
        search_log(&search, shard);
    } else {
        refuse_tip(api, call, shard);
    }
}

/* In the log below `end` it is at `offset`. Times never fall along a log: unless the log has an
 * older batch, the archive may have an earlier one that is recent enough (A13). */
static void finish_search(const struct search *search, const struct shard *shard, uint64_t offset,
                          uint64_t end)
{
    const uint64_t cut = shard_base(shard).cut;
    if (cut > search->searched_cut && offset <= shard_above_base(shard)) {
        search_base(search);
    } else if (max_u64(max_u64(search->searched_end, cut), shard_deleted(shard).offset) <
                   shard->log_start &&
               shard_retention(shard).local_s != 0 &&
               archive_must_seek(shard->log_start, offset > shard->log_start)) {
        search_archive(search, shard);
    } else if (offset >= end && search->needs_tip) {
        /* Nothing that recent here; a leader may know better. */
        confirm_tip(search->api, search->call, shard, search->time_ms, on_search_confirmed);
    } else {
        reply_found(search->call, shard, offset, NULL);
    }
}

static void on_log_searched(struct log_seek *seek)
{
    struct log_search *p = CONTAINER_OF(seek, struct log_search, seek);
    const struct search *search = &p->search;
    struct api *api = search->api;
    struct shard *shard = api->closing ? NULL : shards_find(api->options.shards, search->shard);
    if (seek->status == STATUS_CORRUPT && shard != NULL &&
        shard_log_next_hole(shard->log, seek->offset, &seek->offset) &&
        shard_skipped_end(shard, seek->offset) != 0) {
        seek->status = STATUS_OK; /* the time may lie in the gap, so the reader begins there */
    }
    if (seek->status != STATUS_OK || shard == NULL) {
        enum status status = seek->status != STATUS_OK ? seek->status : STATUS_NOT_FOUND;
        api_refuse(api, search->call, search->shard, status, status_text(status));
    } else if (!api_reject_unknown_base(api, search->call, shard, 0)) {
        finish_search(search, shard, seek->offset, seek->end);
    }
    free(p);
}

static void search_log(const struct search *search, struct shard *shard)
{
    struct api *api = search->api;
    if (shard->commit == shard->log_start ||
        (!search->needs_tip && !shard_log_may_begin_before(shard->log, search->time_ms))) {
        finish_search(search, shard, shard->log_start, shard->commit);
        return;
    }
    struct log_search *p = malloc(sizeof(*p));
    if (p == NULL) {
        session_reply_error(search->call, STATUS_NO_MEMORY, NULL, "broker-%u is out of memory",
                            api->options.broker);
        return;
    }
    *p = (struct log_search){.seek = {.log = shard->log,
                                      .time_ms = search->time_ms,
                                      .end = shard->commit,
                                      .done = on_log_searched},
                             .search = *search};
    enum status status = store_seek(shards_store(api->options.shards), &p->seek);
    if (status != STATUS_OK) {
        api_refuse(api, search->call, shard->id, status, status_text(status));
        free(p);
    }
}

/* ---- the control batches in the archive ---- */

static enum status on_gaps_listed(struct worker_read *read, const Weir__ArchiveReadReply *found,
                                  struct bytes batches, struct error *error)
{
    (void)batches;
    (void)error;
    Weir__Position position = WEIR__POSITION__INIT;
    position.gaps = found->gaps;
    position.n_gaps = found->n_gaps;
    position.gaps_end = found->gaps_end;
    session_reply(read->call, (struct session_payload){.body = &position.base});
    return STATUS_OK;
}

static void list_archived_gaps(struct api *api, struct session_call *call,
                               const struct shard *shard, uint64_t offset)
{
    struct worker_read *read = malloc(sizeof(*read));
    if (read == NULL) {
        api_refuse(api, call, shard->id, STATUS_BUSY, status_text(STATUS_NO_MEMORY));
        return;
    }
    *read = (struct worker_read){.call = call, .on_reply = on_gaps_listed};
    Weir__ArchiveRead message = WEIR__ARCHIVE_READ__INIT;
    message.shard = shard->id;
    message.offset = offset;
    message.is_seek = message.lists_gaps = true;
    message.log_start = shard->log_start;
    workers_ask(&api->workers, read, &message);
}

/* ---- the call ---- */

static uint64_t lowest_offset(const Weir__Resolve *request)
{
    bool is_offset = request->type == WEIR__POSITION_TYPE__POSITION_AT_OFFSET ||
                     request->type == WEIR__POSITION_TYPE__POSITION_AFTER_OFFSET;
    return request->type == WEIR__POSITION_TYPE__POSITION_LATEST ? UINT64_MAX
           : is_offset                                           ? request->offset
                                                                 : 0;
}

static void resolve(struct api *api, struct session_call *call, struct shard *shard,
                    const Weir__Resolve *request)
{
    if (api_reject_unknown_base(api, call, shard, lowest_offset(request))) {
        return;
    }
    if (lowest_offset(request) < shard->log_start && shard_retention(shard).is_unknown) {
        api_refuse_unknown(api, call, shard);
        return;
    }
    if (request->type != WEIR__POSITION_TYPE__POSITION_LATEST &&
        api_reject_deleted(api, call, shard, UINT64_MAX)) {
        return;
    }
    struct search search = {
        .api = api, .call = call, .shard = shard->id, .time_ms = shard_horizon_ms(shard)};
    switch (request->type) {
    case WEIR__POSITION_TYPE__POSITION_TRIM_HORIZON:
        search_log(&search, shard);
        return;
    case WEIR__POSITION_TYPE__POSITION_LATEST:
        confirm_tip(api, call, shard, 0, tip_confirmed);
        return;
    case WEIR__POSITION_TYPE__POSITION_AT_OFFSET:
        if (request->lists_gaps && shard_retention(shard).local_s != 0) {
            list_archived_gaps(api, call, shard, request->offset);
        } else {
            reply_offset(api, call, shard, request->offset);
        }
        return;
    case WEIR__POSITION_TYPE__POSITION_AFTER_OFFSET:
        reply_offset(api, call, shard,
                     request->offset == UINT64_MAX ? UINT64_MAX : request->offset + 1);
        return;
    case WEIR__POSITION_TYPE__POSITION_AT_TIMESTAMP:
        search.time_ms = max_u64(request->timestamp_ms, search.time_ms);
        search.needs_tip = true;
        search_log(&search, shard);
        return;
    case _WEIR__POSITION_TYPE_IS_INT_SIZE:
    default:
        session_reply_error(call, STATUS_INVALID, NULL, "RESOLVE: unknown type of position");
        return;
    }
}

static bool may_iterate(struct api *api, uint64_t shard)
{
    const struct api_limits rates = api_limits_of(api, shard);
    return limits_may_iterate(api->limits, &rates, shard, net_now_ms(api->options.loop));
}

void api_resolve(struct api *api, struct session_call *call)
{
    Weir__Resolve *request = weir__resolve__unpack(NULL, call->body.size, call->body.data);
    if (request == NULL) {
        session_reply_error(call, STATUS_INVALID, NULL, "RESOLVE: the message cannot be decoded");
        return;
    }
    struct shard *shard = api_shard(api, call, request->shard);
    if (shard != NULL && shard->role == REPLICA_HALTED) {
        api_refuse(api, call, shard->id, STATUS_CORRUPT, "this replica is halted");
    } else if (shard != NULL && request->limited && !may_iterate(api, shard->id)) {
        api_refuse(api, call, shard->id, STATUS_THROTTLED, "the shard's limit is reached");
    } else if (shard != NULL) {
        resolve(api, call, shard, request);
    }
    weir__resolve__free_unpacked(request, NULL);
}
