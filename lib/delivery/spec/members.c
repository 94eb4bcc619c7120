#include "lib/delivery/spec/members.h"

#include <string.h>

#include "lib/record/scan.h"

bool jq_members_have(const struct jq_members *members, struct bytes name)
{
    for (size_t i = 0; i < members->count; i++) {
        if (bytes_equal(members->names[i], name)) {
            return true;
        }
    }
    return false;
}

struct bytes jq_members_keep(const struct jq_members *members, struct bytes record,
                             struct arena *arena)
{
    struct json_reader json = scan_of(record, arena);
    uint8_t *kept =
        members->is_all || !json_take(&json, '{') ? NULL : arena_take_bytes(arena, record.size);
    if (kept == NULL) {
        return record;
    }
    size_t size = 0;
    do {
        const uint8_t *from = json.at;
        struct bytes name;
        if (json_read_name(&json, &name) != STATUS_OK || json_skip(&json) != STATUS_OK) {
            return record;
        }
        if (jq_members_have(members, name)) {
            kept[size] = size == 0 ? '{' : ',';
            memcpy(kept + size + 1, from, (size_t)(json.at - from));
            size += 1 + (size_t)(json.at - from);
        }
    } while (json_take(&json, ','));
    if (!json_take(&json, '}') || json_peek(&json) != 0 || json.at != json.end) {
        return record;
    }
    kept[size] = '}';
    return size == 0 ? bytes_of_string("{}") : bytes_of(kept, size + 1);
}
