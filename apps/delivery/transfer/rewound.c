/* After a rewind, a lane meets records that an earlier run has rejected. Once it has delivered one, or
 * kept it anew, the old copy is closed: a retry would deliver it a second time. */
#include <stdlib.h>

#include "apps/delivery/record/source.h"
#include "apps/delivery/transfer/keep.h"
#include "base/array.h"
#include "base/cleanup.h"

struct rewound_record {
    struct item item; /* only its position */
    uint64_t id;
};

struct loading {
    struct lane_rewound *into;
    uint32_t shard, run;
    bool has_failed;
};

/* Ids rise in the order of keeping, so the earlier runs' records come first. */
static bool add_if_earlier(void *context, uint64_t id, const Weir__RejectedRecord *record)
{
    struct loading *loading = context;
    struct lane_rewound *all = loading->into;
    if (record->run >= loading->run || record->shard != loading->shard) {
        return record->run < loading->run;
    }
    loading->has_failed = !ARRAY_ROOM(all->list, all->count, all->capacity);
    if (!loading->has_failed) {
        all->list[all->count++] = (struct rewound_record){
            .item = {.index = item_index(record->generation, record->offset),
                     .sub_sequence = record->sub_sequence},
            .id = id};
    }
    return !loading->has_failed;
}

static int by_position(const void *left, const void *right)
{
    const struct rewound_record *a = left, *b = right;
    return item_compare(&a->item, &b->item);
}

static enum weir_status load(const struct transfer *t, struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct lane_rewound *all = &t->lane->rewound;
    struct loading loading = {.into = all, .shard = t->parcel.shard, .run = t->run};
    const struct rejected_filter filter = {.kind = WEIR__FLOW__KIND__DELIVERY,
                                           .flow = t->parcel.delivery,
                                           .source = weir_lease_stream(t->lane->lease)};
    Weir__RejectedReply *list = NULL;
    enum weir_status status =
        rejected_list(t->worker->client, &filter, WORKER_CALL_MS, &arena, &list, error);
    all->count = 0;
    for (size_t i = 0; status == WEIR_OK && i < list->n_stores; i++) {
        const Weir__RejectedStore *store = list->stores[i];
        if (store->owner == t->lane->delivery->id && store->open > 0) {
            const struct rejected_reading reading = {
                .store = store->id, .visit = add_if_earlier, .context = &loading};
            all->store = store->id;
            status = rejected_read(t->worker->client, &reading, KEEP_CALL_MS, error);
        }
    }
    CHECK(!loading.has_failed); /* as in transfer_send() */
    array_sort(all->list, all->count, sizeof(*all->list), by_position);
    return status;
}

static enum weir_status close_in_window(const struct transfer *t, struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct lane_rewound *all = &t->lane->rewound;
    enum weir_status status = all->run == t->run ? WEIR_OK : load(t, error);
    if (status != WEIR_OK && status != WEIR_UNSUPPORTED) {
        return status;
    }
    all->run = t->run;
    struct source_reader sources = {.bundle = &t->lane->sent};
    uint64_t *ids = arena_take(&arena, (all->count + 1) * sizeof(*ids));
    struct rejected_choice choice = {.store = all->store, .ids = ids};
    CHECK(ids != NULL);
    for (size_t i = 0; i < all->count; i++) {
        if (source_seek(&sources, &all->list[i].item)) {
            ids[choice.count++] = all->list[i].id;
        }
    }
    Weir__RejectedReply *reply = NULL;
    kept_sort_ids(ids, choice.count);
    status = choice.count == 0 ? WEIR_OK
                               : rejected_dismiss(t->worker->client, &choice, KEEP_CALL_MS, &arena,
                                                  &reply, error);
    return status == WEIR_NOT_FOUND ? WEIR_OK : status;
}

bool transfer_close_rewound(struct transfer *t)
{
    struct retry retry = {0};
    struct weir_error error = {0};
    while (close_in_window(t, &error) != WEIR_OK) {
        if (atomic_load(t->stop)) {
            return false;
        }
        retry_wait(&retry, t->lane, NULL, error.text);
    }
    retry_done(&retry, t->lane);
    return true;
}
