/* REGISTRY_SCHEMA and REGISTRY_FETCH: the schemas that readers have asked for, in memory
 * (proto/schema/registry.proto). Readers and workers both poll, so nothing here waits. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/idmap.h"
#include "base/list.h"
#include "controller/active/duty.h"
#include "controller/context/definitions.h"
#include "lib/delivery/spec/target.h"
#include "proto/schema/command_version.h"
#include "proto/wire/schema_id.h"

#define ANSWER_STATE(name) WEIR__REGISTRY_ANSWER__STATE__##name

enum {
    WANTS_MAX = 4096,
    WANTS_BYTES_MAX = 32 * 1024 * 1024,
    WANT_RETRY_MS = 1000,    /* after a failure */
    WANT_OUTDATED_MS = 5000, /* a failure that nobody has asked about since is not reported */
    WANT_UNTAKEN_MS = 5000,  /* then no worker seems to run */
    WANT_LEASE_MS = 20000,   /* then another worker may take the job */
    WANT_JOBS_MAX = 8,       /* in one reply */
    WANT_JOBS_OF_TARGET = 2, /* at a time, so that a registry that hangs delays no other */
};

/* A schema that a reader has asked for. */
struct want {
    struct list node; /* wants.all */
    uint64_t definition, changed_ms;
    char target[TARGET_ROLE_BYTES];
    uint8_t id[SCHEMA_ID_BYTES_MAX];
    size_t id_size;
    enum { WANT_QUEUED, WANT_TAKEN, WANT_DONE } job;
    uint64_t job_ms;                   /* since when `job` has its value */
    Weir__RegistryAnswer__State state; /* of the last job that was done */
    struct buf body;                   /* the schema, or the reason with a zero */
};

struct wants {
    struct list all; /* the one that was asked for longest ago is the first */
    size_t count, bytes;
    uint64_t polled_ms; /* by a worker; 0: never */
};

static void want_forget(struct wants *wants, struct want *want)
{
    list_remove(&want->node);
    wants->count--;
    wants->bytes -= want->body.size;
    buf_release(&want->body);
    free(want);
}

static bool wants_make(struct controller *c)
{
    struct wants *wants = duty_state(c, DUTY_REGISTRIES);
    list_init(&wants->all);
    return true;
}

static void wants_end(struct controller *c)
{
    struct wants *wants = duty_state(c, DUTY_REGISTRIES);
    while (wants->count > 0) {
        want_forget(wants, CONTAINER_OF(wants->all.next, struct want, node));
    }
}

const struct duty registries_duty = {.state_bytes = sizeof(struct wants),
                                     .make = wants_make,
                                     .release = wants_end,
                                     .end = wants_end};

static void wants_trim(struct wants *wants)
{
    while (wants->count > WANTS_MAX || (wants->bytes > WANTS_BYTES_MAX && wants->count > 1)) {
        want_forget(wants, CONTAINER_OF(wants->all.next, struct want, node));
    }
}

/* NULL: there is none. */
static struct want *want_find(struct wants *wants, const Weir__RegistryJob *job)
{
    LIST_FOR_EACH (node, &wants->all) {
        struct want *want = CONTAINER_OF(node, struct want, node);
        if (want->definition == job->definition && want->changed_ms == job->changed_ms &&
            bytes_equal(bytes_of(want->id, want->id_size), bytes_of(job->id.data, job->id.len))) {
            return want;
        }
    }
    return NULL;
}

/* ---- readers ---- */

/* Finds or adds it, and queues a failed one again. NULL: out of memory. */
static struct want *want_ask(struct wants *wants, const Weir__RegistryJob *job, uint64_t now_ms)
{
    struct want *want = want_find(wants, job);
    if (want != NULL) {
        list_remove(&want->node);
    } else if ((want = malloc(sizeof(*want))) != NULL) {
        *want = (struct want){.definition = job->definition,
                              .changed_ms = job->changed_ms,
                              .id_size = job->id.len,
                              .job_ms = now_ms};
        memcpy(want->id, job->id.data, job->id.len);
        (void)snprintf(want->target, sizeof(want->target), "%s", job->target);
        wants->count++;
    } else {
        return NULL;
    }
    list_push(&wants->all, &want->node);
    uint64_t age_ms = now_ms - want->job_ms;
    if (want->job == WANT_DONE && want->state != ANSWER_STATE(FOUND) && age_ms >= WANT_RETRY_MS) {
        /* The ID may have been registered since, and a reader might reject its records. */
        bool is_void = age_ms >= WANT_OUTDATED_MS || want->state == ANSWER_STATE(UNKNOWN);
        want->state = is_void ? ANSWER_STATE(PENDING) : want->state;
        want->job = WANT_QUEUED;
        want->job_ms = now_ms;
    }
    wants_trim(wants);
    return want;
}

static void want_answer(const struct wants *wants, const struct want *want,
                        const struct target *registry, uint64_t now_ms, Weir__RegistryAnswer *out,
                        struct error *reason)
{
    out->state = want->state;
    if (want->state == ANSWER_STATE(FOUND)) {
        out->schema = (ProtobufCBinaryData){.data = want->body.data, .len = want->body.size};
    } else if (now_ms - want->job_ms >= WANT_UNTAKEN_MS &&
               (wants->polled_ms == 0 || now_ms - wants->polled_ms >= WANT_UNTAKEN_MS)) {
        out->state = ANSWER_STATE(FAILED);
        (void)error_set(reason, STATUS_UNAVAILABLE, "no weir-delivery is running to fetch it");
    } else if (want->state == ANSWER_STATE(UNKNOWN) && !registry->rejects_unknown_ids) {
        out->state = ANSWER_STATE(FAILED);
        (void)error_set(reason, STATUS_NOT_FOUND,
                        "the registry does not have it. Correct the target's URL, or give such "
                        "records up with its --unknown-ids reject");
    } else if (want->state != ANSWER_STATE(PENDING)) {
        (void)error_set(reason, STATUS_UNAVAILABLE, "%s", (const char *)want->body.data);
    }
    out->reason = reason->text;
}

/* Fills in the job's `definition` and `changed_ms`. */
static enum status find_registry(const struct controller *c, Weir__RegistryJob *job,
                                 struct target *out, struct error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__Definition *row = db_definition_find(c->db, TARGET_KIND, job->target);
    if (row == NULL) {
        return error_set(error, STATUS_NOT_FOUND, "there is no target %.128s", job->target);
    }
    job->definition = row->id;
    job->changed_ms = row->changed_ms;
    weir__definition__free_unpacked(row, NULL);
    enum status status =
        target_parse(definition_body(c, TARGET_KIND, job->target, &arena, NULL), out, error);
    if (status != STATUS_OK) {
        return status;
    }
    if (!target_traits(out)->has_schemas) {
        return error_set(error, STATUS_INVALID, "target %s was not created with --registry",
                         job->target);
    }
    size_t size = job->id.len;
    bool is_of_header = size == SCHEMA_ID_GUID || size == SCHEMA_ID_GLOBAL;
    if (is_of_header && !command_version_is_known(c, COMMAND_VERSION_9)) {
        /* A worker of 1.3 would fetch another schema. */
        return error_set(error, STATUS_INVALID, "IDs in headers need the upgrade to be finished");
    }
    if (size == 0 ||
        (target_is_glue(out) ? size == SCHEMA_ID_GLUE : size == SCHEMA_ID_NUMBER || is_of_header)) {
        return STATUS_OK;
    }
    return error_set(error, STATUS_INVALID, "target %s is %s", job->target,
                     target_is_glue(out) ? "Glue's registry, since it has a --region"
                                         : "not Glue's registry, since it has no --region");
}

void handle_registry_schema(struct controller *c, struct session_call *call,
                            Weir__GetRegistrySchema *in)
{
    struct wants *wants = duty_state(c, DUTY_REGISTRIES);
    Weir__RegistryAnswer answer = WEIR__REGISTRY_ANSWER__INIT;
    Weir__RegistryJob job = {.target = in->target, .id = in->id};
    struct target registry;
    struct error error = {0};
    enum status status = find_registry(c, &job, &registry, &error);
    if (status != STATUS_OK) {
        session_reply_error(call, status, NULL, "%s", error.text);
        return;
    }
    answer.generation = idmap_mix(job.definition) ^ job.changed_ms;
    if (in->id.len > 0) {
        const struct want *want = want_ask(wants, &job, controller_now(c));
        if (want == NULL) {
            reply_no_memory(call);
            return;
        }
        want_answer(wants, want, &registry, controller_now(c), &answer, &error);
    }
    reply_message(call, &answer.base);
}

/* ---- workers ---- */

static void want_finish(struct wants *wants, const Weir__RegistryJob *job, uint64_t now_ms)
{
    struct want *want = want_find(wants, job);
    const Weir__RegistryAnswer *answer = job->answer;
    if (want == NULL || answer == NULL || want->state == ANSWER_STATE(FOUND)) {
        return;
    }
    wants->bytes -= want->body.size;
    want->body.size = 0;
    enum status status = answer->state == ANSWER_STATE(FOUND)
                             ? buf_append(&want->body, answer->schema.data, answer->schema.len)
                             : buf_append(&want->body, answer->reason, strlen(answer->reason) + 1);
    wants->bytes += want->body.size;
    want->state = status == STATUS_OK ? answer->state : ANSWER_STATE(PENDING);
    want->job = WANT_DONE;
    want->job_ms = now_ms;
    wants_trim(wants);
}

static bool want_is_taken(const struct want *want, uint64_t now_ms)
{
    return want->job == WANT_TAKEN && now_ms - want->job_ms < WANT_LEASE_MS;
}

/* The job that has waited longest among the targets that have room for one. NULL: there is none. */
static struct want *want_next(struct wants *wants, uint64_t now_ms)
{
    const struct want *taken[WANTS_MAX];
    size_t count = 0;
    LIST_FOR_EACH (node, &wants->all) {
        taken[count] = CONTAINER_OF(node, struct want, node);
        count += want_is_taken(taken[count], now_ms);
    }
    struct want *next = NULL;
    LIST_FOR_EACH (node, &wants->all) {
        struct want *want = CONTAINER_OF(node, struct want, node);
        if (want->job == WANT_DONE || want_is_taken(want, now_ms) ||
            (next != NULL && next->job_ms <= want->job_ms)) {
            continue;
        }
        size_t others = 0;
        for (size_t i = 0; i < count; i++) {
            others += taken[i]->definition == want->definition &&
                      taken[i]->changed_ms == want->changed_ms;
        }
        next = others < WANT_JOBS_OF_TARGET ? want : next;
    }
    return next;
}

void handle_registry_fetch(struct controller *c, struct session_call *call, Weir__RegistryJobs *in)
{
    struct wants *wants = duty_state(c, DUTY_REGISTRIES);
    Weir__RegistryJob jobs[WANT_JOBS_MAX], *list[WANT_JOBS_MAX];
    Weir__RegistryJobs reply = WEIR__REGISTRY_JOBS__INIT;
    uint64_t now_ms = wants->polled_ms = controller_now(c);
    for (size_t i = 0; i < in->n_jobs; i++) {
        want_finish(wants, in->jobs[i], now_ms);
    }
    struct want *want = NULL;
    while (reply.n_jobs < in->room && reply.n_jobs < WANT_JOBS_MAX &&
           (want = want_next(wants, now_ms)) != NULL) {
        Weir__RegistryJob *job = list[reply.n_jobs] = &jobs[reply.n_jobs];
        weir__registry_job__init(job);
        job->target = want->target;
        job->id = (ProtobufCBinaryData){.data = want->id, .len = want->id_size};
        job->definition = want->definition;
        job->changed_ms = want->changed_ms;
        want->job = WANT_TAKEN;
        want->job_ms = now_ms;
        reply.n_jobs++;
    }
    reply.jobs = list;
    reply_message(call, &reply.base);
}
