/* What a record carries beside its data. */
#include "base/hash_key.h"
#include "lib/sql/task/output.h"
#include "lib/sql/task/task.h"

bool shard_range_parse(const char *first, const char *last, struct shard_range *out)
{
    struct hash_range keys;
    if (hash_key_from_decimal(first, &keys.first) != STATUS_OK ||
        hash_key_from_decimal(last, &keys.last) != STATUS_OK ||
        hash_key_compare(keys.first, keys.last) > 0) {
        return false;
    }
    bool carries = keys.last.low == UINT64_MAX && (keys.last.high & 3) == 3;
    *out = (struct shard_range){(int64_t)(keys.first.high >> 2),
                                (int64_t)(keys.last.high >> 2) + carries};
    out->end += out->end == out->first;
    return true;
}

struct record_parts *task_record_parts(const struct task_record *record, const struct plan *plan,
                                       size_t input, struct record_parts *room)
{
    if (!plan_input_needs_parts(plan, input)) {
        return NULL;
    }
    *room =
        record->parts
            ? *record->parts
            : (struct record_parts){
                  .key = record->key, .created_ms = record->time_ms, .partition = -1, .offset = -1};
    if (is_null_partition_key(room->key) && plan->inputs[input].format.has_parts) {
        room->key = bytes_of(NULL, 0);
    }
    return room;
}

struct bytes task_rejection_reason(const struct task_rejection *rejection, bool with_values,
                                   struct arena *arena)
{
    return rejection->error ? arena_copy(arena, bytes_of_string(rejection->error->text))
                            : errors_fault_message(rejection->fault, with_values, arena);
}

struct bytes task_rejection_row(const struct task_rejection *rejection, struct arena *arena)
{
    return rejection->error ? bytes_of("", 0) : errors_fault_row(rejection->fault, arena);
}

/* A tombstone with a key such as {"id":null}, which an output writes for the group of NULLs. */
static bool deletes_null_in_json(const struct task_record *record)
{
    static const char end[] = "\":null}";
    const struct bytes key = record->key;
    return record->parts && record->parts->is_tombstone && key.data && key.size > strlen(end) &&
           key.data[0] == '{' && !memchr(key.data, ',', key.size) &&
           memcmp(key.data + key.size - strlen(end), end, strlen(end)) == 0;
}

void task_record_stamp(const struct task_record *record, struct batch *batch)
{
    size_t row = batch->count, hidden = batch->width - 2;
    const struct bytes texts[] = {record->key, record->sequence_number, record->shard};
    const size_t places[] = {COLUMN_KEY, hidden, hidden + 1};
    batch->columns[COLUMN_TIME].cells[row].integer = record->time_ms;
    batch->origins[row] = record->origin;
    for (int i = 0; i < 3; i++) {
        batch->columns[places[i]].cells[row].text = texts[i];
        batch->columns[places[i]].nulls[row] = texts[i].data == NULL;
    }
    batch->columns[COLUMN_KEY].nulls[row] |=
        is_null_partition_key(record->key) || deletes_null_in_json(record);
}
