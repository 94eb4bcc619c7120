/* Redshift loads files that a manifest names, from the backup's store. It rejects a COPY as a whole
 * and has no savepoints. So the rows that it means are found by loading halves in transactions that
 * are rolled back, and then the others are loaded in one. */
#include <stdio.h>
#include <string.h>

#include "apps/delivery/server/transfer.h"
#include "base/cleanup.h"
#include "base/json.h"
#include "lib/delivery/spec/match.h"
#include "lib/delivery/spec/sharing.h"

#define MANIFEST ".manifest"

enum {
    URL_BYTES = SPEC_BUCKET_BYTES + NAME_BYTES_MAX + 32,
    /* When so many rows fail before any is taken, the table or the COPY's options are wrong. */
    REFUSED_AT_FIRST_MAX = 32,
};

/* An object and its manifest. */
struct redshift_files {
    char manifest[URL_BYTES];  /* "": there is no row in them */
    struct buf name;           /* of the object */
    struct buf failed;         /* lines of records that do not fit --columns */
    uint64_t place_changed_ms; /* of the store that they are in */
};

static void files_release(struct redshift_files *files)
{
    buf_release(&files->name);
    buf_release(&files->failed);
}

void redshift_files_free(struct redshift_files *files)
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
    bool has_taken; /* Redshift has taken some rows on trial */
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
    enum status status = object_make(from->delivery, s->plan, &from->origin, group, &made);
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
            status = bundle_add(&bundle, group, record,
                                bytes_of(record.data + record.size, item->behind), item);
        }
    }
    if (status != STATUS_OK) {
        return error_set(error, status, "out of memory");
    }
    uint8_t id[8 + SHA256_BYTES];
    struct group selection = *p->group;
    put_u64(id, first);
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

/* ---- COPY ---- */

static enum status copy(const struct load *load, const struct redshift_files *files, bool is_trial,
                        struct error *error)
{
    struct receipt *receipt = &load->progress->receipt;
    struct parcel parcel = progress_parcel(load->s, load->progress);
    parcel.manifest = files->manifest;
    parcel.stored = &load->store->target;
    parcel.is_trial = is_trial;
    enum status status = sink_send(load->s->sink, load->target, &parcel, receipt, error);
    /* Whoever has loaded it before has kept its errors, perhaps more than these. */
    if (status == STATUS_OK && !is_trial && receipt->is_absent && files->failed.size > 0 &&
        buf_append(&receipt->failed, files->failed.data, files->failed.size) != STATUS_OK) {
        sink_rollback(load->s->sink);
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    return status;
}

/* Refuses the records that fail alone, among some that have failed together with `error`. */
/* NOLINTNEXTLINE(misc-no-recursion): as deep as the logarithm of the records */
static enum status search(struct load *load, size_t first, size_t count, struct error *error)
{
    struct progress *p = load->progress;
    if (count == 1 && !load->has_taken && p->receipt.refused == REFUSED_AT_FIRST_MAX) {
        return STATUS_INVALID;
    }
    if (count == 1) {
        return progress_refuse(p, first, 1, error->text) == STATUS_OK
                   ? STATUS_OK
                   : error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    const size_t halves[][2] = {{first, count / 2}, {first + count / 2, count - count / 2}};
    struct error whys[2];
    enum status got[2] = {STATUS_OK, STATUS_OK};
    for (size_t i = 0; i < 2; i++) {
        AUTO(files_release) struct redshift_files files = {0};
        got[i] = write_selection(load, halves[i][0], halves[i][1], &files, &whys[i]);
        got[i] = got[i] == STATUS_OK ? copy(load, &files, true, &whys[i]) : got[i];
        remove_files(load, &files);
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

static enum status load_group(struct load *load, struct error *error)
{
    struct progress *p = load->progress;
    if (p->files == NULL || p->files->place_changed_ms != load->store->changed_ms) {
        redshift_files_free(p->files);
        p->files = calloc(1, sizeof(*p->files));
        enum status written = p->files == NULL ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                                               : write_files(load, p->group, p->files, error);
        if (written != STATUS_OK) {
            redshift_files_free(p->files);
            p->files = NULL;
            return written;
        }
    }
    enum status status = copy(load, p->files, false, error);
    if (status != STATUS_VALIDATION) {
        return status;
    }
    AUTO(files_release) struct redshift_files rest = {0};
    status = search(load, 0, p->group->records, error);
    status =
        status == STATUS_OK ? write_selection(load, 0, p->group->records, &rest, error) : status;
    return status == STATUS_OK ? copy(load, &rest, false, error) : status;
}

enum status redshift_send(const struct sending *s, const struct target *target,
                          struct progress *progress, struct error *error)
{
    struct place *store = place_of(s, PLACE_BACKUP, error);
    struct load load = {.s = s, .target = target, .store = store, .progress = progress};
    enum status status =
        store != NULL && store->target.type == TARGET_S3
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
