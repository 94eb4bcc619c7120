/* What one record costs the SQL engine as JSON, as Avro and as Protobuf.
 *
 * usage: weir_bench_sql_schemas [RECORDS [json|avro|protobuf]]
 *
 * The first query reads all eight columns, and the second reads two. With one format, valgrind's callgrind
 * counts instructions, which do not depend on the machine's load. */
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/varint.h"
#include "lib/sql/record/resolved.h"
#include "lib/sql/task/task.h"

enum { DIFFERENT = 1000 };

static const char *const formats[] =
    {[SERDE_AVRO] = "avro", [SERDE_PROTOBUF] = "protobuf", [SERDE_JSON] = "json"};
static const char *const schemas[] = {
    [SERDE_AVRO] =
        "{\"type\":\"record\",\"name\":\"Order\",\"fields\":[{\"name\":\"id\",\"type\":\"long\"},"
        "{\"name\":\"placed\",\"type\":{\"type\":\"long\",\"logicalType\":\"timestamp-millis\"}},"
        "{\"name\":\"customer\",\"type\":\"string\"},{\"name\":\"region\",\"type\":[\"null\",\"string\"]},"
        "{\"name\":\"price\",\"type\":\"double\"},{\"name\":\"quantity\",\"type\":\"int\"},"
        "{\"name\":\"status\",\"type\":\"int\"},{\"name\":\"paid\",\"type\":\"boolean\"}]}",
    [SERDE_PROTOBUF] =
        "syntax='proto3'; message Order {int64 id=1; google.protobuf.Timestamp placed=2;"
        "string customer=3; string region=4; double price=5; int32 quantity=6;"
        "int32 status=7; bool paid=8;}"};

static void put_bytes(struct buf *out, const void *data, size_t size)
{
    CHECK(buf_append(out, data, size) == STATUS_OK);
}

/* Avro has no tags. */
static void put_number(struct buf *out, enum serde_format format, uint8_t tag, int64_t number)
{
    put_bytes(out, &tag, format == SERDE_PROTOBUF);
    CHECK(buf_append_varint(out, format == SERDE_AVRO ? zigzag(number) : (uint64_t)number) ==
          STATUS_OK);
}

static void put_text(struct buf *out, enum serde_format format, uint8_t tag, struct bytes text)
{
    put_number(out, format, tag, (int64_t)text.size);
    put_bytes(out, text.data, text.size);
}

static struct bytes make_record(enum serde_format format, int n, struct arena *arena)
{
    AUTO(buf_release) struct buf out = {0};
    AUTO(buf_release) struct buf time = {0};
    const int64_t seconds = 1769940000 + n % 60;
    const struct bytes customer = arena_format(arena, "customer-%d", n * 7919 % 100000);
    const double price = (1999 + n) / 100.0;
    if (format == SERDE_JSON) {
        return arena_format(
            arena,
            "{\"id\":%d,\"placed\":\"2026-02-01T10:00:%02d.250Z\",\"customer\":\"%s\","
            "\"region\":\"eu-central\",\"price\":%.2f,\"quantity\":%d,\"status\":200,\"paid\":true}",
            1000000 + n, n % 60, (const char *)customer.data, price, 1 + n % 9);
    }
    put_bytes(&out, "\0\0\0\0\1\0", format == SERDE_AVRO ? 5 : 6);
    put_number(&out, format, 0x08, 1000000 + n);
    if (format == SERDE_AVRO) {
        put_number(&out, format, 0, seconds * 1000 + 250);
    } else {
        put_number(&time, format, 0x08, seconds);
        put_number(&time, format, 0x10, 250000000);
        put_text(&out, format, 0x12, buf_bytes(&time));
    }
    put_text(&out, format, 0x1a, customer);
    put_bytes(&out, "\2", format == SERDE_AVRO);
    put_text(&out, format, 0x22, bytes_of_string("eu-central"));
    put_bytes(&out, "\x29", format == SERDE_PROTOBUF);
    put_bytes(&out, &price, sizeof(price));
    put_number(&out, format, 0x30, 1 + n % 9);
    put_number(&out, format, 0x38, 200);
    put_bytes(&out, "\x40", format == SERDE_PROTOBUF);
    put_bytes(&out, "\1", 1);
    return arena_copy(arena, buf_bytes(&out));
}

static void count_rows(void *context, size_t stream, const struct batch *rows)
{
    (void)stream;
    *(uint64_t *)context += rows->count;
}

static void measure(enum serde_format format, const char *columns, uint64_t count)
{
    AUTO(arena_release) struct arena arena = {0};
    AUTO(serde_history_release) struct serde_history history = {0};
    struct serde_schema *schema = NULL;
    struct bytes records[DIFFERENT];
    uint64_t rows = 0;
    for (int i = 0; i < DIFFERENT; i++) {
        records[i] = make_record(format, i, &arena);
    }
    struct plan *plan = plan_new(
        arena_format(
            &arena,
            "CREATE TABLE t (id BIGINT, placed TIMESTAMP(3), customer STRING, region STRING, "
            "price DOUBLE, quantity INT, status INT, paid BOOLEAN) WITH ('topic' = 't', "
            "'format' = '%s'); SELECT %s FROM t WHERE status = 200",
            format == SERDE_JSON ? "json" : "registry", columns),
        NULL, &(struct sql_errors){0});
    CHECK(plan != NULL);
    struct record_parts parts = {0};
    if (format != SERDE_JSON) {
        CHECK(serde_compile(format, bytes_of_string(schemas[format]), NULL, 0, &schema, NULL) ==
              STATUS_OK);
        parts.resolver =
            record_resolver_new(plan->inputs[0].reader, &history, bytes_of_string("t"), false);
    }
    struct task *task = task_new(plan, &(struct task_limits){0}, count_rows, &rows);
    const uint64_t begin_us = clock_read_us(CLOCK_PROCESS_CPUTIME_ID);
    for (uint64_t i = 0; i < count; i++) {
        const struct task_record record = {
            .time_ms = 1, .data = records[i % DIFFERENT], .parts = &parts};
        struct framing framing;
        if (schema != NULL && framing_find(record.data, parts.headers, FRAMING_VALUE, &framing)) {
            (void)record_resolve(parts.resolver, FRAMING_VALUE, schema, &framing);
        }
        task_put(task, 0, &record);
    }
    task_finish(task);
    CHECK(rows == count);
    (void)printf("%-8s SELECT %-5s %6.0f ns a record\n", formats[format], columns,
                 (double)(clock_read_us(CLOCK_PROCESS_CPUTIME_ID) - begin_us) * 1e3 /
                     (double)count);
    task_free(task);
    record_resolver_free(parts.resolver);
    plan_free(plan);
    serde_free(schema);
}

int main(int argc, char **argv)
{
    const uint64_t count = argc > 1 ? strtoull(argv[1], NULL, 10) : 2000000;
    for (enum serde_format format = SERDE_AVRO; format <= SERDE_JSON; format++) {
        if (argc <= 2 || strcmp(argv[2], formats[format]) == 0) {
            measure(format, "*", count);
            measure(format, "price", count);
        }
    }
    return EXIT_SUCCESS;
}
