/* Without a function, a version makes the same objects of an error object every time. So where a listing
 * is incomplete, the store is asked for each of their names. */
#include "apps/delivery/redrive/redrive.h"
#include "apps/delivery/transfer/transfer.h"
#include "base/cleanup.h"

/* NOT_FOUND: it is absent. A policy may allow only one of reading and listing. */
static enum status look_up_key(struct redrive *r, const char *key, struct error *error)
{
    AUTO(buf_release) struct buf found = {0};
    struct objects *objects = sink_objects(r->sink);
    const struct target *target = &r->place->target;
    const struct object object = redrive_object_at(r, key);
    if (objects_lacks(objects, target, &object)) {
        return STATUS_NOT_FOUND;
    }
    enum status status = objects_list(objects, target, r->bucket, key, &found, error);
    if (status == STATUS_DENIED) {
        return objects_get(objects, target, &object, &found, error);
    }
    return status == STATUS_OK && found.size == 0 ? STATUS_NOT_FOUND : status;
}

static enum status look_up_group(struct redrive *r, const struct transfer *t,
                                 const struct group *group, struct error *error)
{
    AUTO(buf_release) struct buf name = {0};
    enum status status = object_name(r->name, t->plan, &t->parcel.origin, group, &name);
    if (status == STATUS_NO_MEMORY || buf_append(&name, "", 1) != STATUS_OK) {
        return STATUS_NO_MEMORY;
    }
    const char *key = (const char *)name.data;
    status = status == STATUS_OK ? look_up_key(r, key, error) : STATUS_NOT_FOUND;
    if (status != STATUS_OK) {
        return status == STATUS_NOT_FOUND ? STATUS_OK : status;
    }
    struct leftover *leftover =
        leftovers_add(&r->leftovers, t->parcel.origin.shard, bytes_of_string(key));
    if (leftover == NULL) {
        return STATUS_NO_MEMORY;
    }
    leftover->version = t->plan->version;
    leftover->is_stored = true;
    return STATUS_OK;
}

static enum status look_up_source(struct redrive *r, struct plan *plan, struct error_object *source,
                                  struct error *error)
{
    AUTO(buf_release) struct buf body = {0};
    AUTO(errors_release) struct errors errors = {0};
    AUTO(bundle_release) struct bundle bundle = {0};
    const struct plan *old = redrive_plan_of(r, source);
    if (old == NULL || !redrive_fetch_errors(r, source, &body)) {
        return error_set(error, STATUS_UNAVAILABLE, "cannot read %s", source->key);
    }
    enum status status = errors_read(buf_bytes(&body), &errors);
    if (status != STATUS_OK || errors.count == 0) {
        return status == STATUS_NO_MEMORY ? status : STATUS_OK; /* no redrive delivers it */
    }
    AUTO(transfer_release)
    struct transfer t = {
        .worker = r->worker,
        .stop = &r->stop,
        .sink = r->sink,
        .evaluator = &r->evaluator,
        .parcel = {.delivery = r->name, .origin = {.shard = source->origin, .part = REDRIVE_PART}},
        .plan = plan,
        .bundle = &bundle,
        .lock = PTHREAD_MUTEX_INITIALIZER};
    const struct reentry from = {
        .spec = &old->spec, .bundle = &errors.bundle, .records = &errors.count, .count = 1};
    if (!transfer_reenter(&t, &from)) {
        return error_set(error, STATUS_INVALID, "%s", t.trouble);
    }
    for (size_t i = 0; i < bundle.count && status == STATUS_OK; i++) {
        struct group group = bundle.groups[i];
        if (group.records > 0) {
            status = look_up_group(r, &t, &group, error);
        }
        if (status == STATUS_OK && group.error_type == NULL && plan->spec.columns[0] != '\0') {
            group.error_type = FAILED_CONVERSION;
            status = look_up_group(r, &t, &group, error);
        }
    }
    return status;
}

enum status redrive_look_up_leftovers(struct redrive *r, struct plan *plan, struct error *error)
{
    enum status status = STATUS_OK;
    for (size_t i = 0; i < r->count && status == STATUS_OK && !atomic_load(&r->stop); i++) {
        struct error_object *source = &r->objects[i];
        if (source->version <= plan->version) {
            status = look_up_source(r, plan, source, error);
        }
    }
    return status == STATUS_NO_MEMORY ? error_set(error, status, "out of memory") : status;
}
