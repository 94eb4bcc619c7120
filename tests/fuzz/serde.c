/* A registry's schemas and their records. An input is a letter for the language (A, P or J), a schema, a
 * zero, a reference named "r", another zero, and a framed record. */
#include "lib/serde/serde.h"

#include "base/cleanup.h"
#include "base/crc32c.h"
#include "lib/record/columns.h"
#include "lib/record/debezium.h"
#include "lib/record/scan.h"
#include "lib/serde/resolve.h"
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

/* Against a column of each kind for each of a few names that the seeds have. */
static void check_resolved(const struct serde_schema *schema, const struct framing *record,
                           bool keeps_unread)
{
    static const char *const names[] = {"id", "a", "after", "next", "items", "string"};
    enum { NAMES = sizeof(names) / sizeof(names[0]), KINDS = SERDE_COLUMN_ROW + 1 };
    AUTO(serde_history_release) struct serde_history history = {0};
    AUTO(arena_release) struct arena arena = {0};
    AUTO(buf_release) struct buf json = {0};
    struct serde_column columns[2][NAMES * KINDS];
    for (size_t i = 0; i < (size_t)NAMES * KINDS; i++) {
        const enum serde_column_kind kind = (enum serde_column_kind)(i % KINDS);
        columns[0][i] = columns[1][i] =
            (struct serde_column){.name = bytes_of_string(names[i / KINDS]), .kind = kind};
        columns[0][i].children = &columns[1][kind == SERDE_COLUMN_ROW ? 0 : i / KINDS];
        columns[0][i].count = kind == SERDE_COLUMN_ROW ? (size_t)NAMES * KINDS : 1;
        columns[1][i].kind = kind > SERDE_COLUMN_BINARY ? SERDE_COLUMN_ANY : kind;
    }
    struct serde_resolver *resolver =
        serde_resolver_new(&(struct serde_reader){.columns = columns[0],
                                                  .count = (size_t)NAMES * KINDS,
                                                  .history = &history,
                                                  .keeps_unread = keeps_unread});
    const struct serde_resolution *resolution = NULL;
    struct serde_row row;
    struct error error;
    if (serde_resolve(resolver, schema, record, &resolution, &error) == STATUS_OK &&
        resolution->is_typed && serde_read(resolution, record, &arena, &row, &error) == STATUS_OK &&
        serde_value_json(&row.value, &json, &error) == STATUS_OK) {
        struct json_reader reader = scan_of(buf_bytes(&json), NULL);
        CHECK(scan_value(&reader, NULL) && reader.at == reader.end);
    }
    /* Readers resolve again until the history stays the same. */
    const uint64_t changes = ++history.changes;
    status_ignore(serde_resolve(resolver, schema, record, &resolution, &error),
                  "it was tried before");
    json.size = 0;
    CHECK(serde_history_write(&history, &json) == STATUS_OK);
    CHECK(serde_history_merge(&history, buf_bytes(&json)) == STATUS_OK);
    CHECK(history.changes == changes);
    serde_resolver_free(resolver);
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
        const uint32_t choice = crc32c(0, data, size) % 8; /* resolving is costly */
        if (choice < 2) {
            check_resolved(schema, &record, choice == 0);
        }
    }
    serde_free(schema);
    return 0;
}
