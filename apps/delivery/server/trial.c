/* Tries what the newest version of a definition names, without delivering a record: for
 * `weirctl delivery test`, and as a probe. */
#include <stdio.h>
#include <string.h>

#include "apps/delivery/record/reason.h"
#include "apps/delivery/registry/registry.h"
#include "apps/delivery/server/server.h"
#include "apps/delivery/transfer/destination.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/random.h"
#include "lib/delivery/spec/usable.h"
#include "lib/objects/reach.h"

/* Nobody has asked for a probe, so it must not invoke a function or trigger a bucket's events. The two
 * probes are compared separately, since credentials that only write fail the second for all workers. */
enum trial_depth {
    TRIAL_CONNECT, /* HTTP and S3 servers get only a connection */
    TRIAL_READ,    /* S3 servers are asked for an object that does not exist */
    TRIAL_WRITE,
};

struct trying {
    struct worker *worker;
    struct sink *sink;
    const struct plan *plan;
    enum trial_depth depth;
    struct error *caveat; /* a denial that does not stop the delivery */
};

static enum status try_connection(const struct trying *t, const struct place *place,
                                  struct error *error)
{
    return reach_target(&t->worker->guard, &t->worker->process->is_stopping, &place->target, "",
                        error);
}

static enum status try_destination(const struct trying *t, const struct place *place,
                                   struct error *error)
{
    const struct destination *destination = destination_of(t->worker, place);
    const struct destination_trial trial = {.worker = t->worker,
                                            .sink = t->sink,
                                            .plan = t->plan,
                                            .place = place,
                                            .may_write = t->depth == TRIAL_WRITE};
    return destination->try != NULL
               ? destination->try(&trial, error)
               : error_set(error, STATUS_INVALID, "the target %s takes no records", place->name);
}

static enum status try_read(const struct trying *t, const struct place *place,
                            const struct object *object, struct error *error)
{
    AUTO(buf_release) struct buf body = {0};
    enum status status = objects_get_range(sink_objects(t->sink), &place->target, object,
                                           (struct objects_range){.size = 1}, &body, error);
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

static void note_denial(const struct trying *t, enum status status, bool is_grave,
                        const struct error *why)
{
    if (status == STATUS_DENIED && (is_grave || t->caveat->status == STATUS_OK)) {
        (void)error_set(t->caveat, status, SPEC_TEST_CAVEAT "%s: %s",
                        is_grave ? "no redrive is possible" : "the test's object stays", why->text);
    }
}

/* A delivery only has to write. A redrive also lists and reads its errors. */
static enum status try_policy(const struct trying *t, const struct target *store,
                              const struct object *object, bool is_redriven, struct error *error)
{
    AUTO(buf_release) struct buf got = {0};
    struct objects *objects = sink_objects(t->sink);
    enum status status = objects_put(objects, store, object, error);
    if (status != STATUS_OK) {
        return status;
    }
    if (is_redriven) {
        char key[NAME_BYTES_MAX + 1];
        (void)snprintf(key, sizeof(key), "%.*s", (int)object->key.size,
                       (const char *)object->key.data);
        status = objects_list(objects, store, object->bucket, key, &got, error);
        status = status == STATUS_OK ? objects_get(objects, store, object, &got, error) : status;
        note_denial(t, status, true, error);
    }
    status = objects_delete(objects, store, object, error);
    note_denial(t, status, false, error);
    return status == STATUS_DENIED ? STATUS_OK : status;
}

/* Writes and removes a small object under the prefix, with a name that readers of tables skip. */
static enum status try_prefix(const struct trying *t, const struct place *place, bool is_backup,
                              enum spec_prefix which, struct error *error)
{
    if (t->depth == TRIAL_CONNECT && !target_traits(&place->target)->is_local) {
        return try_connection(t, place, error);
    }
    static const char body[] = "Temporary object of weirctl delivery test\n";
    AUTO(buf_release) struct buf name = {0};
    const struct spec *spec = &t->plan->spec;
    uint64_t number = random_u64();
    if (spec_sample_name(spec, which, SPEC_SAMPLE_LABEL, clock_unix_ms(), number, &name) !=
        STATUS_OK) {
        return error_set(error, STATUS_INVALID, "cannot generate an object name");
    }
    const struct object object = {.bucket = is_backup ? spec->backup_bucket : spec->bucket,
                                  .kms_key = is_backup ? spec->backup_kms_key : spec->kms_key,
                                  .key = buf_bytes(&name),
                                  .body = bytes_of(body, sizeof(body) - 1)};
    if (!target_traits(&place->target)->has_buckets) {
        return objects_try(sink_objects(t->sink), &place->target, &object, error);
    }
    return t->depth == TRIAL_READ
               ? try_read(t, place, &object, error)
               : try_policy(t, &place->target, &object, which == SPEC_PREFIX_ERRORS, error);
}

static enum status try_backup(const struct trying *t, enum target_type main, struct error *error)
{
    const struct spec *spec = &t->plan->spec;
    struct place *place = place_find(t->worker, false, spec->backup);
    if (place == NULL) {
        return error_set(error, STATUS_NOT_FOUND, "its backup target does not exist");
    }
    enum status status = spec_check_backup(spec, place->target.type, error);
    if (status == STATUS_OK && target_types[main]->stages_in_backup) {
        status = target_traits(&place->target)->has_buckets
                     ? try_prefix(t, place, true, SPEC_PREFIX_DATA, error)
                     : error_set(error, STATUS_INVALID, "Redshift's backup must be an S3 target");
    }
    if (status == STATUS_OK && !target_has_objects(main)) {
        status = try_prefix(t, place, true, SPEC_PREFIX_ERRORS, error);
    }
    if (status == STATUS_OK && (spec->backup_all || target_has_objects(main))) {
        status = try_prefix(t, place, true, SPEC_PREFIX_BACKUP, error);
    }
    place_drop(place);
    return status;
}

static enum status try_function(const struct trying *t, struct error *error)
{
    const struct spec *spec = &t->plan->spec;
    struct place *place =
        place_find_bound(t->worker, false, spec->function, spec->function_name, error);
    enum status status = place == NULL
                             ? error_set(error, STATUS_NOT_FOUND, "its function does not exist")
                             : try_destination(t, place, error);
    place_drop(place);
    return status;
}

/* Asks for an ID that hardly exists. A registry that says so has accepted the credentials. */
static enum status try_schemas(const struct trying *t, struct error *error)
{
    static const uint8_t id[UUID_BYTES] = {0, 0xff, 0xff, 0xff, [6] = 0x40, [8] = 0x80};
    AUTO(buf_release) struct buf schema = {0};
    const char *name = t->plan->spec.registry;
    struct place *place = place_find(t->worker, false, name);
    struct error why;
    if (place == NULL || !target_traits(&place->target)->has_schemas) {
        place_drop(place);
        return error_set(error, STATUS_NOT_FOUND, "there is no registry %s", name);
    }
    enum status status = registry_fetch(
        sink_connector(t->sink), &place->target,
        bytes_of(id, target_is_glue(&place->target) ? UUID_BYTES : 4), &schema, &why);
    place_drop(place);
    return status == STATUS_OK || status == STATUS_NOT_FOUND
               ? STATUS_OK
               : error_set(error, status, "registry %s: %s", name, why.text);
}

static enum status try_plan(const struct trying *t, struct error *error)
{
    const struct spec *spec = &t->plan->spec;
    struct place *place =
        place_find_bound(t->worker, spec->own_target, spec->target, spec->function_name, error);
    if (place == NULL) {
        return error_set(error, STATUS_NOT_FOUND, "its target does not exist");
    }
    enum target_type type = place->target.type;
    enum status status = spec_check_usable(spec, error);
    status = status == STATUS_OK ? spec_check_target(spec, type, error) : status;
    if (status == STATUS_OK && target_has_objects(type)) {
        status = try_prefix(t, place, false, SPEC_PREFIX_DATA, error);
        status =
            status == STATUS_OK ? try_prefix(t, place, false, SPEC_PREFIX_ERRORS, error) : status;
    } else if (status == STATUS_OK) {
        status = try_destination(t, place, error);
    }
    place_drop(place);
    status = status == STATUS_OK && spec->backup[0] != '\0' ? try_backup(t, type, error) : status;
    /* Any worker fetches a schema for all, so a probe need not compare them. */
    if (status == STATUS_OK && spec->registry[0] != '\0' && t->depth == TRIAL_WRITE) {
        status = try_schemas(t, error);
    }
    return status == STATUS_OK && spec->function[0] != '\0' ? try_function(t, error) : status;
}

static enum status try_delivery(struct worker *worker, const char *name, enum trial_depth depth,
                                struct error *caveat, struct error *error)
{
    uint32_t run = 0;
    struct plan *plan = plan_fetch(worker, name, 0, &run, error);
    const struct trying t = {.worker = worker,
                             .sink = sink_new(&worker->guard, &worker->process->is_stopping),
                             .plan = plan,
                             .depth = depth,
                             .caveat = caveat};
    enum status status = plan == NULL     ? STATUS_INVALID
                         : t.sink == NULL ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                                          : try_plan(&t, error);
    reason_reveal(error->text); /* it sends no record */
    sink_free(t.sink);
    plan_drop(plan);
    return status;
}

bool trial_respond(void *worker, const struct weir_definition *request, struct buf *response)
{
    struct error caveat = {0}, error = {0};
    if (!targets_refresh(worker)) {
        return false;
    }
    enum status status = try_delivery(worker, request->name, TRIAL_WRITE, &caveat, &error);
    const char *text = status != STATUS_OK          ? error.text
                       : caveat.status != STATUS_OK ? caveat.text
                                                    : "ok";
    return buf_append(response, text, strlen(text)) == STATUS_OK;
}

enum status trial_probe(struct worker *worker, const char *resource, struct error *error)
{
    struct error unused = {0};
    return strncmp(resource, READ_PROBE, strlen(READ_PROBE)) == 0
               ? try_delivery(worker, resource + strlen(READ_PROBE), TRIAL_READ, &unused, error)
               : try_delivery(worker, resource, TRIAL_CONNECT, &unused, error);
}
