/* The query of a request as it is signed: each name and value encoded in one way, sorted by name. */
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/url.h"
#include "lib/aws/protocol.h"
#include "lib/aws/sigv4_private.h"
#include "lib/aws/sigv4_sign.h"

struct pair {
    const char *name, *value;
};

/* NULL: out of memory. */
static const char *encoded(struct bytes text, struct arena *arena)
{
    AUTO(buf_release) struct buf out = {0};
    bool good = url_encode(text, false, &out) == STATUS_OK && buf_append(&out, "", 1) == STATUS_OK;
    return good ? (const char *)arena_copy(arena, buf_bytes(&out)).data : NULL;
}

static int by_name_and_value(const void *a, const void *b)
{
    const struct pair *left = a, *right = b;
    int order = strcmp(left->name, right->name);
    return order != 0 ? order : strcmp(left->value, right->value);
}

enum status sigv4_query(struct bytes query, struct arena *arena, struct bytes *out)
{
    struct form form;
    enum status status = form_parse(query, arena, &form);
    if (status != STATUS_OK) {
        return status;
    }
    struct pair *pairs = arena_take(arena, (form.count + 1) * sizeof(*pairs));
    size_t room = 3 * query.size + 2 * (size_t)form.count + 1, size = 0;
    char *text = arena_take(arena, room);
    if (pairs == NULL || text == NULL) {
        return STATUS_NO_MEMORY;
    }
    for (uint32_t i = 0; i < form.count; i++) {
        pairs[i].name = encoded(form.fields[i].name, arena);
        pairs[i].value = encoded(form.fields[i].value, arena);
        if (pairs[i].name == NULL || pairs[i].value == NULL || arena->failed) {
            return STATUS_NO_MEMORY;
        }
    }
    qsort(pairs, form.count, sizeof(*pairs), by_name_and_value);
    for (uint32_t i = 0; i < form.count; i++) {
        bool is_set = strcmp(pairs[i].name, "tagKeys") == 0; /* Lambda's, in which all count */
        if (i > 0 && !is_set && strcmp(pairs[i - 1].name, pairs[i].name) == 0) {
            return STATUS_INVALID; /* the first one counts, and their order is not signed */
        }
        size += (size_t)snprintf(text + size, room - size, "%s%s=%s", i > 0 ? "&" : "",
                                 pairs[i].name, pairs[i].value);
        CHECK(size < room);
    }
    *out = bytes_of(text, size);
    return STATUS_OK;
}
