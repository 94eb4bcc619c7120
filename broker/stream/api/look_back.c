/* Asks the archive for the control batches right below a log
 * (docs/decisions/0168-quiet-archived-shards.md). */
#include <stdlib.h>

#include "broker/stream/api/internal.h"
#include "broker/stream/shard/archive.h"

enum { LOOK_BACKS_MAX = 4 }; /* at a time, so that workers have time for reads */

struct look_back {
    struct worker_read read;
    struct api *api;
    uint64_t shard, end;
};

static enum status on_looked_back(struct worker_read *read, const Weir__ArchiveReadReply *found,
                                  struct bytes batches, struct error *error)
{
    (void)batches;
    (void)error;
    const struct look_back *look = CONTAINER_OF(read, struct look_back, read);
    struct shard *shard = shards_find(look->api->options.shards, look->shard);
    if (shard != NULL && found->gaps_end >= look->end) { /* a worker of 1.0 lists nothing */
        bool is_control =
            found->n_gaps >= 2 && found->gaps[0] < look->end && found->gaps[1] >= look->end;
        shard_end_look_back(shard, is_control ? found->gaps[0] : look->end, look->end);
    }
    api_start_look_backs(look->api);
    return STATUS_OK;
}

static void look_back_if_due(struct api *api, struct shard *shard)
{
    uint64_t end = 0;
    bool is_due = shard_begin_look_back(shard, net_now_ms(api->options.loop), &end);
    struct look_back *look = is_due ? malloc(sizeof(*look)) : NULL;
    if (look == NULL) {
        return;
    }
    *look = (struct look_back){
        .read.on_reply = on_looked_back, .api = api, .shard = shard->id, .end = end};
    Weir__ArchiveRead message = WEIR__ARCHIVE_READ__INIT;
    message.shard = shard->id;
    message.offset = end - 1;
    message.is_seek = message.lists_gaps = true;
    message.log_start = end;
    workers_ask(&api->workers, &look->read, &message);
}

/* Each tell makes its shard due again, so a retry needs no timer. */
void api_start_look_backs(struct api *api)
{
    if (api->workers.attached_count == 0 || api->workers.background_count >= LOOK_BACKS_MAX) {
        return;
    }
    FOR_EACH_DUE (shard, api->options.shards, SHARD_TASK_LOOK_BACK) {
        look_back_if_due(api, shard);
        if (api->workers.background_count >= LOOK_BACKS_MAX) {
            return;
        }
    }
}
