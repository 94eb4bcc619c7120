/* Which streams of tables are still needed: those that the definitions name. */
#include "apps/analytics/tables/tables.h"
#include "base/derived_stream.h"

enum { YOUNG_MS = 86400000 };

enum weir_status tables_fetch_version(struct weir_client *client, struct weir_definition which,
                                      uint32_t timeout_ms, struct arena *arena,
                                      struct definition_body *out, struct weir_error *error)
{
    const struct weir_define_options options = {
        .what = WEIR_DEFINE_GET,
        .definition = {.kind = DEFINITION_KIND, .name = which.name, .version = which.version}};
    struct weir_definitions *list = NULL;
    struct bytes body = {0};
    enum weir_status status = weir_define(client, &options, timeout_ms, &list, error);
    if (status != WEIR_OK) {
        return status;
    }
    if (list->count == 1 && (which.id == 0 || list->definitions->id == which.id)) {
        body = arena_copy(arena, bytes_of(list->definitions->body, list->definitions->body_size));
    }
    weir_definitions_free(list);
    return body.data && definition_read(body, arena, out) == STATUS_OK ? WEIR_OK : WEIR_INVALID;
}

bool tables_fetch_body(struct weir_client *client, const char *application, uint32_t timeout_ms,
                       struct arena *arena, struct definition_body *out)
{
    return tables_fetch_version(client, (struct weir_definition){.name = application}, timeout_ms,
                                arena, out, &(struct weir_error){0}) == WEIR_OK;
}

static void cross_out(struct weir_stream_list *streams, const char *name)
{
    for (size_t i = 0; i < streams->count; i++) {
        if (strcmp(streams->streams[i].name, name) == 0) {
            streams->streams[i].name[0] = '\0';
        }
    }
}

static enum weir_status cross_out_version(struct weir_client *client, const char *application,
                                          uint32_t version, uint32_t timeout_ms,
                                          struct weir_stream_list *streams)
{
    struct arena arena = {0};
    struct definition_body body;
    enum weir_status status = tables_fetch_version(
        client, (struct weir_definition){.name = application, .version = version}, timeout_ms,
        &arena, &body, &(struct weir_error){0});
    for (size_t i = 0; status == WEIR_OK && i < body.table_count; i++) {
        cross_out(streams, body.stored[i].stream);
    }
    arena_release(&arena);
    return status;
}

/* False: not all definitions are known. */
static bool cross_out_used(struct weir_client *client, uint32_t timeout_ms,
                           struct table_updates updates, struct weir_stream_list *streams)
{
    const struct weir_define_options options = {.what = WEIR_DEFINE_LIST,
                                                .definition = {.kind = DEFINITION_KIND}};
    struct weir_definitions *all = NULL;
    struct weir_error error;
    bool is_known = weir_define(client, &options, timeout_ms, &all, &error) == WEIR_OK;
    for (size_t i = 0; is_known && i < all->count; i++) {
        const struct weir_definition *app = &all->definitions[i];
        is_known = cross_out_version(client, app->name, 0, timeout_ms, streams) == WEIR_OK;
        if (is_known && updates.is_unfinished(updates.context, app->id)) {
            enum weir_status status = WEIR_OK;
            for (uint32_t version = app->version; version > 0 && status == WEIR_OK; version--) {
                status = cross_out_version(client, app->name, version, timeout_ms, streams);
            }
            is_known = status == WEIR_OK || status == WEIR_NOT_FOUND; /* older ones are gone */
        }
    }
    weir_definitions_free(all);
    return is_known;
}

void tables_delete_abandoned(struct weir_client *client, uint64_t now_ms, uint32_t timeout_ms,
                             struct table_updates updates)
{
    struct weir_stream_list *streams = NULL;
    struct weir_error error;
    bool has_old = false;
    if (weir_stream_list(client, timeout_ms, &streams, &error) != WEIR_OK) {
        return;
    }
    for (size_t i = 0; i < streams->count; i++) {
        struct weir_stream *stream = &streams->streams[i];
        if (strncmp(stream->name, TABLE_STREAM_PREFIX, strlen(TABLE_STREAM_PREFIX)) != 0 ||
            stream->created_ms + YOUNG_MS > now_ms) {
            stream->name[0] = '\0';
        }
        has_old |= stream->name[0] != '\0';
    }
    bool goes_on = has_old && cross_out_used(client, timeout_ms, updates, streams);
    for (size_t i = 0; goes_on && i < streams->count; i++) {
        const char *name = streams->streams[i].name;
        goes_on = name[0] == '\0' ||
                  weir_stream_delete(client, name, false, timeout_ms, &error) != WEIR_UNAVAILABLE;
    }
    weir_stream_list_free(streams);
}
