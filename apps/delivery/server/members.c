/* With many deliveries not every worker joins every one: each has a few, chosen by hashes that all
 * workers reckon alike. Whoever knows fewer of the others joins more than it need, never less. */
#include <string.h>

#include "apps/delivery/server/worker.h"

void members_take(struct members *members, const struct weir_definitions *list, const char *self)
{
    members->count = 0;
    for (size_t i = 0; i < list->report_count && members->count < MEMBERS_MAX; i++) {
        const struct weir_report *report = &list->reports[i];
        bool good = report->definition == MEMBERS_DEFINITION &&
                    report->body_size == WORKER_ID_BYTES - 1 &&
                    memcmp(report->body, self, report->body_size) != 0;
        if (good) {
            char *id = members->ids[members->count++];
            memcpy(id, report->body, report->body_size);
            id[report->body_size] = '\0';
        }
    }
}

/* FNV-1a, and then mixed: ids differ in few bits. */
static uint64_t weight_of(const char *id, uint64_t delivery)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325) ^ delivery;
    for (; *id != '\0'; id++) {
        hash = (hash ^ (uint8_t)*id) * UINT64_C(0x100000001b3);
    }
    hash = (hash ^ hash >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    hash = (hash ^ hash >> 27) * UINT64_C(0x94d049bb133111eb);
    return hash ^ hash >> 31;
}

bool members_join(const struct members *members, const char *self, uint64_t delivery, size_t most)
{
    uint64_t own = weight_of(self, delivery);
    size_t before = 0;
    for (size_t i = 0; i < members->count; i++) {
        before += weight_of(members->ids[i], delivery) > own;
    }
    return before < most;
}
