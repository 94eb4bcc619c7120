/* Readers that wait for a commit. */
#include "base/check.h"
#include "broker/stream/shard/internal.h"

void readers_wake(struct shard *shard, uint64_t commit, enum status status)
{
    LIST_FOR_EACH_SAFE (node, &shard->readers) {
        struct shard_reader *reader = CONTAINER_OF(node, struct shard_reader, node);
        if (reader->offset < commit) {
            list_remove(&reader->node);
            shard->reader_count--;
            reader->status = status;
            reader->shard = NULL;
            list_push(&shard->set->woken, &reader->node);
            shards_schedule(shard->set);
        }
    }
}

enum status shard_wait(struct shard *shard, struct shard_reader *reader)
{
    CHECK(reader->offset >= shard->commit);
    CHECK(!shard->sealed);
    if (shard->reader_count >= SHARD_READERS_MAX) {
        return STATUS_BUSY;
    }
    if (shard->set->closing) {
        return STATUS_CLOSING;
    }
    if (shard->set->out) {
        return STATUS_NOT_LEADER; /* nothing new comes here */
    }
    reader->shard = shard;
    reader->pending = true;
    list_push(&shard->readers, &reader->node);
    shard->reader_count++;
    return STATUS_OK;
}

void shard_wait_cancel(struct shard_reader *reader)
{
    if (!reader->pending) {
        return;
    }
    list_remove(&reader->node);
    reader->pending = false;
    if (reader->shard != NULL) { /* else the next turn would have woken it */
        reader->shard->reader_count--;
        reader->shard = NULL;
    }
}
