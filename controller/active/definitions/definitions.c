/* DEFINITION_CONTROL: definitions are made and told to workers, and what workers say of them to who
 * asks (proto/schema/definition.proto). */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/url.h"
#include "controller/active/archive/archive.h"
#include "controller/active/consumers/consumers.h"
#include "controller/active/definitions/definitions.h"
#include "controller/active/definitions/sql_rules.h"
#include "controller/active/duty.h"
#include "controller/active/rights/rights.h"
#include "controller/active/site/site.h"
#include "controller/context/definitions.h"
#include "controller/state/secret/secret.h"
#include "lib/delivery/spec/heartbeat.h"
#include "lib/delivery/spec/hidden.h"
#include "lib/delivery/spec/rest.h"
#include "lib/delivery/spec/spec.h"
#include "lib/delivery/spec/target.h"

enum {
    REPORT_MS = 15000,
    REPORT_BYTES_MAX = 64 * 1024,
    REPORTS_MAX = 10000,
    LISTED_MAX = 4000,
};

/* ---- reports, in memory ---- */

struct report {
    uint64_t definition, at_ms;
    char worker[NODE_NAME_BYTES];
    struct buf body;
};

struct definitions {
    struct report *reports; /* by their definitions */
    size_t count, capacity;
};

static struct definitions *own(const struct controller *c)
{
    return duty_state(c, DUTY_DEFINITIONS);
}

static void forget_all(struct controller *c)
{
    struct definitions *of = own(c);
    for (size_t i = 0; i < of->count; i++) {
        buf_release(&of->reports[i].body);
    }
    free(of->reports);
    *of = (struct definitions){0};
}

const struct duty definitions_duty = {.state_bytes = sizeof(struct definitions),
                                      .release = forget_all,
                                      .end = forget_all};

/* Workers may share a certificate. */
static bool is_same_process(const struct report *report, const Weir__DefinitionReport *in)
{
    return in->definition != HEARTBEAT_DEFINITION || in->body.len < HEARTBEAT_ID_BYTES ||
           report->body.size < HEARTBEAT_ID_BYTES ||
           memcmp(report->body.data, in->body.data, HEARTBEAT_ID_BYTES) == 0;
}

/* A new one, if that worker has said nothing of it yet. NULL: there is no room. */
static struct report *report_of(struct definitions *of, const Weir__DefinitionReport *in,
                                const char *worker)
{
    uint64_t definition = in->definition;
    ARRAY_SEARCH(size_t, at, of->count, of->reports[at].definition < definition);
    for (; at < of->count && of->reports[at].definition == definition; at++) {
        if (strcmp(of->reports[at].worker, worker) == 0 && is_same_process(&of->reports[at], in)) {
            return &of->reports[at];
        }
    }
    if (of->count >= REPORTS_MAX || !ARRAY_ROOM(of->reports, of->count, of->capacity)) {
        return NULL;
    }
    struct report *report = &of->reports[at];
    memmove(report + 1, report, (of->count++ - at) * sizeof(*report));
    *report = (struct report){.definition = definition};
    (void)snprintf(report->worker, sizeof(report->worker), "%s", worker);
    return report;
}

static void take_report(struct controller *c, const char *worker, const Weir__DefinitionReport *in)
{
    struct report *report = in->body.len > REPORT_BYTES_MAX ? NULL : report_of(own(c), in, worker);
    if (report != NULL) {
        report->at_ms = controller_now(c);
        report->body.size = 0;
        status_ignore(buf_append(&report->body, in->body.data, in->body.len), "it is said again");
    }
}

static void drop_old_reports(struct controller *c)
{
    struct definitions *of = own(c);
    size_t kept = 0;
    for (size_t i = 0; i < of->count; i++) {
        if (controller_now(c) - of->reports[i].at_ms > REPORT_MS) {
            buf_release(&of->reports[i].body);
        } else {
            of->reports[kept++] = of->reports[i];
        }
    }
    of->count = kept;
}

bool definitions_next_report(const struct controller *c, uint64_t definition, size_t *cursor,
                             struct worker_report *out)
{
    const struct definitions *of = own(c);
    ARRAY_SEARCH(size_t, first, of->count, of->reports[first].definition < definition);
    while (first + *cursor < of->count && of->reports[first + *cursor].definition == definition) {
        const struct report *report = &of->reports[first + (*cursor)++];
        *out = (struct worker_report){report->worker, buf_bytes(&report->body),
                                      controller_now(c) - report->at_ms};
        if (out->age_ms <= REPORT_MS) {
            return true;
        }
    }
    return false;
}

/* ---- answers ---- */

struct reply {
    Weir__DefinitionReply message;
    Weir__Definition **rows;
    struct buf *bodies; /* of the rows */
    size_t count, capacity;
    Weir__DefinitionReport *reports, **report_list;
};

static void reply_release(struct reply *reply)
{
    for (size_t i = 0; i < reply->count; i++) {
        reply->rows[i]->body = (ProtobufCBinaryData){0};
        for (size_t s = 0; s < reply->rows[i]->n_secrets; s++) {
            ProtobufCBinaryData *value = &reply->rows[i]->secrets[s]->value;
            secret_wipe(value->data, value->len);
        }
        weir__definition__free_unpacked(reply->rows[i], NULL);
        buf_release(&reply->bodies[i]);
    }
    free((void *)reply->rows);
    free(reply->bodies);
    free(reply->reports);
    free((void *)reply->report_list);
}

/* In place: what is opened is shorter. */
static enum status open_secrets(const struct controller *c, Weir__Definition *row)
{
    for (size_t i = 0; i < row->n_secrets; i++) {
        ProtobufCBinaryData *value = &row->secrets[i]->value;
        uint8_t plain[SECRET_PLAIN_MAX];
        char name[DB_SECRET_NAME_BYTES];
        size_t size = 0;
        db_secret_name(row, row->secrets[i]->name, name);
        enum status status = c->options.secrets == NULL
                                 ? STATUS_UNSUPPORTED
                                 : secret_open(c->options.secrets, PURPOSE_DEFINITION, name,
                                               bytes_of(value->data, value->len), plain, &size);
        if (status != STATUS_OK) {
            return status;
        }
        memcpy(value->data, plain, size);
        value->len = size;
        secret_wipe(plain, sizeof(plain));
    }
    return STATUS_OK;
}

static void hide_secrets(Weir__Definition *row)
{
    for (size_t i = 0; i < row->n_secrets; i++) {
        row->secrets[i]->value.len = 0;
    }
}

/* Takes the row over. False: out of memory. */
static bool add_row(struct controller *c, struct reply *reply, Weir__Definition *row, bool body)
{
    if (reply->count == reply->capacity) {
        size_t capacity = reply->capacity == 0 ? 16 : 2 * reply->capacity;
        void *rows = realloc((void *)reply->rows, capacity * sizeof(*reply->rows));
        reply->rows = rows != NULL ? rows : reply->rows;
        struct buf *bodies = realloc(reply->bodies, capacity * sizeof(*bodies));
        reply->bodies = bodies != NULL ? bodies : reply->bodies;
        if (rows == NULL || bodies == NULL) {
            weir__definition__free_unpacked(row, NULL);
            return false;
        }
        reply->capacity = capacity;
    }
    struct buf *to = &reply->bodies[reply->count];
    *to = (struct buf){0};
    reply->rows[reply->count++] = row;
    bool there = !body || db_definition_body_get(c->db, row->id, row->version, to);
    row->body = (ProtobufCBinaryData){.data = to->data, .len = to->size};
    return there;
}

/* A user gets the reports of the definitions in its reply, and the workers' own. */
static bool shows_report(const struct session_call *call, const struct reply *reply, uint64_t id)
{
    bool is_shown = call->caller.role != RPC_ROLE_USER || id == UINT64_MAX;
    for (size_t i = 0; i < reply->count && !is_shown; i++) {
        is_shown = reply->rows[i]->id == id;
    }
    return is_shown;
}

static bool add_reports(struct controller *c, const struct session_call *call, struct reply *reply,
                        uint64_t of)
{
    struct definitions *all = own(c);
    drop_old_reports(c);
    reply->reports = calloc(all->count + 1, sizeof(*reply->reports));
    reply->report_list = calloc(all->count + 1, sizeof(*reply->report_list));
    if (reply->reports == NULL || reply->report_list == NULL) {
        return false;
    }
    size_t count = 0;
    for (size_t i = 0; i < all->count; i++) {
        struct report *report = &all->reports[i];
        if ((of == 0 || report->definition == of) &&
            shows_report(call, reply, report->definition)) {
            Weir__DefinitionReport *to = &reply->reports[count];
            weir__definition_report__init(to);
            to->definition = report->definition;
            to->worker = report->worker;
            to->body = (ProtobufCBinaryData){.data = report->body.data, .len = report->body.size};
            to->age_ms = controller_now(c) - report->at_ms;
            reply->report_list[count++] = to;
        }
    }
    reply->message.reports = reply->report_list;
    reply->message.n_reports = count;
    return true;
}

/* False: out of memory. */
static bool hide_queries(struct reply *reply)
{
    bool good = true;
    for (size_t i = 0; i < reply->count && good; i++) {
        if (hidden_applies_to(reply->rows[i]->kind)) {
            struct buf shown = {0};
            good = hidden_mask(buf_bytes(&reply->bodies[i]), &shown) == STATUS_OK;
            buf_release(&reply->bodies[i]);
            reply->bodies[i] = shown;
            reply->rows[i]->body = (ProtobufCBinaryData){.data = shown.data, .len = shown.size};
        }
    }
    return good;
}

static void send_definitions(struct controller *c, struct session_call *call, struct reply *reply)
{
    bool good = call->caller.role == RPC_ROLE_WORKER || call->caller.role == RPC_ROLE_BROKER ||
                hide_queries(reply);
    for (size_t i = 0; i < reply->count && good; i++) {
        good = definition_hide_tags(c, call, reply->rows[i]);
    }
    if (!good) {
        reply_no_memory(call);
        return;
    }
    reply->message.revision = watch_settings(c->watch)->definitions_revision;
    reply->message.account = (char *)(uintptr_t)watch_settings(c->watch)->account_id;
    reply->message.region = (char *)(uintptr_t)watch_settings(c->watch)->region;
    reply->message.definitions = reply->rows;
    reply->message.n_definitions = reply->count;
    reply_message(call, &reply->message.base);
}

/* A takeover pauses nothing, but its deliveries get their runs only with its generation (A31). */
static bool awaits_runs(const struct controller *c, const struct session_call *call)
{
    return call->caller.role == RPC_ROLE_WORKER && site_is_taking_over(watch_settings(c->watch)) &&
           archive_settings(c)->generation_line != archive_settings(c)->line;
}

static void list(struct controller *c, struct session_call *call, const Weir__DefinitionControl *in)
{
    AUTO(reply_release) struct reply reply = {.message = WEIR__DEFINITION_REPLY__INIT};
    const char *kind = in->definition != NULL ? in->definition->kind : "";
    for (size_t i = 0; i < in->n_reports; i++) {
        const Weir__DefinitionReport *report = in->reports[i];
        if (report->definition == HEARTBEAT_DEFINITION) {
            site_take_heartbeat(c, bytes_of(report->body.data, report->body.len));
        }
        if (report->definition == REST_DEFINITION) {
            site_switch_take_rest(c, bytes_of(report->body.data, report->body.len));
        } else {
            take_report(c, call->caller.name, report);
        }
    }
    bool good = true;
    bool news = in->since == 0 || in->since != watch_settings(c->watch)->definitions_revision;
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    bool is_fenced = call->caller.role == RPC_ROLE_WORKER &&
                     (site_refusal(settings) != NULL || site_handover(settings) != NULL);
    Weir__Definition *row = news ? db_definition_next(c->db, kind, "") : NULL;
    while (row != NULL && good && (kind[0] == '\0' || strcmp(row->kind, kind) == 0) &&
           reply.count < LISTED_MAX) {
        Weir__Definition *next = db_definition_next(c->db, row->kind, row->name);
        hide_secrets(row);
        row->paused |= (is_fenced || awaits_runs(c, call)) && strcmp(row->kind, SPEC_KIND) == 0;
        if (definition_is_shown(c, call, row)) {
            good = add_row(c, &reply, row, in->bodies);
        } else {
            weir__definition__free_unpacked(row, NULL);
        }
        row = next;
    }
    weir__definition__free_unpacked(row, NULL);
    uint64_t of = in->definition != NULL ? in->definition->id : 0;
    good = good && (!in->want_reports || add_reports(c, call, &reply, of));
    if (good) {
        send_definitions(c, call, &reply);
    } else {
        reply_no_memory(call);
    }
}

static void get(struct controller *c, struct session_call *call, const Weir__DefinitionControl *in)
{
    AUTO(reply_release) struct reply reply = {.message = WEIR__DEFINITION_REPLY__INIT};
    Weir__Definition *row = db_definition_find(c->db, in->definition->kind, in->definition->name);
    if (row == NULL) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, "there is no %s definition named %s",
                            in->definition->kind, in->definition->name);
        return;
    }
    enum status status = STATUS_OK;
    if (call->caller.role == RPC_ROLE_WORKER) {
        status = open_secrets(c, row);
    } else {
        hide_secrets(row);
    }
    row->version = in->definition->version != 0 ? in->definition->version : row->version;
    if (!add_row(c, &reply, row, true)) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL,
                            "version %u of %s %s is not kept any more", in->definition->version,
                            in->definition->kind, in->definition->name);
    } else if (status != STATUS_OK) {
        session_reply_error(call, STATUS_INTERNAL, NULL,
                            "the secrets of %s %s cannot be opened with the cluster key of "
                            "controller-%u",
                            in->definition->kind, in->definition->name, c->options.id);
    } else if (in->want_reports && !add_reports(c, call, &reply, reply.rows[0]->id)) {
        reply_no_memory(call);
    } else {
        send_definitions(c, call, &reply);
    }
}

/* ---- changes ---- */

static void answer_change(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    reply_result(call, body, &weir__definition_reply__descriptor);
}

/* In the message itself: what is sealed is longer, and the message frees it. */
static enum status seal_secret(const struct controller *c, const Weir__Definition *row,
                               Weir__DefinitionSecret *secret)
{
    uint8_t sealed[SECRET_SEALED_MAX];
    char name[DB_SECRET_NAME_BYTES];
    size_t size = 0;
    if (secret->value.len > SECRET_PLAIN_MAX) {
        return STATUS_TOO_LARGE;
    }
    db_secret_name(row, secret->name, name);
    enum status status =
        secret_seal(c->options.secrets, PURPOSE_DEFINITION, name,
                    bytes_of(secret->value.data, secret->value.len), sealed, &size);
    uint8_t *copy = status == STATUS_OK ? malloc(size) : NULL;
    if (copy == NULL) {
        return status == STATUS_OK ? STATUS_NO_MEMORY : status;
    }
    memcpy(copy, sealed, size);
    secret_wipe(secret->value.data, secret->value.len);
    free(secret->value.data);
    secret->value = (ProtobufCBinaryData){.data = copy, .len = size};
    return STATUS_OK;
}

/* In the message itself, which frees the new body. */
static enum status restore_queries(const struct controller *c, Weir__Definition *row)
{
    AUTO(arena_release) struct arena arena = {0};
    struct buf body = {0};
    struct bytes stored = definition_body(c, row->kind, row->name, &arena, NULL);
    enum status status = hidden_restore(bytes_of(row->body.data, row->body.len), stored, &body);
    free(row->body.data);
    row->body = (ProtobufCBinaryData){.data = body.data, .len = body.size};
    return arena.failed ? STATUS_NO_MEMORY : status;
}

static void change(struct controller *c, struct session_call *call, Weir__DefinitionControl *in)
{
    Weir__Definition *row = in->definition;
    enum status restored = hidden_applies_to(row->kind) ? restore_queries(c, row) : STATUS_OK;
    if (restored != STATUS_OK) {
        session_reply_error(call, restored, NULL, "%s",
                            restored == STATUS_INVALID
                                ? "a new address needs its real query in place of " URL_HIDDEN
                                : status_text(restored));
        return;
    }
    struct error error;
    enum status checked = store_credentials_check(c, in, &error);
    if (checked != STATUS_OK) {
        session_reply_error(call, checked, NULL, "%s", error.text);
        return;
    }
    for (size_t i = 0; i < row->n_secrets; i++) {
        if (row->secrets[i]->value.len == 0) {
            continue; /* it is to go */
        }
        if (c->options.secrets == NULL) {
            session_reply_error(call, STATUS_UNSUPPORTED, NULL,
                                "this cluster has no cluster key, so it can keep no secrets: set "
                                "cluster-key-file on every controller");
            return;
        }
        enum status status = seal_secret(c, row, row->secrets[i]);
        if (status != STATUS_OK) {
            session_reply_error(call, status, NULL, "the secret %s cannot be kept: %s",
                                row->secrets[i]->name, status_text(status));
            return;
        }
    }
    Weir__CmdDefinition body = WEIR__CMD_DEFINITION__INIT;
    lease_position_pin(c, in->position);
    body.control = in;
    Weir__Command command = COMMAND(DEFINITION, definition, &body);
    command.request = in->request;
    command_for_call(c, call, &command, 1, answer_change);
}

static bool is_restored_delivery(const struct controller *c, const char *name)
{
    Weir__Definition *row = db_definition_find(c->db, SPEC_KIND, name);
    bool is_restored = row != NULL && row->created_ms < archive_settings(c)->restored_ms;
    weir__definition__free_unpacked(row, NULL);
    return is_restored;
}

/* The original cluster runs the same delivery, to the same target. */
static bool resumes_in_a_drill(const struct controller *c, const Weir__DefinitionControl *in)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    bool resumes = in->action == WEIR__DEFINITION_CONTROL__ACTION__PAUSE &&
                   !in->definition->paused && strcmp(in->definition->kind, SPEC_KIND) == 0;
    bool writes_once = in->action == WEIR__DEFINITION_CONTROL__ACTION__CREATE &&
                       (strcmp(in->definition->kind, SPEC_REDRIVE_KIND) == 0 ||
                        strcmp(in->definition->kind, SPEC_TEST_KIND) == 0);
    return (resumes || writes_once) && archive != NULL && archive->is_from_archive &&
           archive_neighbors(c).is_old && is_restored_delivery(c, in->definition->name);
}

/* It may have been resumed before the original could be seen. Workers run no delivery that they
 * cannot fetch, report why, and ask again. */
static bool waits_for_adoption(const struct controller *c, const Weir__Definition *named)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    if (strcmp(named->kind, SPEC_KIND) != 0 ||
        !archive_may_be_drill(archive, controller_clock_ms(c))) {
        return false;
    }
    size_t watchers = 0;
    (void)archive_workers(c, &watchers);
    return (watchers == 0 || archive_neighbors(c).is_old ||
            archive_restore_is_recent(archive, controller_clock_ms(c))) &&
           is_restored_delivery(c, named->name);
}

void handle_definition_control(struct controller *c, struct session_call *call,
                               Weir__DefinitionControl *in)
{
    struct error error;
    enum status status;
    if (in->action == WEIR__DEFINITION_CONTROL__ACTION__LIST) {
        list(c, call, in);
    } else if (in->definition == NULL) {
        session_reply_error(call, STATUS_INVALID, NULL, "no definition is named");
    } else if (call->caller.role == RPC_ROLE_WORKER && waits_for_adoption(c, in->definition)) {
        session_reply_error(
            call, STATUS_IN_USE, NULL, "%s",
            archive_settings(c)->owns_old_lines
                ? "this restored cluster is adopted, and its deliveries begin by themselves once the original has stayed silent for six times the archive's lag"
                : "this restored cluster may be a drill. If it replaces the original: weirctl archive adopt. Deliveries wait for six times the archive's lag after the restore");
    } else if (in->action == WEIR__DEFINITION_CONTROL__ACTION__GET) {
        get(c, call, in);
    } else if ((status = sql_rules_check(c, call->caller.role, in, &error)) != STATUS_OK) {
        session_reply_error(call, status, NULL, "%s", error.text);
    } else if (resumes_in_a_drill(c, in)) {
        session_reply_error(
            call, STATUS_IN_USE, NULL,
            "the original cluster still runs, so this one is a drill, and would write to the real target. Create another delivery, or stop the original and wait for ten times the archive's lag");
    } else {
        change(c, call, in);
    }
}
