/* For tests/bench/paths: what SQL, deliveries and commands do with each untidy record, and with each row
 * of a list. Every function whose name ends with _path handles RECORDS of them. */
#include <stdio.h>
#include <stdlib.h>

#include "apps/cli/cluster/figures.h"
#include "base/check.h"
#include "base/cleanup.h"
#include "lib/delivery/filter/filter.h"
#include "lib/delivery/spec/alternatives.h"
#include "lib/delivery/spec/jq_syntax.h"
#include "lib/record/infer.h"
#include "lib/record/search.h"
#include "lib/sql/task/task.h"
#include "lib/topics/filter.h"

enum { RECORDS = 3000, FIELDS = 160, FIELDS_PRESENT = 40 };

#define PATH [[gnu::noinline]] static void

static struct arena texts;
static struct bytes nested[RECORDS], sparse[RECORDS];

static void add(struct buf *to, struct bytes text)
{
    CHECK(buf_append(to, text.data, text.size) == STATUS_OK);
}

/* Every other one of `nested` has an address, and each of `sparse` has other fields. */
static void make_records(void)
{
    uint32_t random = 1;
    for (unsigned n = 0; n < RECORDS; n++) {
        nested[n] = arena_format(
            &texts,
            "{\"id\":%u,\"grams\":%u,%s\"remark\":\"Paket BESCHÄDIGT, 再配達を希望, Ключ у соседа, left with \\\"Bob\\\"\","
            "\"route\":[{\"hub\":\"Köln\",\"minutes\":%u},{\"hub\":\"Malmö\",\"minutes\":7.5}],\"label\":\"%024x\"}",
            n, n * 7,
            n % 2 == 0 ? "\"address\":{\"country\":\"PL\",\"street\":\"Große Gasse\"}," : "",
            n % 900, n);
        AUTO(buf_release) struct buf record = {0};
        add(&record, arena_format(&texts, "{\"id\":%u", n));
        for (unsigned group = 0; group < FIELDS; group += FIELDS / FIELDS_PRESENT) {
            random = random * 1664525 + 1013904223;
            add(&record, arena_format(&texts, ",\"sensor_%u\":%u",
                                      group + (random >> 16) % (FIELDS / FIELDS_PRESENT), n));
        }
        add(&record, bytes_of_string("}"));
        sparse[n] = arena_copy(&texts, buf_bytes(&record));
    }
}

/* ---- SQL ---- */

static void count_rows(void *context, size_t stream, const struct batch *rows)
{
    (void)stream;
    *(size_t *)context += rows->count;
}

static void put_all(struct task *task, const struct bytes *records)
{
    for (size_t n = 0; n < RECORDS; n++) {
        task_put(task, 0, &(struct task_record){.time_ms = 1, .data = records[n]});
    }
    task_finish(task);
}

PATH optional_fields_path(struct task *task)
{
    put_all(task, sparse);
}

PATH lower_path(struct task *task)
{
    put_all(task, nested);
}

static void run_one(struct bytes code, void (*path)(struct task *), size_t expected)
{
    struct sql_errors errors = {0};
    size_t rows = 0;
    struct plan *plan = plan_new(code, NULL, &errors);
    CHECK(plan != NULL);
    struct task *task = task_new(plan, &(struct task_limits){0}, count_rows, &rows);
    path(task);
    CHECK(task_failure(task) == NULL && rows == expected);
    task_free(task);
    plan_free(plan);
}

static void run_queries(void)
{
    AUTO(buf_release) struct buf code = {0};
    add(&code, bytes_of_string("CREATE TABLE t (id BIGINT"));
    for (unsigned i = 0; i < FIELDS; i++) {
        add(&code, arena_format(&texts, ", sensor_%u INT", i));
    }
    add(&code, bytes_of_string("); SELECT id FROM t WHERE id = 7"));
    run_one(buf_bytes(&code), optional_fields_path, 1);
    run_one(
        bytes_of_string(
            "CREATE TABLE t (id BIGINT, remark STRING);"
            "SELECT id FROM t WHERE LOWER(remark) LIKE 'paket beschädigt, 再配達を希望, ключ%'"),
        lower_path, RECORDS);
}

/* ---- deliveries ---- */

PATH inference_path(struct infer *infer)
{
    for (size_t n = 0; n < RECORDS; n++) {
        CHECK(infer_add(infer, sparse[n]) == STATUS_OK);
    }
    CHECK(infer_root(infer)->field_count == 1 + FIELDS);
}

PATH default_key_path(const struct alternatives *key)
{
    for (size_t n = 0; n < RECORDS; n++) {
        AUTO(arena_release) struct arena arena = {0};
        struct bytes value;
        CHECK(alternatives_evaluate(key, nested[n], &arena, &value) &&
              bytes_equal(value, bytes_of_string(n % 2 == 0 ? "PL" : "none")));
    }
}

PATH jq_members_path(const struct jq_members *members)
{
    AUTO(arena_release) struct arena arena = {0};
    for (size_t n = 0; n < RECORDS; n++) {
        CHECK(jq_members_keep(members, nested[n], &arena).size < sizeof("{\"grams\":99999}"));
    }
}

PATH filter_path(const struct spec *spec)
{
    for (size_t n = 0; n < RECORDS; n++) {
        enum row_verdict verdict;
        CHECK(spec_judge_row(spec, nested[n], &verdict) == STATUS_OK &&
              verdict == (n % 2 == 0 ? ROW_PASSES : ROW_LEFT_OUT));
    }
}

static void run_deliveries(void)
{
    struct infer *infer = infer_new();
    inference_path(infer);
    infer_free(infer);

    struct alternatives key;
    CHECK(alternatives_parse(".address.country // \"none\"", &key));
    default_key_path(&key);

    struct jq_members members = {0};
    jq_syntax_find_members("if .grams > 9000 then \"heavy\" else \"light\" end", &members);
    jq_members_path(&members);

    static struct spec spec;
    struct filter *filter = NULL;
    CHECK(filter_compile(bytes_of_string("{\"address\": {\"country\": [\"PL\"]}}"), FILTER_ON_BODY,
                         &filter, &(struct error){0}) == STATUS_OK);
    spec.row_filter = filter;
    filter_path(&spec);
    filter_free(filter);
}

/* ---- commands ---- */

static void search_all(const char *pattern)
{
    AUTO(record_search_release) struct record_search search = {0};
    CHECK(record_search_compile(&search, bytes_of_string(pattern), SEARCH_THOROUGH, NULL) ==
          STATUS_OK);
    for (size_t n = 0; n < RECORDS; n++) {
        CHECK(record_search_test(&search, nested[n]) == STATUS_NOT_FOUND);
    }
}

PATH match_path(void)
{
    search_all("[a-z]+ (lost|stolen)");
}

PATH match_literal_path(void)
{
    search_all("\\w+@other\\.example");
}

PATH list_path(const char *metrics)
{
    struct figures figures = {0};
    figures_read(&figures, metrics, "weir_stream_", "stream");
    for (unsigned n = 0; n < RECORDS; n++) {
        char name[16];
        double value;
        (void)snprintf(name, sizeof(name), "s%u", n);
        CHECK(figures_find(&figures, "weir_stream_bytes", name, &value) && (unsigned)value == n);
    }
    figures_close(&figures);
}

static void run_commands(void)
{
    match_path();
    match_literal_path();

    AUTO(buf_release) struct buf metrics = {0};
    for (unsigned n = 0; n < RECORDS; n++) {
        add(&metrics, arena_format(&texts, "weir_stream_bytes{stream=\"s%u\"} %u\n", n, n));
    }
    list_path((const char *)arena_copy(&texts, buf_bytes(&metrics)).data);
}

int main(void)
{
    make_records();
    run_queries();
    run_deliveries();
    run_commands();
    arena_release(&texts);
    return EXIT_SUCCESS;
}
