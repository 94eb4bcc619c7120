/* What a catalog or another writer may hand to a delivery: a manifest list, or a line of table metadata
 * followed by a record. Whatever list Weir then writes, it must be able to read. */
#include "apps/delivery/iceberg/list.h"
#include "base/cleanup.h"
#include "tests/fuzz/fuzz.h"

/* The store has one file: the last that was put. */
static enum status put(void *context, const char *uri, struct bytes body, struct error *error)
{
    struct buf *file = context;
    (void)uri;
    (void)error;
    file->size = 0;
    return buf_append(file, body.data, body.size);
}

static enum status get(void *context, const char *uri, struct buf *out, struct error *error)
{
    return put(out, uri, buf_bytes(context), error);
}

static void fill(void *context, void *out, size_t size)
{
    (void)context;
    memset(out, 7, size);
}

static void commit(const struct iceberg_writer *writer, struct bytes record,
                   const struct iceberg_io *io)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    AUTO(iceberg_files_release) struct iceberg_files files = {0};
    AUTO(iceberg_list_release) struct iceberg_list list = {0};
    AUTO(iceberg_list_release) struct iceberg_list again = {0};
    struct iceberg_snapshot snapshot = {.id = 1};
    struct error error;
    struct group *group = bundle_group(&bundle, NULL, NULL, 0, 0);
    const struct group *groups[] = {group};
    const struct iceberg_files *all[] = {&files};
    CHECK(bundle_add(&bundle, group, record, bytes_of("\n", 1), &(struct item){0}) == STATUS_OK);
    CHECK(iceberg_files_write(writer, groups, 1, io, &files, &error) == STATUS_OK);
    CHECK(iceberg_list_add(&list, writer, &snapshot, all, 1, io, &error) == STATUS_OK);
    CHECK(iceberg_list_write(&list, writer, &snapshot, io, &error) == STATUS_OK);
    CHECK(iceberg_list_read(&again, "list", io, &error) == STATUS_OK && again.count == list.count);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO(buf_release) struct buf file = {0};
    AUTO(iceberg_list_release) struct iceberg_list list = {0};
    AUTO(iceberg_metadata_release) struct iceberg_metadata table = {0};
    const struct iceberg_io io = {.context = &file, .put = put, .get = get, .random = fill};
    struct error error = {0};
    CHECK(buf_append(&file, data, size) == STATUS_OK);
    CHECK(iceberg_list_read(&list, "list", &io, &error) == STATUS_OK || error.text[0] != '\0');

    const uint8_t *end = size == 0 ? NULL : memchr(data, '\n', size);
    size_t line = end == NULL ? 0 : (size_t)(end - data);
    if (line == 0 || iceberg_metadata_parse(bytes_of(data, line), &table, &error) != STATUS_OK) {
        return 0;
    }
    for (int has_key = 0; has_key < 2; has_key++) {
        const struct iceberg_options options = {.unique_keys = has_key ? "a" : ""};
        struct iceberg_writer *writer = NULL;
        if (iceberg_writer_new(&table, &options, &writer, &error) == STATUS_OK) {
            commit(writer, bytes_of(end, size - line), &io);
            iceberg_writer_free(writer);
        }
    }
    return 0;
}
