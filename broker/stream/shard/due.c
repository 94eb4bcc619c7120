#include "broker/stream/shard/due.h"

#include "broker/stream/shard/internal.h"

enum { ALL_TASKS = (1 << SHARD_TASKS) - 1 };

static struct listed_shard *listed(struct shard *shard)
{
    return CONTAINER_OF(shard, struct listed_shard, shard);
}

static struct listed_shard *first_of(const struct list *list, enum shard_task task)
{
    return CONTAINER_OF(list->next - task, struct listed_shard, nodes);
}

void due_init(struct shards *set)
{
    for (enum shard_task task = 0; task < SHARD_TASKS; task++) {
        list_init(&set->tasks[task].due);
        list_init(&set->tasks[task].visited);
    }
}

void due_add(struct shard *shard)
{
    for (enum shard_task task = 0; task < SHARD_TASKS; task++) {
        list_init(&listed(shard)->nodes[task]);
    }
    shard_touch(shard);
}

void due_remove(struct shard *shard)
{
    struct listed_shard *s = listed(shard);
    for (enum shard_task task = 0; task < SHARD_TASKS; task++) {
        list_remove(&s->nodes[task]);
        shard->set->tasks[task].due_count -= s->due >> task & 1;
    }
    s->due = ALL_TASKS; /* nothing lists it again */
}

void shard_mark(struct shard *shard, enum shard_task task)
{
    struct listed_shard *s = listed(shard);
    if ((s->due >> task & 1) == 0) {
        s->due |= 1U << task;
        list_remove(&s->nodes[task]);
        list_push(&shard->set->tasks[task].due, &s->nodes[task]);
        shard->set->tasks[task].due_count++;
    }
}

void shard_touch(struct shard *shard)
{
    for (enum shard_task task = 0; listed(shard)->due != ALL_TASKS && task < SHARD_TASKS; task++) {
        shard_mark(shard, task);
    }
}

void shard_note_hole(struct shard_log *log, uint64_t begin, uint64_t end)
{
    shard_log_note_hole(log, begin, end);
    if (shard_log_owner(log) != NULL) {
        shard_touch(shard_log_owner(log));
    }
}

void shards_sweep(struct shards *set, enum shard_task task, uint32_t count)
{
    for (; count > 0 && !list_empty(&set->tasks[task].visited); count--) {
        shard_mark(&first_of(&set->tasks[task].visited, task)->shard, task);
    }
}

struct shard *shards_first_due(struct shards *set, enum shard_task task)
{
    set->tasks[task].left = set->tasks[task].due_count;
    return shards_next_due(set, task);
}

struct shard *shards_next_due(struct shards *set, enum shard_task task)
{
    struct task_lists *lists = &set->tasks[task];
    if (lists->left == 0 || lists->due_count == 0) {
        return NULL;
    }
    struct listed_shard *s = first_of(&lists->due, task);
    s->due &= ~(1U << task);
    list_push(&lists->visited, list_pop(&lists->due));
    lists->due_count--;
    lists->left--;
    return &s->shard;
}
