/* Redshift loads files that a manifest names, from the backup's store. It rejects a COPY as a whole
 * and has no savepoints. So bad records are found by trials, which are loads that are rolled back,
 * and then the others are loaded together. A trial with MAXERROR makes Redshift log all bad lines.
 * Where that does not work, as for Parquet and ORC, halves are tried. */
#include <stdio.h>
#include <string.h>

#include "apps/delivery/database/copy.h"
#include "apps/delivery/destination/postgres.h"
#include "base/cleanup.h"
#include "base/json.h"
#include "base/minmax.h"
#include "lib/delivery/spec/match.h"
#include "lib/delivery/spec/sharing.h"

#define MANIFEST ".manifest"

enum {
    URL_BYTES = SPEC_BUCKET_BYTES + NAME_BYTES_MAX + 32,
    /* When so many rows fail before any is taken, the table or the COPY's options are wrong. */
    REFUSED_AT_FIRST_MAX = 32,
    TRIAL_RECORDS_MAX = 50000, /* well below the largest MAXERROR */
    UNLOGGED_TRIALS_MAX = 64,  /* of halves, when the log should name the bad rows and does not */
};

/* An object and its manifest. */
struct redshift_files {
    char manifest[URL_BYTES];  /* "": there is no row in them */
    struct buf name;           /* of the object */
    struct buf failed;         /* lines of records that do not fit --columns */
    uint64_t place_changed_ms; /* of the store that they are in */
    bool is_trial;             /* they are removed afterwards, so no load shares their name */
    bool is_search_too_long;   /* UNLOGGED_TRIALS_MAX was not enough, so it is not repeated */
};

static void files_release(struct redshift_files *files)
{
    buf_release(&files->name);
    buf_release(&files->failed);
}

static struct redshift_files *staged_files(const struct progress *p)
{
    return p->staged;
}

static void redshift_files_free(void *files)
{
    if (files != NULL) {
        files_release(files);
        free(files);
    }
}

struct load {
    const struct sending *s;
    const struct target *target;
    const struct place *store;
    struct progress *progress;
    bool is_json;
    bool has_taken;   /* Redshift has taken some rows on trial */
    bool is_unlogged; /* it has skipped rows that its log does not name */
    size_t trials;    /* of halves, since then */
};

/* ---- files ---- */

static enum status write_manifest(const struct load *load, struct made_object *made,
                                  struct redshift_files *out, struct error *error)
{
    AUTO(json_release) struct json json = {.compact = true};
    char url[URL_BYTES - sizeof(MANIFEST)];
    (void)snprintf(url, sizeof(url), "s3://%s/%.*s", load->s->plan->spec.backup_bucket,
                   (int)made->name.size, (const char *)made->name.data);
    (void)snprintf(out->manifest, sizeof(out->manifest), "%s" MANIFEST, url);
    json_object_begin(&json, NULL);
    json_array_begin(&json, "entries");
    json_object_begin(&json, NULL);
    json_string(&json, "url", url);
    json_bool(&json, "mandatory", true);
    if (load->s->plan->spec.columns[0] != '\0') { /* required for Parquet and ORC */
        json_object_begin(&json, "meta");
        json_number(&json, "content_length", made->body.size);
        json_object_end(&json);
    }
    json_object_end(&json);
    json_array_end(&json);
    json_object_end(&json);
    if (json.failed || buf_append(&out->name, made->name.data, made->name.size) != STATUS_OK ||
        buf_append(&made->name, MANIFEST, strlen(MANIFEST)) != STATUS_OK) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    made->body = buf_bytes(&json.out);
    made->encoding = NULL;
    const struct object object = object_of(load->s, PLACE_BACKUP, made);
    return objects_put(sink_objects(load->s->sink), &load->store->target, &object, error);
}

static enum status write_files(const struct load *load, const struct group *group,
                               struct redshift_files *out, struct error *error)
{
    AUTO(made_object_release) struct made_object made = {0};
    const struct sending *s = load->s;
    const struct parcel *from = &s->transfer->parcel;
    struct group named = *group;
    if (s->plan->spec.function[0] != '\0') { /* a late upload must not change what COPY reads */
        group_set_digest(&named, true);
    }
    enum status status = object_make(from->delivery, s->plan, &from->origin, &named, &made);
    if (status != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "cannot create a file: %s", status_text(status));
    }
    out->failed = made.failed;
    out->place_changed_ms = load->store->changed_ms;
    made.failed = (struct buf){0};
    if (made.body.size == 0) {
        return STATUS_OK;
    }
    const struct object object = object_of(s, PLACE_BACKUP, &made);
    status = objects_put(sink_objects(s->sink), &load->store->target, &object, error);
    status = status == STATUS_OK ? write_manifest(load, &made, out, error) : status;
    return status == STATUS_VALIDATION ? STATUS_INVALID : status; /* the name, and not a row */
}

static bool is_columnar(const struct load *load)
{
    return load->s->plan->spec.columns[0] != '\0';
}

/* What follows a record in a selection. The log names only lines, so JSON records get their own. */
static struct bytes delimiter_of(const struct load *load, struct bytes record,
                                 const struct item *item)
{
    size_t size = record.size;
    while (size > 0 && record.data[size - 1] == ' ') {
        size--;
    }
    bool ends_value = size > 0 && (record.data[size - 1] == '}' || record.data[size - 1] == ']');
    return load->is_json && ends_value && item->behind == 0
               ? bytes_of("\n", 1)
               : bytes_of(record.data + record.size, item->behind);
}

/* Of the pending records among `count` from `first` on. Other records get another name. */
static enum status write_selection(const struct load *load, size_t first, size_t count,
                                   struct redshift_files *out, struct error *error)
{
    AUTO(bundle_release) struct bundle bundle = {0};
    const struct progress *p = load->progress;
    struct group_reader in = group_reader_at(p->group, first);
    struct group *group = bundle_group(&bundle, NULL, NULL, 0, p->group->first_ms);
    enum status status = group == NULL ? STATUS_NO_MEMORY : STATUS_OK;
    for (size_t at = first; at < first + count && status == STATUS_OK; at++) {
        struct bytes record;
        const struct item *item = group_next(&in, &record);
        if (p->receipt.states[at] == RECORD_PENDING) {
            status = bundle_add(&bundle, group, record, delimiter_of(load, record, item), item);
        }
    }
    if (status != STATUS_OK) {
        return error_set(error, status, "out of memory");
    }
    uint8_t id[8 + SHA256_BYTES];
    struct group selection = *p->group;
    put_u64(id, out->is_trial ? first + 1 : 0);
    sha256_of(bytes_of(p->receipt.states + first, count), id + 8);
    selection.id = bytes_of(id, sizeof(id));
    selection.data = group->data;
    selection.items = group->items;
    selection.records = group->records;
    return write_files(load, &selection, out, error);
}

static void remove_files(const struct load *load, struct redshift_files *files)
{
    struct error why;
    for (int i = 0; i < 2 && files->name.size > 0; i++) {
        const struct made_object made = {.name = files->name};
        const struct object object = object_of(load->s, PLACE_BACKUP, &made);
        status_ignore(
            objects_delete(sink_objects(load->s->sink), &load->store->target, &object, &why),
            "a lifecycle rule removes it with the other files");
        if (buf_append(&files->name, MANIFEST, strlen(MANIFEST)) != STATUS_OK) {
            return;
        }
    }
}

/* ---- the log of load errors ---- */

static void skipped_release(struct skipped_rows *skipped)
{
    arena_release(&skipped->arena);
}

/* Moves *line over the text, and sets *last to the line of its last byte. */
static void count_lines(struct bytes text, uint64_t *line, uint64_t *last)
{
    for (size_t i = 0; i < text.size; i++) {
        *last = *line;
        *line += text.data[i] == '\n';
    }
}

/* Refuses the records of a selection that have a part in a skipped line. NO_MEMORY. */
static enum status refuse_skipped(struct load *load, size_t first, size_t count,
                                  const struct skipped_rows *skipped, struct error *error)
{
    struct progress *p = load->progress;
    struct group_reader in = group_reader_at(p->group, first);
    uint64_t line = 1;
    for (size_t at = first, next = 0; at < first + count; at++) {
        struct failure failure = {
            .type = FAILED_DATABASE, .code = "Delivery.Refused", .attempts = p->retry.attempts + 1};
        const struct item *item = group_next(&in, &failure.record);
        if (p->receipt.states[at] == RECORD_REFUSED) {
            continue; /* it is not in the file */
        }
        while (next < skipped->count && skipped->rows[next].line < line) {
            next++;
        }
        uint64_t last = 0;
        count_lines(failure.record, &line, &last);
        count_lines(delimiter_of(load, failure.record, item), &line, &last);
        if (next == skipped->count || skipped->rows[next].line > last) {
            continue;
        }
        failure.text = skipped->rows[next].why;
        failure.item = *item;
        failure.ended_ms = item->arrival_ms;
        if (failure_write(&failure, &p->receipt.failed) != STATUS_OK) {
            return error_set(error, STATUS_NO_MEMORY, "out of memory");
        }
        p->receipt.states[at] = RECORD_REFUSED;
        p->receipt.refused++;
    }
    return STATUS_OK;
}

/* ---- COPY ---- */

static enum status copy(const struct load *load, const struct redshift_files *files, bool is_trial,
                        struct skipped_rows *skipped, struct error *error)
{
    struct receipt *receipt = &load->progress->receipt;
    struct parcel parcel = progress_parcel(load->s, load->progress);
    parcel.manifest = files->manifest;
    parcel.stored = &load->store->target;
    parcel.is_trial = is_trial;
    parcel.skipped = skipped;
    enum status status = database_send(load->s->sink, load->target, &parcel, receipt, error);
    /* Whoever has loaded it before has kept its errors, perhaps more than these. */
    if (status == STATUS_OK && !is_trial && receipt->is_absent && files->failed.size > 0 &&
        buf_append(&receipt->failed, files->failed.data, files->failed.size) != STATUS_OK) {
        sink_rollback(load->s->sink);
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return status;
}

static enum status try_selection(const struct load *load, size_t first, size_t count,
                                 struct skipped_rows *skipped, struct error *error)
{
    AUTO(files_release) struct redshift_files files = {.is_trial = true};
    enum status status = write_selection(load, first, count, &files, error);
    status = status == STATUS_OK ? copy(load, &files, true, skipped, error) : status;
    remove_files(load, &files);
    return status;
}

/* Refuses the records that fail alone, among some that have failed together with `error`. */
/* NOLINTNEXTLINE(misc-no-recursion): as deep as the logarithm of the records */
static enum status search(struct load *load, size_t first, size_t count, struct error *error)
{
    struct progress *p = load->progress;
    if (count == 1 && !load->has_taken && p->receipt.refused >= REFUSED_AT_FIRST_MAX) {
        return STATUS_INVALID;
    }
    if (count == 1) {
        return progress_refuse(p, first, 1, error->text) == STATUS_OK
                   ? STATUS_OK
                   : error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    load->trials += load->is_unlogged ? 2 : 0;
    if (load->is_unlogged &&
        (staged_files(p)->is_search_too_long || load->trials > UNLOGGED_TRIALS_MAX)) {
        const struct error why = *error;
        staged_files(p)->is_search_too_long = true;
        return error_set(error, STATUS_INVALID,
                         "many rows are rejected, and Redshift's log does not name them: %s",
                         why.text);
    }
    const size_t halves[][2] = {{first, count / 2}, {first + count / 2, count - count / 2}};
    struct error whys[2];
    enum status got[2] = {STATUS_OK, STATUS_OK};
    for (size_t i = 0; i < 2; i++) {
        got[i] = try_selection(load, halves[i][0], halves[i][1], NULL, &whys[i]);
        load->has_taken = load->has_taken || got[i] == STATUS_OK;
        if (got[i] != STATUS_OK && got[i] != STATUS_VALIDATION) {
            *error = whys[i];
            return got[i];
        }
    }
    enum status status = STATUS_OK;
    for (size_t i = 0; i < 2 && status == STATUS_OK; i++) {
        if (got[i] == STATUS_VALIDATION) {
            *error = whys[i];
            status = search(load, halves[i][0], halves[i][1], error);
        }
    }
    return status;
}

/* Refuses the records that Redshift logs. VALIDATION: an error that MAXERROR does not skip. */
static enum status search_log(struct load *load, struct error *error)
{
    const struct progress *p = load->progress;
    size_t records = p->group->records;
    enum status status = STATUS_OK;
    for (size_t first = 0; first < records && status == STATUS_OK; first += TRIAL_RECORDS_MAX) {
        AUTO(skipped_release) struct skipped_rows skipped = {0};
        size_t count = min_u64(records - first, TRIAL_RECORDS_MAX);
        status = try_selection(load, first, count, &skipped, error);
        status = status == STATUS_OK ? refuse_skipped(load, first, count, &skipped, error) : status;
        if (status == STATUS_OK && skipped.count > 0 && p->receipt.refused == records &&
            records > REFUSED_AT_FIRST_MAX) {
            return error_set(
                error, STATUS_INVALID,
                "Redshift rejects all %zu records, so the table or --copy-options is wrong: %s",
                records, skipped.rows[0].why);
        }
    }
    return status;
}

/* The delivery's own options tell Redshift to skip bad rows. */
static bool skips_errors(const struct load *load)
{
    return !is_columnar(load) && copy_skips_errors(load->s->plan->spec.copy_options);
}

/* OK: the transaction is open. Records with skipped rows do not count as delivered. */
static enum status load_files(struct load *load, const struct redshift_files *files,
                              struct error *error)
{
    AUTO(skipped_release) struct skipped_rows skipped = {0};
    enum status status = copy(load, files, false, skips_errors(load) ? &skipped : NULL, error);
    if (status == STATUS_OK && skipped.count > 0 &&
        refuse_skipped(load, 0, load->progress->group->records, &skipped, error) != STATUS_OK) {
        sink_rollback(load->s->sink);
        return STATUS_NO_MEMORY;
    }
    return status;
}

static enum status load_pending(struct load *load, struct error *error)
{
    AUTO(files_release) struct redshift_files files = {0};
    enum status status = write_selection(load, 0, load->progress->group->records, &files, error);
    return status == STATUS_OK ? load_files(load, &files, error) : status;
}

/* After the group has failed with `error`. The log may name only some of the bad rows at a time. */
static enum status load_good_records(struct load *load, struct error *error)
{
    const struct progress *p = load->progress;
    enum status status = STATUS_VALIDATION;
    while (status == STATUS_VALIDATION && !is_columnar(load) && !load->is_unlogged) {
        size_t before = p->receipt.refused;
        status = search_log(load, error);
        if (status != STATUS_OK) {
            break;
        }
        load->is_unlogged = p->receipt.refused == before;
        bool is_in_vain = load->is_unlogged && staged_files(p)->is_search_too_long;
        status = is_in_vain ? STATUS_VALIDATION : load_pending(load, error);
    }
    if (status != STATUS_VALIDATION) {
        return status;
    }
    status = search(load, 0, p->group->records, error);
    return status == STATUS_OK ? load_pending(load, error) : status;
}

static enum status load_group(struct load *load, struct error *error)
{
    struct progress *p = load->progress;
    if (p->staged == NULL || staged_files(p)->place_changed_ms != load->store->changed_ms) {
        redshift_files_free(p->staged);
        p->staged = calloc(1, sizeof(struct redshift_files));
        enum status written =
            p->staged == NULL    ? error_set(error, STATUS_NO_MEMORY, "out of memory")
            : skips_errors(load) ? write_selection(load, 0, p->group->records, p->staged, error)
                                 : write_files(load, p->group, p->staged, error);
        if (written != STATUS_OK) {
            redshift_files_free(p->staged);
            p->staged = NULL;
            return written;
        }
    }
    enum status status = load_files(load, p->staged, error);
    return status == STATUS_VALIDATION ? load_good_records(load, error) : status;
}

/* Writes the files first, and leaves out the rows that Redshift rejects. */
static enum status redshift_send(const struct sending *s, const struct place *place,
                                 struct progress *progress, struct error *error)
{
    const struct target *target = &place->target;
    struct place *store = place_of(s, PLACE_BACKUP, error);
    struct load load = {.s = s,
                        .target = target,
                        .store = store,
                        .progress = progress,
                        .is_json = copy_option(s->plan->spec.copy_options, "JSON") != NULL};
    enum status status =
        store != NULL && target_traits(&store->target)->has_buckets
            ? target_check_staging(&store->target, error)
            : error_set(error, STATUS_INVALID,
                        "Redshift loads files from S3: --backup must be an S3 target");
    status = status == STATUS_OK && store != NULL
                 ? sharing_check(&store->target, target->url, error)
                 : status;
    status = status == STATUS_OK ? load_group(&load, error) : status;
    place_drop(store);
    return status;
}

const struct destination redshift_destination = {.failure_type = FAILED_DATABASE,
                                                 .metric = DESTINATION_METRIC(REDSHIFT),
                                                 .try = database_try,
                                                 .send = redshift_send,
                                                 .commit = database_commit,
                                                 .free_staged = redshift_files_free};
