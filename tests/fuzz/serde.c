/* A registry's schemas and their records. An input is a letter for the language (A, P or J), a schema, a
 * zero, a reference named "r", another zero, and a framed record. */
#include "lib/serde/serde.h"

#include "base/cleanup.h"
#include "lib/record/columns.h"
#include "lib/record/debezium.h"
#include "lib/record/scan.h"
#include "tests/fuzz/fuzz.h"

static struct bytes take_text(struct bytes *input)
{
    const uint8_t *zero = memchr(input->data, 0, input->size);
    struct bytes text =
        bytes_of(input->data, zero != NULL ? (size_t)(zero - input->data) : input->size);
    size_t used = text.size + (zero != NULL);
    *input = bytes_of(input->data + used, input->size - used);
    return text;
}

static void check_stated(const struct serde_stated *stated)
{
    AUTO(buf_release) struct buf text = {0};
    char outdated[NOTICE_BYTES] = "";
    struct bytes fields = stated->fields;
    CHECK((stated->columns.size == 0) == (fields.size == 0));
    CHECK(stated->columns.size == 0 || columns_are_valid((const char *)stated->columns.data));
    CHECK(stated->whole_columns.size == 0 ||
          columns_are_valid((const char *)stated->whole_columns.data));
    enum status status =
        fields.size > 0 ? debezium_take_columns(&fields, NULL, &text, outdated) : STATUS_OK;
    CHECK(status == STATUS_OK);
    CHECK(bytes_equal(buf_bytes(&text), stated->columns) ||
          strcasestr((const char *)stated->columns.data, "__deleted") != NULL);
}

static void check_record(const struct serde_schema *schema, const struct framing *record)
{
    AUTO(buf_release) struct buf json = {0};
    const struct serde_stated *stated = NULL;
    struct error error = {0};
    enum status status = serde_decode(schema, record, &json, &stated, &error);
    if (status != STATUS_OK) {
        CHECK(json.size == 0 && error.status == status &&
              (status == STATUS_INVALID || status == STATUS_TOO_LARGE));
        return;
    }
    struct json_reader reader = scan_of(buf_bytes(&json), NULL);
    bool is_json = scan_value(&reader, NULL);
    CHECK(is_json && reader.at == reader.end);
    check_stated(stated);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    struct bytes input = bytes_of(data + 1, size - 1), text = take_text(&input);
    const struct serde_reference reference = {bytes_of_string("r"), take_text(&input)};
    struct serde_schema *schema = NULL;
    struct framing record;
    enum serde_format format = data[0] == 'P'   ? SERDE_PROTOBUF
                               : data[0] == 'J' ? SERDE_JSON
                                                : SERDE_AVRO;
    if (serde_compile(format, text, &reference, reference.text.size > 0, &schema, NULL) ==
            STATUS_OK &&
        framing_read(input, &record)) {
        check_record(schema, &record);
    }
    serde_free(schema);
    return 0;
}
