#include "lib/record/duplicates.h"

#include <stdlib.h>

#include "lib/record/scan.h"

struct member {
    struct bytes name;
    const uint8_t *from, *to; /* with its comma */
};

struct eraser {
    struct json_reader json;
    struct bytes record;
    struct buf members; /* of the open objects */
    uint8_t *copy;
};

static int compare_members(const void *left, const void *right)
{
    const struct member *a = left, *b = right;
    if (a->name.size != b->name.size) {
        return a->name.size < b->name.size ? -1 : 1;
    }
    int order = a->name.size == 0 ? 0 : memcmp(a->name.data, b->name.data, a->name.size);
    return order != 0 ? order : (a->from > b->from) - (a->from < b->from);
}

static void erase(struct eraser *e, const struct member *member)
{
    if (e->copy == NULL) {
        e->copy = arena_take_bytes(e->json.arena, e->record.size);
        if (e->copy == NULL) {
            return;
        }
        memcpy(e->copy, e->record.data, e->record.size);
    }
    for (const uint8_t *at = member->from; at < member->to; at++) {
        e->copy[at - e->record.data] = *at == '\n' ? '\n' : ' ';
    }
}

/* Its members are listed from byte `first` on. */
static void close_object(struct eraser *e, size_t first)
{
    size_t count = (e->members.size - first) / sizeof(struct member);
    if (count > 1) {
        struct member *members = (void *)(e->members.data + first);
        qsort(members, count, sizeof(*members), compare_members);
        for (size_t i = 1; i < count; i++) {
            if (bytes_equal(members[i - 1].name, members[i].name)) {
                erase(e, &members[i - 1]);
            }
        }
    }
    e->members.size = first;
}

/* NOLINTNEXTLINE(misc-no-recursion): at most JSON_DEPTH_MAX deep */
static bool walk(struct eraser *e, unsigned depth)
{
    struct json_reader *json = &e->json;
    uint8_t opener = json_peek(json), closer = opener == '{' ? '}' : ']';
    if ((opener != '{' && opener != '[') || depth == JSON_DEPTH_MAX) {
        return scan_value(json, NULL);
    }
    size_t first = e->members.size;
    json->at++;
    for (bool has_more = json_peek(json) != closer; has_more;) {
        struct member member = {.from = json->at};
        struct scan_string name = {0};
        if ((opener == '{' && !scan_name(json, &name)) || !walk(e, depth + 1)) {
            return false;
        }
        has_more = json_take(json, ',');
        member.to = json->at;
        if (opener == '{' && scan_decode(json, &name, &member.name) == STATUS_OK) {
            json->arena->failed |= buf_append(&e->members, &member, sizeof(member)) != STATUS_OK;
        }
    }
    close_object(e, first);
    return json_take(json, closer);
}

bool duplicates_erase(struct bytes *record, struct arena *arena)
{
    struct eraser e = {.record = *record};
    for (struct bytes rest = scan_trimmed(*record); rest.size > 0;) {
        e.json = scan_of(rest, arena);
        e.members.size = 0;
        size_t size = walk(&e, 0) ? (size_t)(e.json.at - rest.data) : scan_broken_size(rest);
        rest = scan_trimmed(bytes_of(rest.data + size, rest.size - size));
    }
    buf_release(&e.members);
    record->data = e.copy != NULL ? e.copy : record->data;
    return e.copy != NULL;
}
