/* Tables in memory. tests/system/test_iceberg_files.py has other programs read such files. */
#include <stdio.h>

#include "apps/delivery/iceberg/create.h"
#include "apps/delivery/iceberg/manifest.h"
#include "apps/delivery/iceberg/value.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/rng.h"
#include "tests/support/test.h"

static struct lake {
    struct stored {
        struct bytes uri, body;
    } * stored;
    size_t count, capacity, gets, ranges;
    struct arena arena;
    struct iceberg_metadata metadata;
    struct iceberg_writer *writer;
    struct iceberg_files files;
    struct iceberg_list list;
    struct iceberg_snapshot snapshot;
} lake;
static struct error error;
static struct rng rng;

BEFORE_TESTS
{
    rng_init(&rng, 1);
}

static int clear(__attribute__((unused)) void **state)
{
    free(lake.stored);
    arena_release(&lake.arena);
    iceberg_metadata_release(&lake.metadata);
    iceberg_writer_free(lake.writer);
    iceberg_files_release(&lake.files);
    iceberg_list_release(&lake.list);
    lake = (struct lake){0};
    return 0;
}

static struct bytes *body_of(const char *uri)
{
    size_t at = lake.count - 1;
    while (!bytes_equal(lake.stored[at].uri, bytes_of_string(uri))) {
        assert_true(at-- > 0);
    }
    return &lake.stored[at].body;
}

static enum status put(void *context, const char *uri, struct bytes body, struct error *why)
{
    struct lake *to = context;
    if (!ARRAY_ROOM(to->stored, to->count, to->capacity)) {
        return iceberg_result(STATUS_NO_MEMORY, why);
    }
    to->stored[to->count++] =
        (struct stored){arena_copy(&to->arena, bytes_of_string(uri)), arena_copy(&to->arena, body)};
    return STATUS_OK;
}

static enum status get(void *context, const char *uri, struct buf *out, struct error *why)
{
    const struct bytes *body = body_of(uri);
    ((struct lake *)context)->gets++;
    return iceberg_result(buf_append(out, body->data, body->size), why);
}

static enum status get_range(void *context, const char *uri, uint64_t from, size_t size,
                             struct buf *out, struct error *why)
{
    ((struct lake *)context)->ranges++;
    return iceberg_result(buf_append(out, body_of(uri)->data + from, size), why);
}

static void fill(__attribute__((unused)) void *context, void *out, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        ((uint8_t *)out)[i] = (uint8_t)rng_next(&rng);
    }
}

static const struct iceberg_io io = {.context = &lake,
                                     .put = put,
                                     .get = get,
                                     .get_range = get_range,
                                     .random = fill};

/* The JSON of these tests has ' for ". */
static struct bytes quoted(const char *text)
{
    size_t size = strlen(text);
    uint8_t *copy = arena_take(&lake.arena, size + 1);
    for (size_t i = 0; i < size; i++) {
        copy[i] = text[i] == '\'' ? '"' : (uint8_t)text[i];
    }
    return bytes_of(copy, size);
}

/* Members in `first` hide the usual ones. */
static enum status open_table(const char *first, struct bytes schema, struct bytes spec,
                              const char *keys)
{
    char text[4096];
    (void)snprintf(
        text, sizeof(text),
        "{'metadata': {%s 'format-version': 2, 'table-uuid': 'u', 'location': 's3://b/t/', "
        "'last-sequence-number': 0, 'current-schema-id': 0, 'default-spec-id': 0, "
        "'schemas': [%.*s], 'partition-specs': [%.*s, {'spec-id': 1, 'fields': []}]}}",
        first, (int)schema.size, (const char *)schema.data, (int)spec.size,
        (const char *)spec.data);
    (void)clear(NULL);
    enum status status = iceberg_metadata_parse(quoted(text), &lake.metadata, &error);
    const struct iceberg_options options = {.unique_keys = keys};
    return status == STATUS_OK ? iceberg_writer_new(&lake.metadata, &options, &lake.writer, &error)
                               : status;
}

/* With the one required column v. */
static enum status open_simple(const char *first, const char *type, const char *transform,
                               const char *keys)
{
    return open_table(
        first,
        arena_format(&lake.arena,
                     "{'fields': [{'id': 7, 'name': 'v', 'required': true, 'type': %s}]}", type),
        arena_format(
            &lake.arena,
            "{'spec-id': 0, 'fields': [{'name': 'p', 'source-id': %d, 'field-id': 1000, 'transform': '%s'}]}",
            type[0] == '{' ? 99 : 7, transform),
        keys);
}

static enum status create(const char *text, const char *keys, const char *partitions)
{
    AUTO(columns_release) struct columns columns = {0};
    AUTO(iceberg_creation_release) struct iceberg_creation made = {0};
    assert_int_equal(columns_parse(text, &columns, NULL), STATUS_OK);
    enum status status = iceberg_creation_make(&columns, keys, partitions, &made, &error);
    return status == STATUS_OK
               ? open_table("'properties': {'weir.delete-files': 'equality'},",
                            buf_bytes(&made.schema.out), buf_bytes(&made.spec.out), keys)
               : status;
}

/* Records are separated by |. */
static void write_records(const char *text)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    struct group *group = bundle_group(&bundle, NULL, NULL, 0, 0);
    for (const char *at = (const char *)quoted(text).data; *at != '\0'; at += *at == '|') {
        struct bytes record = bytes_of(at, strcspn(at, "|"));
        assert_int_equal(bundle_add(&bundle, group, record, bytes_of("\n", 1), &(struct item){0}),
                         STATUS_OK);
        at += record.size;
    }
    const struct group *groups[] = {group};
    iceberg_files_release(&lake.files);
    assert_int_equal(iceberg_files_write(lake.writer, groups, 1, &io, &lake.files, &error),
                     STATUS_OK);
}

/* Leaves the list as it is read back. */
static enum status commit(void)
{
    AUTO(iceberg_list_release) struct iceberg_list list = lake.list;
    const struct iceberg_files *files = &lake.files;
    struct iceberg_snapshot *s = &lake.snapshot;
    lake.list = (struct iceberg_list){0};
    s->id = INT64_MAX - ++s->sequence_number;
    enum status status = iceberg_list_merge(&list, lake.writer, s, &io, &error);
    status = status == STATUS_OK ? iceberg_list_add(&list, lake.writer, s, &files, 1, &io, &error)
                                 : status;
    status = status == STATUS_OK ? iceberg_list_write(&list, lake.writer, s, &io, &error) : status;
    return status == STATUS_OK ? iceberg_list_read(&lake.list, s->manifest_list, &io, &error)
                               : status;
}

static const char *find(struct bytes text, const char *part)
{
    return memmem(text.data, text.size, part, strlen(part));
}

static void expect_error(enum status status, enum status wanted, const char *part)
{
    assert_int_equal(status, wanted);
    if (strstr(error.text, part) == NULL) {
        fail_msg("%s", error.text);
    }
}

TEST_IN(NULL, clear, snapshot_ids_keep_all_their_bits)
{
    assert_int_equal(
        open_simple("'current-snapshot-id': 9223372036854775806, 'snapshots': "
                    "[{'snapshot-id': 9223372036854775806}, {'snapshot-id': 9223372036854775807}],",
                    "'int'", "void", ""),
        STATUS_OK);
    assert_ptr_equal(lake.metadata.current, &lake.metadata.snapshots[0]);
    assert_true(iceberg_writer_fits(lake.writer, &lake.metadata));
    lake.metadata.schema_id++;
    assert_false(iceberg_writer_fits(lake.writer, &lake.metadata));
}

TEST_IN(NULL, clear, an_unsupported_table_is_refused_with_the_reason)
{
    expect_error(open_simple("'format-version': 1,", "'int'", "void", ""), STATUS_UNSUPPORTED,
                 "version 1");
    expect_error(open_simple("'format-version': 3,", "'int'", "void", ""), STATUS_UNSUPPORTED,
                 "version 3");
    expect_error(open_simple("'properties': {'encryption.key-id': 'k'},", "'int'", "void", ""),
                 STATUS_UNSUPPORTED, "encrypt");
    expect_error(open_simple("'current-snapshot-id': 5,", "'int'", "void", ""), STATUS_CORRUPT,
                 "current-snapshot-id");
    expect_error(open_simple("", "'variant'", "void", ""), STATUS_UNSUPPORTED, "variant");
    expect_error(open_simple("", "'decimal(2), x decimal(2)'", "void", ""), STATUS_UNSUPPORTED,
                 "column v");
    expect_error(open_simple("", "'int'", "zorder", ""), STATUS_UNSUPPORTED, "zorder");
    expect_error(open_simple("", "'int'", "bucket[0]", ""), STATUS_UNSUPPORTED, "bucket[0]");
    expect_error(open_simple("", "'date'", "hour", ""), STATUS_UNSUPPORTED, "unsuitable");
    expect_error(open_simple("", "'double'", "void", "v"), STATUS_INVALID, "double");
    expect_error(open_simple("", "'fixed[3]'", "void", "v"), STATUS_INVALID, "fixed");
    expect_error(open_simple("", "'int'", "void", "v,V"), STATUS_INVALID, "twice");
    expect_error(open_simple("", "'int'", "void", "w"), STATUS_INVALID, "no such column");
}

TEST_IN(NULL, clear, a_new_table_takes_partitions_as_spark_and_trino_spell_them)
{
    const char *columns =
        "id int, at timestamp, at_day int, u struct<name:string>, __deleted boolean";
    assert_int_equal(create(columns, "ID", "Days(at), bucket(id, 16),truncate( 4, u.name ), `id`"),
                     STATUS_OK);
    const struct iceberg_layout *data = &lake.writer->of[ICEBERG_DATA];
    assert_int_equal(data->columns.count, 4);
    assert_true(data->columns.column[0].is_required);
    assert_int_equal(data->spec.count, 4);
    assert_string_equal(data->spec.fields[0].result.name, "at_day_2");
    assert_int_equal(data->spec.fields[1].parameter, 16);
    assert_string_equal(data->spec.fields[2].source->name, "name");
    expect_error(create(columns, "", "day(at),hour(at)"), STATUS_INVALID, "already");
    expect_error(create(columns, "", "day(id)"), STATUS_INVALID, "type");
    expect_error(create(columns, "", "week(at)"), STATUS_INVALID, "month(COLUMN)");
    expect_error(create(columns, "", "day("), STATUS_INVALID, "month(COLUMN)");
    expect_error(create(columns, "", "bucket(id)"), STATUS_INVALID, "number");
}

/* The hashes are those of the specification's appendix B. */
TEST_IN(NULL, clear, transforms_give_the_values_of_the_specification)
{
    static const struct {
        const char *type, *transform, *record;
        int32_t result;
    } cases[] = {
        {"'int'", NULL, "{'v': 34}", 2017239379},
        {"'decimal(9, 2)'", NULL, "{'v': 14.20}", -500754589},
        {"'date'", NULL, "{'v': '2017-11-16'}", -653330422},
        {"'time'", NULL, "{'v': '22:31:08'}", -662762989},
        {"'timestamptz'", NULL, "{'v': '2017-11-16T14:31:08-08:00'}", -2047944441},
        {"'string'", NULL, "{'v': 'iceberg'}", 1210000089},
        {"'uuid'", NULL, "{'v': 'f79c3e09-677c-4bbd-a479-3f349cb785e7'}", 1488055340},
        {"'fixed[4]'", NULL, "{'v': '\\u0000\\u0001\\u0002\\u0003'}", -188683207},
        {"'timestamp'", "hour", "{'v': '1969-12-31 23:59:59'}", -1},
        {"'timestamp'", "month", "{'v': '1969-11-30 23:59:59'}", -2},
        {"'date'", "year", "{'v': '2026-12-31'}", 56},
        {"'long'", "truncate[10]", "{'v': -1}", -10},
        {"'decimal(30,2)'", "truncate[50]", "{'v': 10.65}", 1050},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        bool hashes = cases[i].transform == NULL;
        assert_int_equal(
            open_simple("", cases[i].type, hashes ? "bucket[2147483647]" : cases[i].transform, ""),
            STATUS_OK);
        write_records(cases[i].record);
        assert_int_equal(commit(), STATUS_OK);
        assert_int_equal(lake.list.count, 1);
        const struct column *result = &lake.writer->of[ICEBERG_DATA].spec.fields[0].result;
        assert_int_equal((int32_t)value_to_integer(result, lake.list.manifests[0].ranges[0].lower),
                         hashes ? cases[i].result & INT32_MAX : cases[i].result);
    }
}

TEST_IN(NULL, clear, the_last_valid_change_of_a_key_wins)
{
    AUTO(json_release) struct json summary = {.compact = true};
    const struct iceberg_files *files = &lake.files;
    assert_int_equal(create("s string, id int, n int", "id", ""), STATUS_OK);
    write_records(
        "{'id':1,'s':'old'}|{'id':2,'s':'old'}{'id':'02','s':'two'} |{'s':'old'}||"
        "{'id':3,'s':'old'}|{'id':1,'__deleted':true}|{'id':1,'s':'one','__deleted':false}|"
        "{'id':3,'n':'x','__deleted':'true'}{'id':1,'s':'old','n':'bad'}");
    assert_int_equal(files->of[ICEBERG_DATA].rows, 2);
    assert_int_equal(files->of[ICEBERG_DELETES].rows, 3);
    assert_int_equal(files->rejected, 2);
    assert_int_equal(files->unmatched.count, 0);
    struct bytes data = lake.stored[1].body, failed = buf_bytes(&files->failed);
    assert_true(find(data, "one") && find(data, "two") && !find(data, "old"));
    assert_true(find(failed, "Column id") && find(failed, "Column id") < find(failed, "Column n "));
    assert_int_equal(commit(), STATUS_OK);
    iceberg_list_summarize(&lake.list, lake.writer, &lake.snapshot, &summary);
    assert_non_null(find(buf_bytes(&summary.out), "\"operation\":\"overwrite\""));
    assert_non_null(find(buf_bytes(&summary.out), "\"total-equality-deletes\":\"3\""));
}

TEST_IN(NULL, clear, only_a_table_that_is_new_to_weir_gets_position_deletes)
{
    static const struct {
        const char *members;
        bool by_position;
    } cases[] = {
        {"", true},
        {"'properties': {'weir.mark.1.2.3.4': '1.2.3.4.5'},", false},
        {"'properties': {'weir.mark.1.2.3.4': '1.2.3.4.5', 'weir.delete-files': 'position'},",
         true},
        {"'properties': {'write.format.default': 'orc'},", false},
        {"'current-snapshot-id': 1, 'snapshots': [{'snapshot-id': 1, 'summary': {'total-records': '100000001'}}],",
         false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_int_equal(open_simple(cases[i].members, "'int'", "void", "v"), STATUS_OK);
        assert_int_equal(iceberg_writer_has_position_deletes(lake.writer), cases[i].by_position);
    }
    expect_error(open_simple("'properties': {'weir.delete-files': 'both'},", "'int'", "void", "v"),
                 STATUS_INVALID, "position or equality");
}

TEST_IN(NULL, clear, rows_that_the_table_cannot_hold_are_rejected)
{
    assert_int_equal(
        open_simple("",
                    "{'type': 'list', 'element-id': 8, 'element': 'int', 'element-required': true}",
                    "void", ""),
        STATUS_OK);
    write_records("{}|{'v':[1,null]}|{'v':[]}|{'v':[1],'__deleted':true}|nonsense");
    assert_int_equal(lake.files.rejected, 4);
    assert_int_equal(lake.files.of[ICEBERG_DATA].rows, 1);
    assert_int_equal(open_simple("", "'int'", "truncate[10]", ""), STATUS_OK);
    write_records("{'v':-2147483648}");
    assert_int_equal(lake.files.rejected, 1);
    assert_int_equal(lake.count, 0);
}

TEST_IN(NULL, clear, more_partitions_than_open_files_get_one_file_each)
{
    static char text[100000];
    assert_int_equal(create("a int, b int, c int", "", "a"), STATUS_OK);
    for (size_t i = 0, size = 0; i < 5000; i++) {
        size += (size_t)snprintf(text + size, sizeof(text) - size, "{'a':%zu,'x':1}|", i % 2500);
    }
    write_records(text);
    assert_int_equal(lake.count, 2500);
    assert_int_equal(lake.files.of[ICEBERG_DATA].rows, 5000);
    assert_int_equal(unmatched_total(&lake.files.unmatched), 5000);
}

/* Each data file's partition is the sequence number of its commit. Returns the sum of those. */
static int64_t check_entries(const struct iceberg_manifest *m)
{
    AUTO(avro_reader_release) struct avro_reader reader = {0};
    struct avro_value entry;
    int64_t sum = 0;
    assert_int_equal(avro_reader_open(&reader, *body_of(m->uri)), STATUS_OK);
    while (avro_reader_next(&reader, &entry) == STATUS_OK) {
        int64_t sequence = avro_number(&entry, 3, m->sequence_number);
        assert_int_equal(avro_number(&entry, 1, m->snapshot_id), INT64_MAX - sequence);
        assert_in_range(sequence, m->min_sequence_number, m->sequence_number);
        if (m->content == ICEBERG_DATA) {
            assert_int_equal(avro_number(avro_field(avro_field(&entry, 2), 102), 1000, 0),
                             sequence);
            assert_in_range(sequence, get_u32(m->ranges[0].lower.data),
                            get_u32(m->ranges[0].upper.data));
        }
        sum += sequence;
    }
    return sum;
}

TEST_IN(NULL, clear, merging_keeps_the_list_short_and_every_sequence_number)
{
    enum { COMMITS = 1200 };
    int64_t sum = 0;
    assert_int_equal(create("id int, n int", "id", "n"), STATUS_OK);
    for (int n = 1; n <= COMMITS; n++) {
        write_records((const char *)arena_format(&lake.arena, "{'id':1,'n':%d}", n).data);
        assert_int_equal(commit(), STATUS_OK);
        assert_true(lake.list.count <= 60);
    }
    assert_true(lake.gets / COMMITS < 4);
    for (size_t i = 0; i < lake.list.count; i++) {
        sum += check_entries(&lake.list.manifests[i]);
    }
    assert_int_equal(sum, COMMITS * (COMMITS + 1));
}

/* Two windows that change the keys v = from, from + 3, and so on. Returns the rows of the data files. */
static int64_t upsert_twice(int from, bool deletes, struct iceberg_cache *cache)
{
    AUTO(iceberg_files_release) struct iceberg_files first = {0};
    const struct iceberg_files *files[] = {&first, &lake.files};
    char text[2000];
    for (int window = 0; window < 2; window++) {
        size_t size = 0;
        for (int v = from + 30 * window; v < from + 30 * window + 60; v += 3) {
            size += (size_t)snprintf(text + size, sizeof(text) - size, "{'v':%d,'__deleted':%d}|",
                                     v % 300, deletes);
        }
        write_records(text);
        if (window == 0) {
            first = lake.files;
            lake.files = (struct iceberg_files){0};
        }
    }
    lake.snapshot.id = ++lake.snapshot.sequence_number;
    const struct iceberg_upsert upsert = {&lake.metadata, &lake.snapshot,      files,    2,
                                          cache,          .may_rewrite = true, .io = &io};
    assert_int_equal(iceberg_list_upsert(&lake.list, lake.writer, &upsert, &error), STATUS_OK);
    int64_t rows = 0;
    for (const struct iceberg_manifest *m = lake.list.manifests;
         m < lake.list.manifests + lake.list.count; m++) {
        rows += m->content == ICEBERG_DATA ? m->rows[ICEBERG_ADDED] + m->rows[ICEBERG_EXISTING] : 0;
    }
    return rows;
}

TEST_IN(NULL, clear, the_size_of_the_cache_changes_only_how_much_is_read)
{
    static const uint64_t limits[] = {0, 8000, 1000000};
    int64_t rows[100];
    size_t ranges = SIZE_MAX;
    for (size_t i = 0; i < sizeof(limits) / sizeof(limits[0]); i++) {
        atomic_ullong taken = 0;
        struct iceberg_cache cache = {.taken = &taken, .limit = limits[i]};
        assert_int_equal(open_simple("", "'int'", "bucket[2]", "v"), STATUS_OK);
        for (int turn = 0; turn < 100; turn++) {
            int64_t now = upsert_twice(turn * turn * 7 % 300, turn % 5 == 4, &cache);
            assert_true(i == 0 || now == rows[turn]);
            assert_true(now <= 900 && atomic_load(&taken) <= limits[i] && lake.list.count < 30);
            rows[turn] = now;
        }
        for (int from = 0; from < 300; from += from % 3 == 2 ? 58 : 1) { /* all keys */
            int64_t left = upsert_twice(from, true, &cache);
            assert_true(from < 242 || left == 0);
        }
        assert_true(lake.ranges < ranges);
        ranges = lake.ranges;
        iceberg_cache_release(&cache);
        assert_int_equal(atomic_load(&taken), 0);
    }
}

TEST_IN(NULL, clear, a_manifest_that_lost_a_whole_block_is_not_merged)
{
    AUTO(avro_reader_release) struct avro_reader reader = {0};
    assert_int_equal(create("id int", "", ""), STATUS_OK);
    for (int n = 0; n < 10; n++) {
        write_records("{'id':1}");
        assert_int_equal(commit(), STATUS_OK);
    }
    struct bytes *body = body_of(lake.list.manifests[3].uri);
    assert_int_equal(avro_reader_open(&reader, *body), STATUS_OK);
    body->size -= reader.file.rest.size;
    expect_error(commit(), STATUS_CORRUPT, "-m0.avro is damaged");
}

TEST(a_snappy_block_ends_with_its_checksum)
{
    AUTO(buf_release) struct buf out = {0};
    uint8_t block[] = {3, 8, 'a', 'b', 'c', 0x35, 0x24, 0x41, 0xc2};
    const struct bytes codec = bytes_of_string("snappy"), packed = bytes_of(block, sizeof(block));
    assert_int_equal(avro_unpack(codec, packed, &out), STATUS_OK);
    assert_true(bytes_equal(buf_bytes(&out), bytes_of_string("abc")));
    block[2] = 'x';
    assert_int_equal(avro_unpack(codec, packed, &out), STATUS_CORRUPT);
}
