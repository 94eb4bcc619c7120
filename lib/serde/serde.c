#include "lib/serde/serde.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "lib/gzip/gzip.h"
#include "lib/serde/output.h"

enum { COMPILED_BYTES_MAX = 128 * 1024 * 1024 };

const char *const serde_languages[] = {"Avro", "Protobuf", "JSON"};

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

static bool unpack_payload(struct serde_output *o, struct bytes *payload)
{
    AUTO(buf_release) struct buf room = {0};
    enum status status = gzip_unpack(*payload, SERDE_PAYLOAD_BYTES_MAX, &room);
    if (status == STATUS_OK) {
        *payload = arena_copy(o->arena, buf_bytes(&room));
    }
    return status == STATUS_TOO_LARGE
               ? output_fail(o, status, "has more than %d MiB without compression",
                             SERDE_PAYLOAD_BYTES_MAX >> 20)
           : status == STATUS_NO_MEMORY || payload->data == NULL
               ? output_lacks_memory(o)
               : status == STATUS_OK ||
                     output_fail(o, STATUS_INVALID,
                                 "is not compressed with zlib, as its header says");
}

bool serde_open(struct serde_output *o, const struct serde_schema *schema,
                const struct framing *record, struct serde_type **out_type,
                struct bytes *out_payload)
{
    enum { VALUES_LEAST = 512 * 1024, VALUES_PER_BYTE = 32 };
    *out_type = schema->root;
    *out_payload = never_null(record->payload);
    if (record->is_compressed && !unpack_payload(o, out_payload)) {
        return false;
    }
    if (out_payload->size > SERDE_PAYLOAD_BYTES_MAX) {
        return output_fail(o, STATUS_TOO_LARGE, "has more than %d MiB without compression",
                           SERDE_PAYLOAD_BYTES_MAX >> 20);
    }
    o->values_left = min_u64(VALUES_LEAST + VALUES_PER_BYTE * out_payload->size, SERDE_VALUES_MAX);
    return schema->format != SERDE_PROTOBUF ||
           (*out_type = protobuf_message(schema, record, out_payload)) != NULL ||
           output_fail(o, STATUS_INVALID,
                       record->header != NULL
                           ? "has no header that names one of its schema's messages"
                           : "does not begin with the index of one of its schema's messages");
}

static bool write_record(struct serde_output *o, const struct serde_schema *schema,
                         const struct framing *record, struct serde_type **out_type)
{
    enum { JSON_BYTES_LEAST = 4 * 1024 * 1024, JSON_BYTES_PER_BYTE = 256 };
    struct serde_value value = {0};
    struct bytes payload;
    if (!serde_open(o, schema, record, out_type, &payload)) {
        return false;
    }
    o->size_max = o->buf->size + min_u64(JSON_BYTES_LEAST + JSON_BYTES_PER_BYTE * payload.size,
                                         SERDE_JSON_BYTES_MAX);
    o->end = min_u64(o->buf->capacity, o->size_max);
    if (schema->format == SERDE_JSON) {
        return json_schema_decode(o, schema, payload);
    }
    return (schema->format == SERDE_AVRO ? avro_decode(o, *out_type, record->kind, payload, &value)
                                         : protobuf_decode(o, *out_type, payload, &value)) &&
           output_value(o, value);
}

enum status serde_decode(const struct serde_schema *schema, const struct framing *record,
                         struct buf *out, const struct serde_stated **out_stated,
                         struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    char cause[ERROR_TEXT_BYTES];
    struct serde_output o = {.arena = &arena, .buf = out, .cause = cause};
    struct serde_type *type = NULL;
    const size_t before = out->size;
    bool is_decoded = write_record(&o, schema, record, &type);
    const struct serde_stated *stated = is_decoded && out_stated != NULL ? serde_state(type) : NULL;
    if (!is_decoded || (out_stated != NULL && stated == NULL)) {
        out->size = before;
        return is_decoded ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                          : output_report(&o, serde_languages[schema->format], error);
    }
    if (out_stated != NULL) {
        *out_stated = stated;
    }
    return STATUS_OK;
}
