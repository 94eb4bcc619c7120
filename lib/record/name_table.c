#include "lib/record/name_table.h"

/* The slot that has the hash, or else the free one where it belongs. */
static struct name_slot *slot_of(const struct name_table *table, uint32_t hash)
{
    uint32_t at = hash & (table->size - 1);
    while (table->slots[at].item != NULL && table->slots[at].hash != hash) {
        at = (at + 1) & (table->size - 1);
    }
    return &table->slots[at];
}

bool name_table_add(struct name_table *table, struct arena *arena, struct bytes name, void *item)
{
    if (2 * table->count >= table->size) {
        struct name_table larger = {.count = table->count,
                                    .size = table->size == 0 ? 8 : 2 * table->size};
        larger.slots = arena_take(arena, larger.size * sizeof(*larger.slots));
        if (larger.slots == NULL) {
            return false;
        }
        for (uint32_t i = 0; i < table->size; i++) {
            if (table->slots[i].item != NULL) {
                *slot_of(&larger, table->slots[i].hash) = table->slots[i];
            }
        }
        *table = larger;
    }
    uint32_t hash = names_hash(name);
    struct name_slot *slot = slot_of(table, hash);
    if (slot->item == NULL) {
        *slot = (struct name_slot){item, hash};
        table->count++;
    }
    return true;
}

void *name_table_first(const struct name_table *table, struct bytes name)
{
    return table->size == 0 ? NULL : slot_of(table, names_hash(name))->item;
}
