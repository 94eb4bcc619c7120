/* A group on its way into an Iceberg table, in the two steps of a transaction: iceberg_stage() writes
 * files that no reader sees, and iceberg_commit() adds them once the rejected records are kept.
 * The files serve all attempts, so an outage does not fill the store. */
#include <inttypes.h>

#include "apps/delivery/destination/iceberg/committer.h"
#include "apps/delivery/destination/iceberg/sample.h"
#include "apps/delivery/destination/iceberg/schema.h"
#include "apps/delivery/transfer/destination.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/random.h"
#include "base/trace.h"
#include "lib/delivery/spec/usable.h"

enum {
    STAGED_MS_MAX = 60 * 60 * 1000,    /* older files may have been removed as orphans */
    SAMPLE_AGE_MS_MAX = 5 * 60 * 1000, /* later records may have a column that was missing */
    SETUP_STEPS_MAX = 5,
};

/* What the attempts for a group share. */
struct iceberg_staged {
    struct iceberg_writer *writer; /* NULL: there are no files */
    struct iceberg_files files;
    struct place *store;
    const struct worker *worker;
    uint64_t written_ms; /* Unix */
    struct buf unused;   /* their URIs, while it is certain that no commit has them */

    struct columns sampled;    /* for a table that is still to be created */
    uint32_t sampled_version;  /* of the plan */
    uint64_t sampled_until_ms; /* steady */
};

static struct iceberg_staged *staged_of(struct progress *p)
{
    p->staged = p->staged != NULL ? p->staged : calloc(1, sizeof(struct iceberg_staged));
    CHECK(p->staged != NULL); /* as in transfer_send() */
    return p->staged;
}

/* ---- the table ---- */

struct open_table {
    const struct plan *plan;
    struct place *store;
    struct catalog catalog;
    struct iceberg_metadata metadata;
};

static void open_table_release(struct open_table *table)
{
    place_drop(table->store);
    iceberg_metadata_release(&table->metadata);
}

static void release_session(void *session)
{
    catalog_session_release(session);
}

static const struct sink_state_type session_state = {sizeof(struct catalog_session),
                                                     release_session};

/* A directory is its own store. NULL: there is none. */
static struct place *store_of(struct worker *worker, const struct target *target)
{
    if (target->url[0] != '\0') {
        return place_find(worker, false, target->store);
    }
    struct place *folder = calloc(1, sizeof(*folder));
    CHECK(folder != NULL); /* as in transfer_send() */
    atomic_init(&folder->references, 1);
    folder->target.type = TARGET_FOLDER;
    memcpy(folder->target.path, target->path, sizeof(target->path));
    return folder;
}

/* table->plan is set. Sends no request. */
static enum status find_catalog(struct worker *worker, struct sink *sink, const struct place *place,
                                struct open_table *table, struct error *error)
{
    const struct spec *spec = &table->plan->spec;
    if (!place->target.is_given) { /* or it could name any store and any directory */
        return error_set(error, STATUS_DENIED,
                         "only an administrator's target can be an Iceberg catalog");
    }
    table->store = store_of(worker, &place->target);
    if (table->store == NULL || !target_has_objects(table->store->target.type)) {
        return error_set(
            error, STATUS_INVALID,
            "the catalog's --store %s does not exist, or is not an S3 or directory target",
            place->target.store);
    }
    struct catalog_session *session = sink_state(sink, &session_state);
    if (session->target_id != place->definition ||
        session->target_changed_ms != place->changed_ms) {
        catalog_session_release(session);
        session->target_id = place->definition;
        session->target_changed_ms = place->changed_ms;
    }
    table->catalog = (struct catalog){.target = &place->target,
                                      .table = spec->table,
                                      .location = spec->location,
                                      .storage = {.objects = sink_objects(sink),
                                                  .store = &table->store->target,
                                                  .kms_key = spec->kms_key,
                                                  .storage_class = spec->storage_class},
                                      .session = session};
    return spec_check_target(spec, TARGET_ICEBERG, error);
}

static enum status make_writer(const struct open_table *table, struct iceberg_writer **out,
                               struct error *error)
{
    static const enum parquet_codec codecs[FORMAT_COUNT] = {[FORMAT_GZIP] = PARQUET_GZIP,
                                                            [FORMAT_ZSTD] = PARQUET_ZSTD,
                                                            [FORMAT_SNAPPY] = PARQUET_SNAPPY};
    const struct spec *spec = &table->plan->spec;
    const struct iceberg_options options = {
        .unique_keys = spec->unique_keys,
        .columns = {.members = spec->members,
                    .time_formats = spec->time_formats,
                    .time_units = spec->time_units,
                    .evolves = schema_evolves(spec, &table->metadata),
                    .is_case_sensitive = spec->case_sensitive,
                    .converts_dots = spec->convert_dots,
                    .encodes_bytes = spec->has_api,
                    .is_debezium = spec->input == INPUT_DEBEZIUM},
        .codec = codecs[spec->format]};
    return iceberg_writer_new(&table->metadata, &options, out, error);
}

/* Also adds the partition spec that deletions need. */
static enum status prepare_writer(struct open_table *table, struct iceberg_writer **out,
                                  struct error *error)
{
    enum status status = make_writer(table, out, error);
    for (int step = 0; status == STATUS_NOT_FOUND && step < SETUP_STEPS_MAX; step++) {
        AUTO(iceberg_metadata_release) struct iceberg_metadata changed = {0};
        const struct table_change change = {.adds_unpartitioned_spec = true};
        status = catalog_commit(&table->catalog, &table->metadata, &change, &changed, error);
        if (status == STATUS_OK || status == STATUS_STALE) {
            status = catalog_load(&table->catalog, &table->metadata, error);
        }
        if (status != STATUS_OK) {
            break;
        }
        status = make_writer(table, out, error);
    }
    return status;
}

/* ---- a new table ---- */

static enum status refresh_sample(const struct sending *s, struct progress *p, struct error *error)
{
    struct iceberg_staged *staged = staged_of(p);
    if (staged->sampled_version == s->plan->version &&
        clock_steady_ms() < staged->sampled_until_ms) {
        return STATUS_OK;
    }
    columns_release(&staged->sampled);
    staged->sampled = (struct columns){0};
    enum status status =
        sample_for_table(s, p->group, &staged->sampled, &p->receipt.notices, error);
    staged->sampled_version = s->plan->version;
    staged->sampled_until_ms = status == STATUS_OK ? clock_steady_ms() + SAMPLE_AGE_MS_MAX : 0;
    return status;
}

/* Loads it, too. MORE: the records give no columns. */
static enum status create_table(const struct sending *s, struct open_table *table,
                                struct progress *p, struct error *error)
{
    AUTO(iceberg_creation_release) struct iceberg_creation creation = {0};
    const struct spec *spec = &table->plan->spec;
    bool infers = spec->columns[0] == '\0';
    const struct columns *columns = infers ? &staged_of(p)->sampled : &table->plan->columns;
    enum status status = infers ? refresh_sample(s, p, error) : STATUS_OK;
    if (status == STATUS_OK && columns->count == 0) {
        return STATUS_MORE;
    }
    status = status == STATUS_OK ? iceberg_creation_make(columns, spec->unique_keys,
                                                         spec->partition_by, &creation, error)
                                 : status;
    creation.evolves = schema_is_inferred(spec);
    status = status == STATUS_OK ? catalog_create(&table->catalog, &creation, error) : status;
    struct error why = {0}; /* catalogs tell the loser of a race in different ways */
    enum status loaded =
        catalog_load(&table->catalog, &table->metadata, status == STATUS_OK ? error : &why);
    return status == STATUS_OK || loaded == STATUS_OK ? loaded : status;
}

/* Lanes take turns, so that only one of them samples the stream. */
static enum status create_table_once(const struct sending *s, struct open_table *table,
                                     struct progress *p, struct error *error)
{
    if (!committer_lock(s->transfer)) {
        return error_set(error, STATUS_CANCELLED, "the shard's lease has ended");
    }
    enum status status = catalog_load(&table->catalog, &table->metadata, error);
    status = status == STATUS_NOT_FOUND ? create_table(s, table, p, error) : status;
    committer_unlock(s->transfer);
    return status;
}

/* There is no table, and so nothing to delete either. */
static enum status refuse_without_columns(const struct spec *spec, struct progress *p,
                                          struct error *error)
{
    struct group_reader in = group_reader_at(p->group, 0);
    struct bytes record;
    for (size_t i = 0; group_next(&in, &record) != NULL; i++) {
        receipt_settle(&p->receipt, i, sample_skips(spec, record) ? 1 : 0, RECORD_DELIVERED);
    }
    return progress_refuse(
               p, 0, p->group->records,
               "the record is not a JSON object with members, so it gives no columns for the new table") ==
                   STATUS_OK
               ? STATUS_OK
               : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

/* For one of several tables, which must not hold up the others. */
static enum status refuse_for_table(const struct spec *spec, const char *cause, struct progress *p,
                                    struct error *error)
{
    struct error why;
    (void)error_set(&why, STATUS_INVALID, "the table %.100s %s", spec->table, cause);
    return progress_refuse(p, 0, p->group->records, why.text) == STATUS_OK
               ? STATUS_OK
               : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

/* ---- the files of a group ---- */

static void unstage(struct iceberg_staged *staged)
{
    if (staged->unused.size > 0) {
        const struct worker *worker = staged->worker;
        const struct storage storage = {
            .objects = objects_new(&worker->guard, &worker->process->is_stopping),
            .store = &staged->store->target};
        if (storage.objects != NULL) {
            storage_discard(&storage, &staged->unused);
        }
        objects_free(storage.objects);
    }
    iceberg_writer_free(staged->writer);
    iceberg_files_release(&staged->files);
    place_drop(staged->store);
    buf_release(&staged->unused);
    columns_release(&staged->sampled);
    *staged = (struct iceberg_staged){0};
}

/* Deletes the files that no commit can have, and so may block. */
static void iceberg_staged_free(void *staged)
{
    if (staged != NULL) {
        unstage(staged);
        free(staged);
    }
}

static bool is_usable(const struct iceberg_staged *staged, const struct open_table *table)
{
    return staged->writer != NULL && staged->store->changed_ms == table->store->changed_ms &&
           clock_unix_ms() - staged->written_ms < STAGED_MS_MAX;
}

static enum status stage_files(const struct sending *s, struct open_table *table,
                               struct progress *p, struct error *error)
{
    struct iceberg_staged *staged = staged_of(p);
    if (is_usable(staged, table) && iceberg_writer_fits(staged->writer, &table->metadata)) {
        return STATUS_OK;
    }
    unstage(staged);
    staged->store = place_keep(table->store);
    staged->worker = s->transfer->worker;
    staged->written_ms = clock_unix_ms();
    struct storage storage = table->catalog.storage;
    storage.written = &staged->unused;
    const struct iceberg_io io = storage_io(&storage);
    enum status status = prepare_writer(table, &staged->writer, error);
    status = status == STATUS_OK
                 ? iceberg_files_write(staged->writer, &p->group, 1, &io, &staged->files, error)
                 : status;
    if (status != STATUS_OK) {
        unstage(staged);
    }
    return status == STATUS_TOO_LARGE ? STATUS_INVALID : status; /* no single record is at fault */
}

/* Most groups need no other columns, and are read only once. */
static enum status stage_evolving(const struct sending *s, struct open_table *table,
                                  struct progress *p, struct error *error)
{
    AUTO(buf_release) struct buf adopted = {0};
    const struct spec *spec = &s->plan->spec;
    struct schema_source source = {.kind = SCHEMA_STATED, .notices = &p->receipt.notices};
    enum status status =
        schema_update(s->plan, &table->catalog, p->group, source, &table->metadata, error);
    status = status == STATUS_OK ? stage_files(s, table, p, error) : status;
    bool has_strays = status == STATUS_OK && staged_of(p)->files.unmatched.count > 0;
    if (has_strays && schema_evolves(spec, &table->metadata)) {
        status = sample_declared_types(s->transfer->worker, spec, &adopted, error);
    }
    if (status == STATUS_OK && (has_strays || staged_of(p)->files.rejected > 0)) {
        source.kind = SCHEMA_VALUES;
        source.adopted = buf_bytes(&adopted);
        status = schema_update(s->plan, &table->catalog, p->group, source, &table->metadata, error);
        status = status == STATUS_OK ? stage_files(s, table, p, error) : status;
    }
    p->receipt.remedy = schema_remedy(&s->plan->spec, &table->metadata);
    return status;
}

static enum status fill_receipt(struct progress *p, struct error *error)
{
    const struct iceberg_files *files = &staged_of(p)->files;
    if (buf_append(&p->receipt.failed, files->failed.data, files->failed.size) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    p->receipt.refused = files->rejected;
    p->receipt.unmatched = files->unmatched;
    p->receipt.is_open = !iceberg_files_are_empty(files);
    receipt_settle(&p->receipt, 0, p->group->records, RECORD_DELIVERED);
    return STATUS_OK;
}

/* A missing table is created. */
static enum status iceberg_stage(const struct sending *s, const struct place *place,
                                 struct progress *p, struct error *error)
{
    AUTO(open_table_release) struct open_table table = {.plan = s->plan};
    const struct parcel parcel = progress_parcel(s, p);
    struct table_mark mark = committer_mark(s->transfer, &parcel);
    if (has_function_partitions(&s->plan->spec)) { /* each partition has a mark of its own */
        p->receipt.is_absent = true;
        return error_set(error, STATUS_INVALID,
                         "an Iceberg table cannot have both a function and partition keys; "
                         "update the delivery with --partition '' --prefix ''");
    }
    bool is_one_of_several = s->plan->is_one_of_several;
    if (is_one_of_several && s->transfer->second_try != NULL &&
        s->plan->spec.unique_keys[0] != '\0') {
        p->receipt.is_absent = true;
        return refuse_for_table(
            &s->plan->spec,
            "may have newer changes of the key, which a retry would overwrite: put the key's latest change again",
            p, error);
    }
    committer_announce(s->transfer);
    enum status status = find_catalog(s->transfer->worker, s->sink, place, &table, error);
    status = status == STATUS_OK ? catalog_load(&table.catalog, &table.metadata, error) : status;
    bool may_refuse = is_one_of_several && s->plan->spec.no_create;
    if (status == STATUS_NOT_FOUND &&
        may_refuse) { /* perhaps only the catalog's prefix was outdated */
        status = catalog_load(&table.catalog, &table.metadata, error);
    }
    p->receipt.is_absent = status == STATUS_NOT_FOUND && !p->may_be_committed;
    if (p->receipt.is_absent && may_refuse) {
        return refuse_for_table(&s->plan->spec,
                                "does not exist, and TableCreationConfiguration is not enabled", p,
                                error);
    }
    if (status == STATUS_NOT_FOUND && !s->plan->spec.no_create) {
        status = create_table_once(s, &table, p, error);
    }
    if (status != STATUS_OK) {
        return status == STATUS_MORE ? refuse_without_columns(&s->plan->spec, p, error) : status;
    }
    enum mark_state state = mark_look_up(&table.metadata, &mark);
    p->receipt.is_absent = (state == MARK_MISSING || state == MARK_BEHIND) && !p->may_be_committed;
    if (state == MARK_REACHED) {
        p->receipt.rejected_earlier = mark.rejected;
        receipt_settle(&p->receipt, 0, p->group->records, RECORD_DELIVERED);
    } else {
        status = stage_evolving(s, &table, p, error);
        status = status == STATUS_OK ? fill_receipt(p, error) : status;
    }
    return status;
}

static enum status iceberg_commit(const struct sending *s, const struct place *place,
                                  struct progress *p, struct error *error)
{
    AUTO(open_table_release) struct open_table table = {.plan = s->plan};
    struct transfer *t = s->transfer;
    struct iceberg_staged *staged = p->staged;
    const struct parcel parcel = progress_parcel(s, p);
    enum status status = find_catalog(t->worker, s->sink, place, &table, error);
    if (status != STATUS_OK) {
        return status;
    }
    if (!is_usable(staged, &table)) {
        return error_set(
            error, STATUS_STALE,
            "its files are written again, since they have waited too long or the store has changed");
    }
    struct commit_window window = {.writer = staged->writer,
                                   .files = &staged->files,
                                   .mark = committer_mark(t, &parcel),
                                   .is_leased = parcel.is_leased,
                                   .lease = parcel.lease};
    window.mark.rejected = progress_rejected(s, p);
    committer_submit(s, &table.catalog, &window);
    p->may_be_committed |= window.is_uncertain;
    if (window.status == STATUS_OK || window.is_uncertain) {
        staged->unused.size = 0;
    }
    for (size_t i = 0; i < ICEBERG_CONTENTS && window.status == STATUS_OK; i++) {
        transfer_count_objects(t, staged->files.of[i].files, staged->files.of[i].bytes);
    }
    *error = window.error;
    return window.status == STATUS_TOO_LARGE ? STATUS_INVALID : window.status;
}

static void watch_table(const struct destination_trial *with, const struct plan *plan,
                        struct lane *lane)
{
    struct committed_table *c = &lane->delivery->committer.tables[plan->table_number];
    if (!committer_begin_upkeep(lane->delivery, c)) {
        return;
    }
    uint64_t name_hash = hash_name(bytes_of_string(plan->spec.table));
    if (c->name_hash != name_hash) { /* an update has put another table in its place */
        c->name_hash = name_hash;
        c->upkeep = (struct upkeep){0};
    }
    AUTO(open_table_release) struct open_table table = {.plan = plan};
    struct iceberg_writer *writer = NULL;
    struct error error = {0};
    enum status status = find_catalog(with->worker, with->sink, with->place, &table, &error);
    table.catalog.loads_all = true;
    status = status == STATUS_OK ? catalog_load(&table.catalog, &table.metadata, &error) : status;
    if (status == STATUS_OK) {
        status_ignore(make_writer(&table, &writer, &error), "snapshots expire without one");
        const struct upkeep_step step = {&table.catalog, &table.metadata, writer, &c->cache,
                                         &c->backlog};
        status = upkeep_run(&c->upkeep, &step, &error);
        if (status != STATUS_OK && status != STATUS_MORE && status != STATUS_STALE) {
            trace(TRACE_WARNING, "delivery",
                  "cannot remove deleted rows and old snapshots of %s: %s", table.catalog.table,
                  error.text);
        }
    }
    iceberg_writer_free(writer);
    committer_end_upkeep(lane->delivery, c, status);
}

static void iceberg_watch(const struct destination_trial *with, struct lane *lane)
{
    if (with->plan->table_count == 0) {
        watch_table(with, with->plan, lane);
    }
    for (size_t i = 0; i < with->plan->table_count && !atomic_load(&lane->stop); i++) {
        watch_table(with, &with->plan->tables[i], lane);
    }
}

/* ---- trials ---- */

/* Writes and deletes a file in this directory. */
static enum status try_directory(const struct storage *storage, const char *directory,
                                 struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes uri =
        arena_format(&arena, "%s/weir-test-%016" PRIx64 ".parquet", directory, random_u64());
    char bucket[SPEC_BUCKET_BYTES];
    struct object object = {0};
    enum status status = uri.data == NULL ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                                          : storage_locate(storage->store, (const char *)uri.data,
                                                           bucket, &object, error);
    object.kms_key = storage->kms_key;
    return status == STATUS_OK ? objects_try(storage->objects, storage->store, &object, error)
                               : status;
}

static enum status try_new_location(const struct catalog *catalog, struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    const char *location = "";
    enum status status = catalog_plan_location(catalog, &arena, &location, error);
    return status == STATUS_OK && location[0] != '\0'
               ? try_directory(&catalog->storage, location, error)
               : status;
}

static enum status try_storage(const struct open_table *table, bool may_write, struct error *error)
{
    AUTO(buf_release) struct buf body = {0};
    struct storage storage = table->catalog.storage;
    const struct iceberg_snapshot *head = table->metadata.current;
    enum status status =
        head == NULL ? STATUS_OK
                     : storage_io(&storage).get(&storage, head->manifest_list, &body, error);
    return status == STATUS_OK && may_write
               ? try_directory(&storage, table->metadata.data_path, error)
               : status;
}

static enum status try_creation(struct worker *worker, const struct open_table *table,
                                bool may_write, struct error *error)
{
    AUTO(iceberg_creation_release) struct iceberg_creation creation = {0};
    const struct spec *spec = &table->plan->spec;
    const struct storage *storage = &table->catalog.storage;
    const struct object object = {
        .bucket = "", .key = bytes_of_string(".weir-test"), .kms_key = spec->kms_key};
    AUTO(columns_release) struct columns sampled = {0};
    bool infers = spec->columns[0] == '\0';
    const struct columns *columns = infers ? &sampled : &table->plan->columns;
    if (infers && may_write && (spec->unique_keys[0] != '\0' || spec->partition_by[0] != '\0')) {
        sample_for_trial(worker, table->plan, &sampled);
    }
    enum status status = columns->count == 0
                             ? STATUS_OK
                             : iceberg_creation_make(columns, spec->unique_keys, spec->partition_by,
                                                     &creation, error);
    if (status != STATUS_OK || !may_write) {
        return status;
    }
    return table->catalog.target->url[0] == '\0'
               ? objects_try(storage->objects, storage->store, &object, error)
               : try_new_location(&table->catalog, error);
}

/* It creates no table; with `may_write` it writes and deletes a file. */
static enum status try_table(const struct destination_trial *trial, const struct plan *plan,
                             struct error *error)
{
    struct worker *worker = trial->worker;
    bool may_write = trial->may_write;
    AUTO(open_table_release) struct open_table table = {.plan = plan};
    enum status status = find_catalog(worker, trial->sink, trial->place, &table, error);
    status = status == STATUS_OK ? catalog_load(&table.catalog, &table.metadata, error) : status;
    if (status != STATUS_OK) {
        return status == STATUS_NOT_FOUND && !plan->spec.no_create
                   ? try_creation(worker, &table, may_write, error)
                   : status;
    }
    struct iceberg_writer *writer = NULL;
    status = make_writer(&table, &writer, error);
    iceberg_writer_free(writer);
    if (may_write && (status == STATUS_OK || status == STATUS_NOT_FOUND)) {
        status = schema_check(plan, &table.metadata, error);
    }
    return status == STATUS_OK || status == STATUS_NOT_FOUND ? try_storage(&table, may_write, error)
                                                             : status;
}

static enum status iceberg_try(const struct destination_trial *trial, struct error *error)
{
    const struct plan *plan = trial->plan;
    enum status status = plan->table_count == 0 ? try_table(trial, plan, error) : STATUS_OK;
    for (size_t i = 0; i < plan->table_count && status == STATUS_OK; i++) {
        status = try_table(trial, &plan->tables[i], error);
    }
    return status;
}

const struct destination iceberg_destination = {.failure_type = FAILED_ICEBERG,
                                                .metric = DESTINATION_METRIC(ICEBERG),
                                                .counts_files = true,
                                                .knows_commits = true,
                                                .try = iceberg_try,
                                                .send = iceberg_stage,
                                                .commit = iceberg_commit,
                                                .watch = iceberg_watch,
                                                .free_staged = iceberg_staged_free};
