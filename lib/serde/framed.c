#include "lib/serde/framed.h"

#include "base/check.h"
#include "lib/record/scan.h"

static bool is_json_object(struct bytes text)
{
    struct json_reader json = scan_of(text, NULL);
    return text.size > 0 && text.data[0] == '{' && scan_value(&json, NULL) &&
           scan_trimmed(bytes_of(json.at, (size_t)(json.end - json.at))).size == 0;
}

/* Glue's serializers may compress it, and the decoder of JSON knows how. */
static enum status inflate_json(const struct framing *framing, struct buf *out)
{
    struct serde_schema *any = NULL;
    struct error why;
    size_t start = out->size;
    enum status status = serde_compile(SERDE_JSON, bytes_of_string("{}"), NULL, 0, &any, &why);
    status = status == STATUS_OK ? serde_decode(any, framing, out, NULL, &why) : status;
    serde_free(any);
    if (status == STATUS_OK && out->data[start] != '{') {
        out->size = start;
        return STATUS_INVALID;
    }
    return status;
}

static enum status read_without_schema(const struct framing *framing, struct buf *out)
{
    if (framing->is_compressed) {
        return inflate_json(framing, out);
    }
    return is_json_object(framing->payload)
               ? buf_append(out, framing->payload.data, framing->payload.size)
               : STATUS_INVALID;
}

enum status framed_decode(const struct serde_schema *schema, const struct framing *framing,
                          struct buf *out, const struct serde_stated **out_stated,
                          struct error *error)
{
    struct error why;
    char words[FRAMING_TEXT_BYTES];
    CHECK(schema == NULL || framing->problem == NULL);
    if (schema == NULL && out_stated != NULL) {
        *out_stated = NULL;
    }
    enum status status = schema == NULL ? read_without_schema(framing, out)
                                        : serde_decode(schema, framing, out, out_stated, &why);
    if (status == STATUS_OK) {
        return status;
    }
    if (status == STATUS_NO_MEMORY) {
        return error_set(error, status, "out of memory");
    }
    framing_write(framing, words);
    return schema == NULL
               ? error_set(error, STATUS_INVALID, "it is %s, and no registry is named", words)
               : error_set(error, STATUS_INVALID, "it is %s, but %s", words, why.text);
}
