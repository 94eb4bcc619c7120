#include "lib/serde/serde.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/text.h"
#include "lib/gzip/gzip.h"
#include "lib/serde/output.h"

enum { COMPILED_BYTES_MAX = 128 * 1024 * 1024 };

bool serde_format_read(struct bytes word, enum serde_format *out)
{
    bool is_avro = word.size == 0 || serde_is(word, "AVRO"), is_json = serde_is(word, "JSON");
    if (!is_avro && !is_json && !serde_is(word, "PROTOBUF")) {
        return false;
    }
    *out = is_avro ? SERDE_AVRO : is_json ? SERDE_JSON : SERDE_PROTOBUF;
    return true;
}

static struct bytes never_null(struct bytes text)
{
    return text.size > 0 ? text : bytes_of("", 0);
}

enum status serde_compile(enum serde_format format, struct bytes text,
                          const struct serde_reference *references, size_t count,
                          struct serde_schema **out, struct error *error)
{
    CHECK(format <= SERDE_JSON);
    struct serde_reference texts[1 + SERDE_REFERENCES_MAX] = {{bytes_of("", 0), never_null(text)}};
    size_t size = text.size;
    for (size_t i = 0; i < count && i < SERDE_REFERENCES_MAX; i++) {
        texts[1 + i] = (struct serde_reference){never_null(references[i].name),
                                                never_null(references[i].text)};
        size += references[i].text.size;
    }
    if (count > SERDE_REFERENCES_MAX || size > SERDE_SCHEMA_BYTES_MAX) {
        return error_set(error, STATUS_TOO_LARGE,
                         "a schema can have at most %d references, and %d MiB with them",
                         SERDE_REFERENCES_MAX, SERDE_SCHEMA_BYTES_MAX >> 20);
    }
    struct serde_schema *schema = calloc(1, sizeof(*schema));
    if (schema == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    schema->format = format;
    schema->arena.limit = COMPILED_BYTES_MAX;
    struct serde_compiler c = {.schema = schema,
                               .arena = &schema->arena,
                               .scratch.limit = COMPILED_BYTES_MAX,
                               .texts = texts,
                               .count = 1 + count,
                               .error = error};
    bool is_compiled = format == SERDE_AVRO       ? avro_compile(&c)
                       : format == SERDE_PROTOBUF ? protobuf_compile(&c)
                                                  : json_schema_compile(&c);
    CHECK(is_compiled || c.status != STATUS_OK);
    arena_release(&c.scratch);
    hash_index_release(&c.by_name);
    free(c.named.type);
    if (c.status != STATUS_OK) {
        serde_free(schema);
        return c.status;
    }
    *out = schema;
    return STATUS_OK;
}

void serde_free(struct serde_schema *schema)
{
    if (schema == NULL) {
        return;
    }
    for (size_t i = 0; i < schema->messages.count; i++) {
        free(schema->messages.type[i]->stated);
    }
    free(schema->root != NULL ? schema->root->stated : NULL);
    free(schema->messages.type);
    arena_release(&schema->arena);
    free(schema);
}

/* Such as: the Avro record's field items.price is cut off */
static enum status report_failure(const struct serde_output *o, enum serde_format format,
                                  struct error *error)
{
    enum { NAME_SHOWN = 40, PATH_SHOWN = 100 };
    static const char *const formats[] = {"Avro", "Protobuf", "JSON"};
    char path[OUTPUT_PATH_NAMES * (NAME_SHOWN + 1) + sizeof("...")] = "";
    char *at = stpcpy(path, o->path_count > OUTPUT_PATH_NAMES ? "..." : "");
    for (size_t i = min_u64(o->path_count, OUTPUT_PATH_NAMES); i-- > 0;) {
        struct bytes name = utf8_cut(o->path[i], NAME_SHOWN);
        at += snprintf(at, NAME_SHOWN + 2, "%.*s%s", (int)name.size, (const char *)name.data,
                       i > 0 ? "." : "");
    }
    return error_set(error, o->status, "the %s record%s%.*s %s", formats[format],
                     o->path_count > 0 ? "'s field " : "",
                     (int)utf8_cut(bytes_of_string(path), PATH_SHOWN).size, path, o->cause);
}

static bool unpack_payload(struct serde_output *o, const struct framing *record, struct buf *room,
                           struct bytes *out)
{
    enum status status = record->is_compressed
                             ? gzip_unpack(record->payload, SERDE_PAYLOAD_BYTES_MAX, room)
                             : STATUS_OK;
    *out = never_null(record->is_compressed ? buf_bytes(room) : record->payload);
    if (status == STATUS_TOO_LARGE || out->size > SERDE_PAYLOAD_BYTES_MAX) {
        return output_fail(o, STATUS_TOO_LARGE, "has more than %d MiB without compression",
                           SERDE_PAYLOAD_BYTES_MAX >> 20);
    }
    return status == STATUS_OK ||
           (status == STATUS_NO_MEMORY
                ? output_fail(o, status, "needs more memory than there is")
                : output_fail(o, STATUS_INVALID,
                              "is not compressed with zlib, as its header says"));
}

enum status serde_decode(const struct serde_schema *schema, const struct framing *record,
                         struct buf *out, const struct serde_stated **out_stated,
                         struct error *error)
{
    enum { JSON_BYTES_LEAST = 4 * 1024 * 1024, JSON_BYTES_PER_BYTE = 256 };
    AUTO(buf_release) struct buf unpacked = {0};
    char cause[ERROR_TEXT_BYTES];
    struct serde_output o = {.buf = out, .cause = cause};
    struct serde_type *type = schema->root;
    struct bytes payload;
    const size_t before = out->size;
    if (!unpack_payload(&o, record, &unpacked, &payload)) {
        return report_failure(&o, schema->format, error);
    }
    o.size_max = before + min_u64(JSON_BYTES_LEAST + JSON_BYTES_PER_BYTE * payload.size,
                                  SERDE_JSON_BYTES_MAX);
    o.end = min_u64(out->capacity, o.size_max);
    bool is_decoded = schema->format == SERDE_AVRO ? avro_decode(&o, type, record->kind, payload)
                      : schema->format == SERDE_PROTOBUF
                          ? protobuf_decode(&o, schema, record, payload, &type)
                          : json_schema_decode(&o, schema, payload);
    const struct serde_stated *stated = is_decoded && out_stated != NULL ? serde_state(type) : NULL;
    if (!is_decoded || (out_stated != NULL && stated == NULL)) {
        out->size = before;
        return is_decoded ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                          : report_failure(&o, schema->format, error);
    }
    if (out_stated != NULL) {
        *out_stated = stated;
    }
    return STATUS_OK;
}
