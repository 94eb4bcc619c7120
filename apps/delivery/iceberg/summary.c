/* A snapshot's summary. Some engines plan their reads by its totals of the two kinds of deletes. */
#include <inttypes.h>
#include <stdio.h>

#include "apps/delivery/iceberg/manifest.h"
#include "base/cleanup.h"

static uint64_t live_rows(const struct iceberg_manifest *m)
{
    return (uint64_t)m->rows[ICEBERG_ADDED] + (uint64_t)m->rows[ICEBERG_EXISTING];
}

static enum status count_in_manifest(struct iceberg_list *list, const char *uri,
                                     const struct iceberg_io *io, struct error *error)
{
    AUTO(buf_release) struct buf file = {0};
    AUTO(avro_reader_release) struct avro_reader reader = {0};
    struct avro_value entry;
    enum status status = io->get(io->context, uri, &file, error);
    if (status != STATUS_OK) {
        return status;
    }
    status = avro_reader_open(&reader, buf_bytes(&file));
    while (status == STATUS_OK && (status = avro_reader_next(&reader, &entry)) == STATUS_OK) {
        const struct avro_value *about = avro_field(&entry, ENTRY_FILE);
        if (about != NULL && avro_number(&entry, ENTRY_STATUS, -1) != ICEBERG_DELETED &&
            manifest_has_equality_deletes(&entry)) {
            list->equality_deletes += (uint64_t)avro_number(about, FILE_ROWS, 0);
        }
    }
    return status == STATUS_NOT_FOUND ? STATUS_OK
                                      : manifest_unreadable(status, uri, &reader, error);
}

enum status iceberg_list_count(struct iceberg_list *list, const struct iceberg_snapshot *current,
                               const struct iceberg_io *io, struct error *error)
{
    const struct node *summary = node_get(current->node, "summary");
    int64_t equality = iceberg_integer(summary, "total-equality-deletes", -1),
            position = iceberg_integer(summary, "total-position-deletes", -1);
    uint64_t both = 0;
    for (size_t i = 0; i < list->count; i++) {
        both += list->manifests[i].content == ICEBERG_DELETES ? live_rows(&list->manifests[i]) : 0;
    }
    bool is_known =
        equality >= 0 && position >= 0 && (uint64_t)equality + (uint64_t)position == both;
    list->equality_deletes = is_known ? (uint64_t)equality : 0;
    enum status status = STATUS_OK;
    for (size_t i = 0; i < list->count && !is_known && status == STATUS_OK; i++) {
        const struct iceberg_manifest *m = &list->manifests[i];
        status =
            m->content == ICEBERG_DELETES ? count_in_manifest(list, m->uri, io, error) : status;
    }
    return status;
}

static void write_count(struct json *summary, const char *key, uint64_t count)
{
    char text[24];
    (void)snprintf(text, sizeof(text), "%" PRIu64, count);
    json_string(summary, key, text);
}

void iceberg_list_summarize(const struct iceberg_list *list, const struct iceberg_writer *writer,
                            const struct iceberg_snapshot *snapshot, struct json *summary)
{
    struct tally {
        uint64_t files, rows;
    } total[ICEBERG_CONTENTS] = {0}, changed[ICEBERG_CONTENTS][ICEBERG_STATUSES] = {0};
    for (size_t i = 0; i < list->count; i++) {
        const struct iceberg_manifest *m = &list->manifests[i];
        total[m->content].files += (uint64_t)(m->files[ICEBERG_ADDED] + m->files[ICEBERG_EXISTING]);
        total[m->content].rows += live_rows(m);
        for (size_t at = 0; at < ICEBERG_STATUSES && m->snapshot_id == snapshot->id; at++) {
            changed[m->content][at].files += (uint64_t)m->files[at];
            changed[m->content][at].rows += (uint64_t)m->rows[at];
        }
    }
    const struct tally *data = changed[ICEBERG_DATA], *deletes = changed[ICEBERG_DELETES];
    bool by_position = writer->deletes == DELETES_BY_POSITION;
    uint64_t equality = list->equality_deletes + (by_position ? 0 : deletes[ICEBERG_ADDED].rows);
    uint64_t removals = data[ICEBERG_DELETED].files + deletes[ICEBERG_DELETED].files;
    json_string(summary, "operation",
                list->is_purged                                ? "replace"
                : deletes[ICEBERG_ADDED].files + removals == 0 ? "append"
                : data[ICEBERG_ADDED].files == 0               ? "delete"
                                                               : "overwrite");
    write_count(summary, "added-data-files", data[ICEBERG_ADDED].files);
    write_count(summary, "added-records", data[ICEBERG_ADDED].rows);
    write_count(summary, "added-files-size", list->added_bytes);
    if (deletes[ICEBERG_ADDED].files > 0) {
        write_count(summary, "added-delete-files", deletes[ICEBERG_ADDED].files);
        write_count(summary,
                    by_position ? "added-position-delete-files" : "added-equality-delete-files",
                    deletes[ICEBERG_ADDED].files);
        write_count(summary, by_position ? "added-position-deletes" : "added-equality-deletes",
                    deletes[ICEBERG_ADDED].rows);
    }
    if (removals > 0) {
        write_count(summary, "deleted-data-files", data[ICEBERG_DELETED].files);
        write_count(summary, "deleted-records", data[ICEBERG_DELETED].rows);
        write_count(summary, "removed-delete-files", deletes[ICEBERG_DELETED].files);
        write_count(summary, "removed-position-deletes", deletes[ICEBERG_DELETED].rows);
    }
    write_count(summary, "total-data-files", total[ICEBERG_DATA].files);
    write_count(summary, "total-records", total[ICEBERG_DATA].rows);
    write_count(summary, "total-delete-files", total[ICEBERG_DELETES].files);
    write_count(summary, "total-equality-deletes", equality);
    write_count(summary, "total-position-deletes", total[ICEBERG_DELETES].rows - equality);
}
