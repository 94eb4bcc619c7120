#include "apps/delivery/registry/registry.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/json_tree.h"
#include "base/minmax.h"
#include "base/split.h"
#include "base/url.h"
#include "lib/objects/exchange.h"
#include "lib/record/scan.h"
#include "lib/serde/serde.h"
#include "proto/schema/registry.pb-c.h"

enum { FETCH_MS = 15000, FETCH_TEXTS_MAX = SERDE_REFERENCES_MAX + 1 };

/* A schema with its references, which are fetched in the order in which they are met. */
struct fetching {
    struct connector *http;
    const struct target *target; /* with one URL */
    struct arena arena;
    uint64_t until_ms; /* steady */
    struct bytes language;
    const char *paths[FETCH_TEXTS_MAX];
    Weir__RegistryText texts[FETCH_TEXTS_MAX];
    size_t count, bytes;
};

static void fetching_release(struct fetching *f)
{
    arena_release(&f->arena);
}

static enum status refuse_size(struct error *error)
{
    return error_set(error, STATUS_TOO_LARGE, "with its references it is larger than %d MiB",
                     SERDE_SCHEMA_BYTES_MAX >> 20);
}

static struct bytes text_of_member(const struct node *object, const char *name)
{
    const struct node *member = node_get(object, name);
    return member != NULL ? member->text : bytes_of("", 0);
}

/* "" once the arena has failed. */
static char *string_in(struct arena *arena, struct bytes text)
{
    static char none[] = "";
    const uint8_t *copy = arena_copy(arena, text).data;
    return copy != NULL ? (char *)(uintptr_t)copy : none;
}

/* OK: there is a response, whatever it says. *out is NULL if it is no JSON. */
static enum status run_request(struct fetching *f, struct exchange *x, const struct node **out,
                               struct error *error)
{
    uint64_t now_ms = clock_steady_ms();
    x->limit_ms = now_ms < f->until_ms ? (uint32_t)(f->until_ms - now_ms) : 1;
    x->answer_max = (size_t)4 * SERDE_SCHEMA_BYTES_MAX; /* the text has escapes */
    enum status status = f->arena.failed ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                                         : connector_prepare(f->http, f->target, error);
    status = status == STATUS_OK ? exchange_run(f->http->curl, f->target, x, error) : status;
    if (status != STATUS_OK || x->answer.size == 0 ||
        node_parse(&f->arena, arena_copy(&f->arena, buf_bytes(&x->answer)), JSON_DEPTH_MAX, out,
                   &(struct error){0}) != STATUS_OK) {
        *out = NULL;
    }
    return x->is_too_large ? refuse_size(error)
                           : connector_explain(f->http, f->target, status, error);
}

/* For a response that has no schema, and is not the registry's word that there is none. */
static enum status explain_response(const struct fetching *f, const struct exchange *x,
                                    struct error *error)
{
    if (x->code == 401) { /* its body may repeat the credentials */
        return error_set(error, STATUS_DENIED, "%s returned 401: check the target's credentials",
                         url_shown(f->target->url).text);
    }
    if (x->code / 100 == 2) {
        return error_set(error, STATUS_INVALID, "%s returned no schema: check the target's URL",
                         url_shown(f->target->url).text);
    }
    enum status status = exchange_refused(x, f->target, error);
    return status == STATUS_NOT_FOUND || status == STATUS_TOO_LARGE ? STATUS_INVALID : status;
}

static enum status keep_text(struct fetching *f, size_t index, struct bytes text,
                             struct error *error)
{
    f->texts[index].text =
        (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)text.data, .len = text.size};
    f->bytes += text.size;
    return f->bytes <= SERDE_SCHEMA_BYTES_MAX ? STATUS_OK : refuse_size(error);
}

/* ---- Confluent's API ---- */

/* Protobuf's files often import the same one, and JSON schemas may refer to each other. */
static enum status want_text(struct fetching *f, struct bytes name, const char *path,
                             struct error *error)
{
    for (size_t i = 0; i < f->count; i++) {
        if (strcmp(f->paths[i], path) == 0 &&
            bytes_equal(bytes_of_string(f->texts[i].name), name)) {
            return STATUS_OK;
        }
    }
    if (f->count == FETCH_TEXTS_MAX) {
        return error_set(error, STATUS_TOO_LARGE, "it has more than %d references",
                         SERDE_REFERENCES_MAX);
    }
    weir__registry_text__init(&f->texts[f->count]);
    f->texts[f->count].name = string_in(&f->arena, name);
    f->paths[f->count++] = path;
    return STATUS_OK;
}

/* A member of a reference, as a part of a path. */
static const char *path_part(struct fetching *f, const struct node *reference, const char *name)
{
    AUTO(buf_release) struct buf part = {0};
    f->arena.failed |= url_encode(text_of_member(reference, name), false, &part) != STATUS_OK;
    return string_in(&f->arena, buf_bytes(&part));
}

/* A subject that was deleted softly still serves the schemas that refer to it. */
static enum status want_reference(struct fetching *f, const struct node *reference,
                                  struct error *error)
{
    struct bytes path =
        arena_format(&f->arena, "subjects/%s/versions/%s?deleted=true",
                     path_part(f, reference, "subject"), path_part(f, reference, "version"));
    return want_text(f, text_of_member(reference, "name"), string_in(&f->arena, path), error);
}

static enum status add_login(struct fetching *f, struct exchange *x)
{
    const struct target *target = f->target;
    if (target->access_key[0] != '\0' || target->secret[0] == '\0') {
        return exchange_login(x, target);
    }
    return exchange_header(
        x, "Authorization",
        string_in(&f->arena, arena_format(&f->arena, "Bearer %s", target->secret)));
}

/* Confluent's code is 40403. Apicurio answers 40401 or 40402, as for a subject or a version. */
static bool says_no_such_id(const struct exchange *x, const struct node *response)
{
    struct bytes code = text_of_member(response, "error_code");
    return x->code == 404 && code.size == 5 && memcmp(code.data, "4040", 4) == 0 &&
           code.data[4] >= '1' && code.data[4] <= '3';
}

/* As run_request(). `base` may end with a slash. */
static enum status get_path(struct fetching *f, struct bytes base, const char *path,
                            struct exchange *x, const struct node **out, struct error *error)
{
    int size = (int)base.size - (base.data[base.size - 1] == '/');
    x->method = "GET";
    x->url = string_in(&f->arena,
                       arena_format(&f->arena, "%.*s/%s", size, (const char *)base.data, path));
    enum status status = add_login(f, x);
    return status == STATUS_OK ? run_request(f, x, out, error)
                               : exchange_not_made(status, f->target, error);
}

static enum status explain_missing(const struct fetching *f, size_t index, struct error *error)
{
    return index == 0
               ? error_set(error, STATUS_NOT_FOUND, "the registry does not have it")
               : error_set(error, STATUS_INVALID, "the registry does not have its reference %.100s",
                           f->texts[index].name);
}

static enum status fetch_text(struct fetching *f, size_t index, struct error *error)
{
    AUTO(exchange_release) struct exchange x = {0};
    const struct node *response = NULL;
    enum status status =
        get_path(f, bytes_of_string(f->target->url), f->paths[index], &x, &response, error);
    if (status != STATUS_OK) {
        return status;
    }
    if (says_no_such_id(&x, response)) {
        return explain_missing(f, index, error);
    }
    const struct node *text = node_get(response, "schema");
    if (x.code != 200 || text == NULL || text->kind != NODE_STRING) {
        return explain_response(f, &x, error);
    }
    const struct node *language = node_get(response, "schemaType");
    if (index == 0 && language != NULL && language->kind == NODE_STRING) {
        f->language = language->text;
    }
    status = keep_text(f, index, text->text, error);
    NODE_FOR_EACH(reference, node_get(response, "references"))
    {
        status = status == STATUS_OK ? want_reference(f, reference, error) : status;
    }
    return status;
}

/* ---- Apicurio's own API, which alone knows global IDs ---- */

/* Not all of its releases tell the language with the text. */
static const char *language_of(struct bytes text)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct json_reader json = scan_of(text, &arena);
    struct node schema = {0};
    json.depth_max = SERDE_TEXT_DEPTH_MAX;
    uint8_t first = json_peek(&json);
    if (first != '{' || node_read(&json, &arena, &schema) != STATUS_OK) {
        return first == '{' || first == '[' || first == '"' ? "AVRO" : "PROTOBUF";
    }
    return node_get(&schema, "$schema") != NULL || node_get(&schema, "type") == NULL ||
                   bytes_equal(text_of_member(&schema, "type"), bytes_of_string("object"))
               ? "JSON"
               : "AVRO";
}

static enum status want_artifact(struct fetching *f, const struct node *reference,
                                 struct error *error)
{
    const struct node *group = node_get(reference, "groupId");
    struct bytes path = arena_format(
        &f->arena, "groups/%s/artifacts/%s/versions/%s",
        group != NULL && group->kind == NODE_STRING ? path_part(f, reference, "groupId")
                                                    : "default",
        path_part(f, reference, "artifactId"), path_part(f, reference, "version"));
    return want_text(f, text_of_member(reference, "name"), string_in(&f->arena, path), error);
}

static enum status fetch_artifact(struct fetching *f, size_t index, struct error *error)
{
    AUTO(exchange_release) struct exchange x = {0};
    AUTO(exchange_release) struct exchange listing = {0};
    const char *url = f->target->url, *api = strstr(url, "/apis/ccompat/");
    const struct node *response = NULL;
    if (api == NULL) {
        return error_set(
            error, STATUS_INVALID,
            "it is a global ID of Apicurio, but the target's URL lacks /apis/ccompat/");
    }
    struct bytes base = arena_format(&f->arena, "%.*s/apis/registry/v2", (int)(api - url), url);
    const char *list =
        string_in(&f->arena, arena_format(&f->arena, "%s/references", f->paths[index]));
    enum status status = f->arena.failed ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                                         : get_path(f, base, f->paths[index], &x, &response, error);
    if (status != STATUS_OK) {
        return status;
    }
    struct bytes exception = text_of_member(response, "name");
    if (x.code != 200 || x.answer.size == 0) {
        return x.code == 404 && (bytes_are(exception, "ArtifactNotFoundException") ||
                                 bytes_are(exception, "ContentNotFoundException") ||
                                 bytes_are(exception, "VersionNotFoundException"))
                   ? explain_missing(f, index, error)
                   : explain_response(f, &x, error);
    }
    struct bytes text = arena_copy(&f->arena, buf_bytes(&x.answer));
    f->language = index == 0 ? bytes_of_string(language_of(text)) : f->language;
    status = keep_text(f, index, text, error);
    status = status == STATUS_OK ? get_path(f, base, list, &listing, &response, error) : status;
    if (status == STATUS_OK &&
        (listing.code != 200 || response == NULL || response->kind != NODE_LIST)) {
        return explain_response(f, &listing, error);
    }
    NODE_FOR_EACH(reference, status == STATUS_OK ? response : NULL)
    {
        status = status == STATUS_OK ? want_artifact(f, reference, error) : status;
    }
    return status;
}

/* ---- AWS Glue ---- */

static enum status sign_for_glue(struct fetching *f, struct exchange *x)
{
    const char *host = strstr(x->url, "://") + 3, *path = host + strcspn(host, "/");
    const struct exchange_place place = {
        .service = "glue",
        .host = string_in(&f->arena, bytes_of(host, (size_t)(path - host))),
        .path = *path == '\0' ? "/" : path,
        .query = ""};
    enum status status = exchange_header(x, "Content-Type", "application/x-amz-json-1.1");
    if (status == STATUS_OK) {
        status = exchange_header(x, "X-Amz-Target", "AWSGlue.GetSchemaVersion");
    }
    return status == STATUS_OK ? exchange_sign(x, f->target, &place) : status;
}

static enum status ask_glue(struct fetching *f, struct bytes id, struct exchange *x,
                            const struct node **out, struct error *error)
{
    char uuid[UUID_TEXT_BYTES];
    uuid_write(id.data, uuid);
    exchange_release(x);
    *x = (struct exchange){.method = "POST",
                           .url = f->target->url,
                           .body = arena_format(&f->arena, "{\"SchemaVersionId\":\"%s\"}", uuid)};
    enum status status = sign_for_glue(f, x);
    return status == STATUS_OK ? run_request(f, x, out, error)
                               : exchange_not_made(status, f->target, error);
}

static enum status fetch_from_glue(struct fetching *f, struct bytes id, struct error *error)
{
    static const char missing[] = "EntityNotFoundException";
    AUTO(exchange_release) struct exchange x = {0};
    const struct node *response = NULL;
    enum status status = want_text(f, bytes_of("", 0), "", error);
    status = status == STATUS_OK ? ask_glue(f, id, &x, &response, error) : status;
    if (status == STATUS_OK && x.was_clock_off) {
        status = ask_glue(f, id, &x, &response, error);
    }
    if (status != STATUS_OK) {
        return status;
    }
    struct bytes type = text_of_member(response, "__type"); /* a namespace may precede it */
    if (x.code / 100 == 4 && memmem(type.data, type.size, missing, strlen(missing)) != NULL) {
        return error_set(error, STATUS_NOT_FOUND, "the registry does not have it");
    }
    const struct node *text = node_get(response, "SchemaDefinition");
    if (x.code != 200 || text == NULL || text->kind != NODE_STRING) {
        return explain_response(f, &x, error);
    }
    f->language = text_of_member(response, "DataFormat");
    return keep_text(f, 0, text->text, error);
}

/* ---- any registry ---- */

static enum status fetch_texts(struct fetching *f, struct bytes id, struct error *error)
{
    struct schema_id named = {.size = (uint8_t)id.size};
    char text[UUID_TEXT_BYTES];
    if (id.size == SCHEMA_ID_GLUE) {
        return fetch_from_glue(f, id, error);
    }
    if (id.size == 0 || id.size > sizeof(named.bytes)) {
        return error_set(error, STATUS_INVALID, "weir-delivery does not know such IDs");
    }
    memcpy(named.bytes, id.data, id.size);
    schema_id_write(&named, text);
    bool is_global = id.size == SCHEMA_ID_GLOBAL;
    struct bytes path = arena_format(&f->arena, "%s/%s",
                                     is_global                   ? "ids/globalIds"
                                     : id.size == SCHEMA_ID_GUID ? "schemas/guids"
                                                                 : "schemas/ids",
                                     text);
    enum status status = want_text(f, bytes_of("", 0), string_in(&f->arena, path), error);
    for (size_t i = 0; i < f->count && status == STATUS_OK; i++) {
        status = (is_global ? fetch_artifact : fetch_text)(f, i, error);
    }
    return status;
}

static enum status fetch_from_server(struct connector *http, const struct target *server,
                                     struct bytes id, uint64_t until_ms, struct buf *out,
                                     struct error *error)
{
    AUTO(fetching_release)
    struct fetching f = {.http = http,
                         .target = server,
                         .arena = {.limit = (size_t)4 * ARENA_REQUEST_LIMIT},
                         .until_ms = until_ms,
                         .language = bytes_of_string("AVRO")};
    Weir__RegistryText *texts[FETCH_TEXTS_MAX];
    Weir__RegistrySchema schema = WEIR__REGISTRY_SCHEMA__INIT;
    enum status status = fetch_texts(&f, id, error);
    if (status == STATUS_TOO_LARGE) {
        schema.refusal = error->text;
    } else if (status != STATUS_OK) {
        return status;
    }
    for (size_t i = 0; status == STATUS_OK && i < f.count; i++) {
        texts[schema.n_texts++] = &f.texts[f.count - 1 - i];
    }
    schema.language = string_in(&f.arena, f.language);
    schema.texts = texts;
    size_t size = weir__registry_schema__get_packed_size(&schema);
    uint8_t *packed = arena_take_bytes(&f.arena, size);
    if (f.arena.failed ||
        buf_append(out, packed, weir__registry_schema__pack(&schema, packed)) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return STATUS_OK;
}

enum status registry_fetch(struct connector *http, const struct target *target, struct bytes id,
                           struct buf *out, struct error *error)
{
    struct target server = *target;
    const uint64_t until_ms = clock_steady_ms() + FETCH_MS;
    enum status status = STATUS_INVALID;
    unsigned left = 1;
    for (const char *at = target->url; *at != '\0'; at++) {
        left += *at == ',';
    }
    for (const char *list = target->url;
         status != STATUS_OK && status != STATUS_NOT_FOUND && status != STATUS_CANCELLED &&
         registry_take_url(&list, server.url);
         left--) {
        uint64_t now_ms = min_u64(clock_steady_ms(), until_ms);
        status =
            fetch_from_server(http, &server, id, now_ms + (until_ms - now_ms) / left, out, error);
    }
    explicit_bzero(&server, sizeof(server));
    return status;
}
