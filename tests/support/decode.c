/* Decodes framed records with lib/serde, for comparisons with other libraries.
 *
 * usage: weir-decode [--measure] AVRO|PROTOBUF|JSON SCHEMA [REFERENCE...]      the texts themselves
 *
 * Each line of the input is a record in hex. For each it prints an object with the "value" and its
 * "columns", or an "error". It is an error too if those columns do not take the value.
 *
 * --measure prints instead what a record costs in CPU time: decoding it, and reading its JSON into a row. */
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/json.h"
#include "lib/record/cells.h"
#include "lib/serde/serde.h"

enum { ROUNDS = 20, REPEATS = 20000 };

static double cpu_ns(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (double)now.tv_sec * 1e9 + (double)now.tv_nsec;
}

static void measure(const struct serde_schema *schema, const struct framing *record,
                    struct row_reader *reader, struct buf *json, struct json *out)
{
    double decoding = 1e18, reading = 1e18;
    for (int round = 0; round < ROUNDS; round++) {
        const struct serde_stated *stated = NULL;
        struct row row;
        double start = cpu_ns();
        for (int i = 0; i < REPEATS; i++) {
            json->size = 0;
            enum status status = serde_decode(schema, record, json, &stated, NULL);
            CHECK(status == STATUS_OK);
        }
        double middle = cpu_ns();
        for (int i = 0; i < REPEATS; i++) {
            struct bytes text = buf_bytes(json);
            enum status status = row_read(reader, &text, &row, NULL);
            CHECK(status == STATUS_OK);
        }
        double end = cpu_ns();
        decoding = middle - start < decoding ? middle - start : decoding;
        reading = end - middle < reading ? end - middle : reading;
    }
    json_number(out, "decoding_ns", (uint64_t)(decoding / REPEATS));
    json_number(out, "reading_ns", (uint64_t)(reading / REPEATS));
}

static enum status decode(const struct serde_schema *schema, struct bytes data, bool measures,
                          struct json *out, struct error *error)
{
    AUTO(buf_release) struct buf json = {0};
    AUTO(columns_release) struct columns columns = {0};
    AUTO(row_reader_release) struct row_reader reader = {.columns = &columns};
    const struct serde_stated *stated = NULL;
    struct framing record;
    struct row row;
    if (!framing_read(data, &record)) {
        return error_set(error, STATUS_INVALID, "it has no header");
    }
    enum status status = serde_decode(schema, &record, &json, &stated, error);
    if (status != STATUS_OK) {
        return status;
    }
    struct bytes text = buf_bytes(&json);
    json_raw(out, "value", text);
    json_text(out, "columns", stated->whole_columns);
    if (stated->whole_columns.size == 0 || text.data[0] != '{') {
        return STATUS_OK;
    }
    status = columns_parse((const char *)stated->whole_columns.data, &columns, error);
    status = status == STATUS_OK ? row_read(&reader, &text, &row, error) : status;
    if (status == STATUS_OK && measures) {
        measure(schema, &record, &reader, &json, out);
    }
    return status;
}

int main(int argc, char **argv)
{
    struct serde_reference references[SERDE_REFERENCES_MAX];
    struct serde_schema *schema = NULL;
    struct error error = {.text = "usage: weir-decode [--measure] FORMAT SCHEMA [REFERENCE...]"};
    enum serde_format format = SERDE_AVRO;
    bool measures = argc > 1 && strcmp(argv[1], "--measure") == 0;
    size_t count = 0, capacity = 0;
    argv += measures;
    argc -= measures;
    for (int i = 3; i < argc && count < SERDE_REFERENCES_MAX; i++) {
        references[count++] = (struct serde_reference){.text = bytes_of_string(argv[i])};
    }
    if (argc < 3 || !serde_format_read(bytes_of_string(argv[1]), &format) ||
        serde_compile(format, bytes_of_string(argv[2]), references, count, &schema, &error) !=
            STATUS_OK) {
        (void)fprintf(stderr, "weir-decode: %s\n", error.text);
        return 1;
    }
    AUTO(free_pointer) char *line = NULL;
    for (ssize_t size = 0; (size = getline(&line, &capacity, stdin)) > 0;) {
        AUTO(json_release) struct json out = {0};
        bool is_hex = hex_read(line, (size_t)size / 2, (uint8_t *)line);
        CHECK(is_hex);
        json_object_begin(&out, NULL);
        if (decode(schema, bytes_of(line, (size_t)size / 2), measures, &out, &error) != STATUS_OK) {
            json_string(&out, "error", error.text);
        }
        json_object_end(&out);
        json_line_end(&out);
        CHECK(!out.failed);
        (void)fwrite(out.out.data, 1, out.out.size, stdout);
    }
    serde_free(schema);
    return 0;
}
