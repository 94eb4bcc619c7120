#include "apps/registry/memory.h"

#include <inttypes.h>
#include <stdio.h>

#include <weir/definitions.h>

#include "base/cleanup.h"

enum { MEMORY_OWNER_BYTES = 24, MEMORY_ATTEMPTS = 8 };

/* A body is its owner's ID, a blank and the text. That of an earlier owner of the name counts as empty. */
static enum weir_status change_once(const struct flow_memory *memory, memory_change_fn *change,
                                    void *context, struct weir_error *why)
{
    AUTO(buf_release) struct buf text = {0};
    AUTO(buf_release) struct buf body = {0};
    struct weir_define_options options = {
        .what = WEIR_DEFINE_GET, .definition = {.kind = memory->kind, .name = memory->name}};
    struct weir_definitions *list = NULL;
    char owner[MEMORY_OWNER_BYTES];
    size_t size = (size_t)snprintf(owner, sizeof(owner), "%" PRIu64 " ", memory->owner);
    enum weir_status status = weir_define(memory->client, &options, memory->timeout_ms, &list, why);
    if (status != WEIR_OK && status != WEIR_NOT_FOUND) {
        return status;
    }
    const struct weir_definition *row = status == WEIR_OK ? list->definitions : NULL;
    bool is_own = row != NULL && row->body_size >= size && memcmp(row->body, owner, size) == 0;
    bool is_good = change(context,
                          is_own ? bytes_of((const char *)row->body + size, row->body_size - size)
                                 : bytes_of("", 0),
                          &text);
    options.what = row != NULL ? WEIR_DEFINE_UPDATE : WEIR_DEFINE_CREATE;
    options.expected_version = row != NULL ? row->version : 0;
    weir_definitions_free(list);
    if (is_good && text.size == 0) {
        return WEIR_OK;
    }
    if (!is_good || buf_append(&body, owner, size) != STATUS_OK ||
        buf_append(&body, text.data, text.size) != STATUS_OK) {
        (void)snprintf(why->text, sizeof(why->text), "out of memory");
        return WEIR_NO_MEMORY;
    }
    options.definition.body = body.data;
    options.definition.body_size = body.size;
    return weir_define(memory->client, &options, memory->timeout_ms, NULL, why);
}

enum status memory_change(const struct flow_memory *memory, memory_change_fn *change, void *context,
                          struct error *error)
{
    struct weir_error why = {0};
    enum weir_status status = WEIR_STALE;
    for (int i = 0; i < MEMORY_ATTEMPTS &&
                    (status == WEIR_STALE || status == WEIR_EXISTS || status == WEIR_NOT_FOUND);
         i++) {
        status = change_once(memory, change, context, &why);
    }
    return status == WEIR_OK
               ? STATUS_OK
               : error_set(error,
                           status == WEIR_TOO_LARGE || status == WEIR_LIMIT || status == WEIR_DENIED
                               ? (enum status)status
                               : STATUS_UNAVAILABLE,
                           "%s", why.text);
}
