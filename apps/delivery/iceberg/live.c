/* The files of a table, from its manifests and back into them. */
#include "apps/delivery/iceberg/upsert.h"
#include "apps/delivery/iceberg/value.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "lib/record/names.h"

/* ---- reading a file ---- */

static enum status read_live_range(void *context, uint64_t from, size_t size, struct buf *out,
                                   struct error *error)
{
    const struct live_reader *r = context;
    return r->io->get_range(r->io->context, r->uri, from, size, out, error);
}

enum status live_reader_open(const struct upsert_run *run, const struct live_file *file,
                             const struct columns *wanted, struct live_reader *out)
{
    const char *slash = strrchr(file->uri, '/');
    *out = (struct live_reader){.io = run->in->io,
                                .uri = file->uri,
                                .source = {.name = slash == NULL ? file->uri : slash + 1,
                                           .bytes = file->bytes,
                                           .is_read_whole = wanted != &run->writer->key_columns,
                                           .context = out,
                                           .read = read_live_range}};
    return file->is_parquet ? parquet_reader_open(&out->source, wanted, &out->parquet, run->error)
                            : error_set(run->error, STATUS_UNSUPPORTED,
                                        "the file %.100s is not Parquet", out->source.name);
}

void live_reader_release(struct live_reader *reader)
{
    parquet_reader_free(reader->parquet);
}

/* ---- reading manifests ---- */

/* A deletion must have the spec of its data file, which need not be the table's current one. */
static enum status find_live_spec(struct upsert_run *run, int64_t id, struct live_spec **out)
{
    for (*out = run->specs; *out != NULL; *out = (*out)->next) {
        if ((*out)->of[ICEBERG_DATA].spec.id == id) {
            return STATUS_OK;
        }
    }
    const struct node *found = NULL;
    NODE_FOR_EACH(one, node_get(run->in->table->root, "partition-specs"))
    {
        found = iceberg_integer(one, "spec-id", -1) == id ? one : found;
    }
    struct live_spec *spec = arena_take(&run->arena, sizeof(*spec));
    if (found == NULL || spec == NULL) {
        (void)error_set(run->error, STATUS_CORRUPT, "the table lacks a manifest's partition spec");
        return spec == NULL ? STATUS_NO_MEMORY : STATUS_CORRUPT;
    }
    struct iceberg_layout *data = &spec->of[ICEBERG_DATA], *deletes = &spec->of[ICEBERG_DELETES];
    data->columns = run->writer->of[ICEBERG_DATA].columns;
    enum status status =
        partition_spec_read(found, &data->columns, &run->arena, &data->spec, run->error);
    status = status == STATUS_OK ? manifest_prepare(data, &run->arena) : status;
    *deletes = *data;
    deletes->content = ICEBERG_DELETES;
    deletes->columns = run->writer->of[ICEBERG_DELETES].columns;
    spec->next = run->specs;
    *out = run->specs = spec;
    return status;
}

/* CORRUPT, NO_MEMORY. */
static enum status read_partition(const struct partition_spec *spec,
                                  const struct avro_value *record, struct buf *out)
{
    enum status status = record == NULL && spec->count > 0 ? STATUS_CORRUPT : STATUS_OK;
    out->size = 0;
    for (size_t i = 0; i < spec->count && status == STATUS_OK; i++) {
        const struct column *column = &spec->fields[i].result;
        const struct avro_value *value = avro_field(record, column->field_id);
        struct cell cell = {.is_set = value != NULL};
        if (value != NULL && column->type == COLUMN_DECIMAL) {
            cell.decimal = value_to_integer(column, value->bytes);
        } else if (value != NULL && value_is_real(column)) {
            cell.real = value_to_real(value->bytes);
        } else if (value != NULL) {
            cell.text = value->bytes;
            cell.number = value->number;
        }
        status = value != NULL && column->length > 0 && cell.text.size != column->length
                     ? STATUS_CORRUPT
                     : value_add_to_tuple(column, &cell, out);
    }
    return status;
}

/* A manifest that is being read. */
struct live_manifest {
    struct iceberg_manifest listed;
    struct avro_reader avro;
    struct buf body, partition;
    int64_t left; /* live entries */
    /* For that of the windows' data files, which are in their order. */
    uint32_t window;
    struct reader keys;
};

static void live_manifest_release(struct live_manifest *m)
{
    avro_reader_release(&m->avro);
    buf_release(&m->body);
    buf_release(&m->partition);
}

/* m->listed is set. */
static enum status open_manifest(struct upsert_run *run, struct live_manifest *m)
{
    const struct iceberg_io *io = run->in->io;
    const char *uri = m->listed.uri;
    struct bytes body;
    m->left = m->listed.files[ICEBERG_ADDED] + m->listed.files[ICEBERG_EXISTING];
    if (!cache_find(run->in->cache, uri, &body)) {
        enum status status = io->get(io->context, uri, &m->body, run->error);
        if (status != STATUS_OK) {
            return status;
        }
        body = buf_bytes(&m->body);
    }
    enum status status = avro_reader_open(&m->avro, body);
    return status == STATUS_OK ? status : manifest_unreadable(status, uri, &m->avro, run->error);
}

/* The next live entry. NOT_FOUND at the end; else as avro_reader_next(). */
static enum status next_live_entry(struct live_manifest *m, struct avro_value *entry)
{
    enum status status;
    do {
        status = avro_reader_next(&m->avro, entry);
    } while (status == STATUS_OK && avro_number(entry, ENTRY_STATUS, -1) == ICEBERG_DELETED);
    bool is_wrong = status == STATUS_OK ? m->left-- == 0 || avro_field(entry, ENTRY_FILE) == NULL
                                        : status == STATUS_NOT_FOUND && m->left > 0;
    return is_wrong ? STATUS_CORRUPT : status;
}

/* `file` has what its manifest tells. CORRUPT, NO_MEMORY. */
static enum status add_live_file(struct upsert_run *run, struct live_manifest *m,
                                 const struct avro_value *entry, struct live_file file)
{
    const struct avro_value *about = avro_field(entry, ENTRY_FILE),
                            *uri = avro_field(about, FILE_URI),
                            *format = avro_field(about, FILE_FORMAT);
    file.rows = (uint64_t)avro_number(about, FILE_ROWS, -1);
    file.bytes = (uint64_t)avro_number(about, FILE_BYTES, -1);
    file.sequence_number = avro_number(entry, ENTRY_SEQUENCE, m->listed.sequence_number);
    enum status status =
        uri == NULL || format == NULL || file.rows > UINT32_MAX || file.bytes > INT64_MAX
            ? STATUS_CORRUPT
            : read_partition(&file.spec->of[0].spec, avro_field(about, FILE_PARTITION),
                             &m->partition);
    if (status != STATUS_OK) {
        return status;
    }
    file.is_parquet = names_match(format->bytes, bytes_of_string("parquet"));
    file.may_match =
        file.content == ICEBERG_DATA && run->in->count > 0 && locate_may_match(run, about);
    file.uri = (const char *)arena_copy(&run->arena, uri->bytes).data;
    file.partition = arena_copy(&run->arena, buf_bytes(&m->partition));
    if (m->listed.snapshot_id == run->in->snapshot->id) {
        while (m->keys.rest.size == 0 && m->window < run->in->count) {
            m->keys = reader_of(buf_bytes(&run->in->files[m->window++]->written_keys));
        }
        file.window = m->window;
        file.keys = reader_take(&m->keys, file.rows * sizeof(struct row_key));
        file.is_removable = false;
    }
    struct live_file *copy = arena_take(&run->arena, sizeof(*copy));
    if (run->arena.failed ||
        !array_room((void *)&run->files, sizeof(struct live_file *), run->count, &run->capacity)) {
        return STATUS_NO_MEMORY;
    }
    *copy = file;
    run->files[run->count++] = copy;
    cache_spare(run->in->cache, file.uri);
    return m->keys.failed ? STATUS_CORRUPT : STATUS_OK;
}

static enum status read_live_manifest(struct upsert_run *run, size_t at)
{
    AUTO(live_manifest_release) struct live_manifest m = {.listed = run->list->manifests[at]};
    struct live_file file = {.manifest = at, .content = (enum iceberg_content)m.listed.content};
    struct avro_value entry;
    if (m.listed.files[ICEBERG_ADDED] + m.listed.files[ICEBERG_EXISTING] == 0) {
        return STATUS_OK;
    }
    enum status status = find_live_spec(run, m.listed.spec_id, &file.spec);
    status = status == STATUS_OK ? open_manifest(run, &m) : status;
    if (status != STATUS_OK) {
        return status;
    }
    file.is_removable = manifest_has_tag(&file.spec->of[file.content], &m.listed) &&
                        bytes_equal(m.avro.schema, file.spec->of[file.content].entry_schema);
    while (status == STATUS_OK && (status = next_live_entry(&m, &entry)) == STATUS_OK) {
        if (manifest_has_equality_deletes(&entry)) {
            run->has_equality_deletes = true;
        } else {
            status = add_live_file(run, &m, &entry, file);
        }
    }
    if (status != STATUS_NOT_FOUND) {
        return manifest_unreadable(status, m.listed.uri, &m.avro, run->error);
    }
    cache_put(run->in->cache, m.listed.uri, &m.body);
    return STATUS_OK;
}

enum status live_read(struct upsert_run *run)
{
    enum status status = STATUS_OK;
    for (size_t i = 0; i < run->list->count && status == STATUS_OK; i++) {
        status = read_live_manifest(run, i);
    }
    return status;
}

/* ---- writing manifests ---- */

/* The removed files get a manifest of their own, which the next commit drops. Other writers look there
 * for conflicts, and for files to delete. */
struct live_drafts {
    struct manifest_draft kept, removed;
};

static void live_drafts_release(struct live_drafts *drafts)
{
    manifest_draft_release(&drafts->kept);
    manifest_draft_release(&drafts->removed);
}

/* Stores it unless it is empty, and begins another. */
static enum status flush_draft(struct upsert_run *run, struct manifest_draft *draft)
{
    const int64_t *files = draft->listed.files;
    enum status status = files[ICEBERG_ADDED] + files[ICEBERG_EXISTING] + files[ICEBERG_DELETED] > 0
                             ? manifest_finish(draft, run->list, run->error)
                             : STATUS_OK;
    manifest_draft_release(draft);
    *draft =
        (struct manifest_draft){.writer = run->writer, .layout = draft->layout, .io = run->in->io};
    manifest_begin(draft, run->in->snapshot);
    return status;
}

/* `files` are all that live_read() took from it. */
static enum status split_manifest(struct upsert_run *run, struct live_file *const *files,
                                  struct live_drafts *to)
{
    struct iceberg_manifest *listed = &run->list->manifests[files[0]->manifest];
    AUTO(live_manifest_release) struct live_manifest m = {.listed = *listed};
    struct avro_value entry;
    listed->uri = NULL;
    enum status status = open_manifest(run, &m);
    if (status != STATUS_OK) {
        return status;
    }
    while ((status = next_live_entry(&m, &entry)) == STATUS_OK) {
        bool is_removed = !manifest_has_equality_deletes(&entry) && (*files++)->is_removed;
        manifest_copy_entry(is_removed ? &to->removed : &to->kept, &m.listed, &entry, is_removed);
    }
    if (status != STATUS_NOT_FOUND) {
        return manifest_unreadable(status, m.listed.uri, &m.avro, run->error);
    }
    manifest_merge_ranges(&to->kept, &m.listed);
    manifest_merge_ranges(&to->removed, &m.listed);
    return to->kept.avro.file.size < LARGE_MANIFEST_BYTES ? STATUS_OK : flush_draft(run, &to->kept);
}

static enum status write_live_manifests(struct upsert_run *run, struct live_spec *spec,
                                        enum iceberg_content content)
{
    const struct manifest_draft empty = {
        .writer = run->writer, .layout = &spec->of[content], .io = run->in->io};
    AUTO(live_drafts_release) struct live_drafts drafts = {empty, empty};
    manifest_begin(&drafts.kept, run->in->snapshot);
    manifest_begin(&drafts.removed, run->in->snapshot);
    enum status status = STATUS_OK;
    for (size_t from = 0, to = 0; from < run->count && status == STATUS_OK; from = to) {
        const struct live_file *first = run->files[from];
        bool has_removals = false;
        for (; to < run->count && run->files[to]->manifest == first->manifest; to++) {
            has_removals |= run->files[to]->is_removed;
        }
        if (has_removals && first->spec == spec && first->content == content) {
            status = split_manifest(run, run->files + from, &drafts);
        }
    }
    manifest_add_entries(&drafts.kept, &spec->added[content]);
    status = status == STATUS_OK ? flush_draft(run, &drafts.kept) : status;
    return status == STATUS_OK ? flush_draft(run, &drafts.removed) : status;
}

enum status live_write(struct upsert_run *run)
{
    struct iceberg_list *list = run->list;
    enum status status = STATUS_OK;
    for (struct live_spec *spec = run->specs; spec != NULL; spec = spec->next) {
        for (enum iceberg_content content = 0; content < ICEBERG_CONTENTS; content++) {
            status = status == STATUS_OK ? write_live_manifests(run, spec, content) : status;
        }
    }
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++) {
        list->manifests[kept] = list->manifests[i];
        kept += list->manifests[i].uri != NULL;
    }
    list->count = kept;
    return status;
}
