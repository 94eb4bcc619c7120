/* Definitions: one call for all that can be done with them. */
#include <weir/definitions.h>

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "client/admin/admin.h"
#include "proto/schema/definition.pb-c.h"

/* The public rows borrow from the message. */
struct holder {
    struct weir_definitions list;
    Weir__DefinitionReply *from;
    struct weir_definition *definitions;
    struct weir_secret *secrets;
    struct weir_report *reports;
};

static void drop(void *result)
{
    struct holder *holder = result;
    if (holder == NULL) {
        return;
    }
    for (size_t i = 0; holder->from != NULL && i < holder->from->n_definitions; i++) {
        const Weir__Definition *row = holder->from->definitions[i];
        for (size_t s = 0; s < row->n_secrets; s++) {
            if (row->secrets[s]->value.len > 0) {
                explicit_bzero(row->secrets[s]->value.data, row->secrets[s]->value.len);
            }
        }
    }
    weir__definition_reply__free_unpacked(holder->from, NULL);
    free(holder->definitions);
    free(holder->secrets);
    free(holder->reports);
    free(holder);
}

void weir_definitions_free(struct weir_definitions *list)
{
    drop(list == NULL ? NULL : CONTAINER_OF(list, struct holder, list));
}

static void show(struct holder *holder)
{
    const Weir__DefinitionReply *from = holder->from;
    struct weir_secret *secret = holder->secrets;
    for (size_t i = 0; i < from->n_definitions; i++) {
        const Weir__Definition *row = from->definitions[i];
        holder->definitions[i] = (struct weir_definition){.kind = row->kind,
                                                          .name = row->name,
                                                          .body = row->body.data,
                                                          .body_size = row->body.len,
                                                          .secrets = secret,
                                                          .secret_count = row->n_secrets,
                                                          .paused = row->paused,
                                                          .id = row->id,
                                                          .version = row->version,
                                                          .run = row->run,
                                                          .created_ms = row->created_ms,
                                                          .changed_ms = row->changed_ms};
        for (size_t s = 0; s < row->n_secrets; s++) {
            *secret++ = (struct weir_secret){.name = row->secrets[s]->name,
                                             .value = row->secrets[s]->value.data,
                                             .size = row->secrets[s]->value.len};
        }
    }
    for (size_t i = 0; i < from->n_reports; i++) {
        const Weir__DefinitionReport *report = from->reports[i];
        holder->reports[i] = (struct weir_report){.definition = report->definition,
                                                  .worker = report->worker,
                                                  .body = report->body.data,
                                                  .body_size = report->body.len,
                                                  .age_ms = report->age_ms};
    }
    holder->list = (struct weir_definitions){.revision = from->revision,
                                             .definitions = holder->definitions,
                                             .count = from->n_definitions,
                                             .reports = holder->reports,
                                             .report_count = from->n_reports,
                                             .account = from->account,
                                             .region = from->region};
}

static void *take(struct bytes body)
{
    struct holder *holder = calloc(1, sizeof(*holder));
    if (holder == NULL) {
        return NULL;
    }
    holder->from = weir__definition_reply__unpack(NULL, body.size, body.data);
    size_t secrets = 0;
    for (size_t i = 0; holder->from != NULL && i < holder->from->n_definitions; i++) {
        secrets += holder->from->definitions[i]->n_secrets;
    }
    if (holder->from != NULL) {
        holder->definitions = calloc(holder->from->n_definitions + 1, sizeof(*holder->definitions));
        holder->secrets = calloc(secrets + 1, sizeof(*holder->secrets));
        holder->reports = calloc(holder->from->n_reports + 1, sizeof(*holder->reports));
    }
    if (holder->definitions == NULL || holder->secrets == NULL || holder->reports == NULL) {
        drop(holder);
        return NULL;
    }
    show(holder);
    return holder;
}

/* ---- the question ---- */

static ProtobufCBinaryData bytes_field(const void *data, size_t size)
{
    return (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)data, .len = size};
}

static void fill_position(const struct weir_define_options *options, Weir__LeasePosition *out)
{
    weir__lease_position__init(out);
    out->type = options->from == WEIR_LATEST ? WEIR__LEASE_POSITION_TYPE__LEASE_LATEST
                : options->from == WEIR_AT_TIMESTAMP
                    ? WEIR__LEASE_POSITION_TYPE__LEASE_AT_TIMESTAMP
                    : WEIR__LEASE_POSITION_TYPE__LEASE_TRIM_HORIZON;
    out->timestamp_ms = options->from == WEIR_AT_TIMESTAMP ? options->timestamp_ms : 0;
}

static void fill_definition(const struct weir_definition *from, Weir__DefinitionSecret *secrets,
                            Weir__DefinitionSecret **secret_list, Weir__Definition *out)
{
    weir__definition__init(out);
    out->kind = admin_text(from->kind);
    out->name = admin_text(from->name);
    out->id = from->id;
    out->version = from->version;
    out->paused = from->paused;
    out->body = bytes_field(from->body, from->body_size);
    for (size_t i = 0; i < from->secret_count; i++) {
        weir__definition_secret__init(&secrets[i]);
        secrets[i].name = admin_text(from->secrets[i].name);
        secrets[i].value = bytes_field(from->secrets[i].value, from->secrets[i].size);
        secret_list[i] = &secrets[i];
    }
    out->secrets = secret_list;
    out->n_secrets = from->secret_count;
}

static void fill_reports(const struct weir_define_options *options, Weir__DefinitionReport *reports,
                         Weir__DefinitionReport **report_list)
{
    for (size_t i = 0; i < options->report_count; i++) {
        weir__definition_report__init(&reports[i]);
        reports[i].definition = options->reports[i].definition;
        reports[i].body = bytes_field(options->reports[i].body, options->reports[i].body_size);
        report_list[i] = &reports[i];
    }
}

enum weir_status weir_define(struct weir_client *client, const struct weir_define_options *options,
                             uint32_t timeout_ms, struct weir_definitions **out,
                             struct weir_error *error)
{
    enum { SECRETS_MAX = 16 };
    Weir__DefinitionSecret secrets[SECRETS_MAX], *secret_list[SECRETS_MAX];
    Weir__DefinitionControl body = WEIR__DEFINITION_CONTROL__INIT;
    Weir__Definition definition;
    Weir__LeasePosition position;
    if (options->definition.secret_count > SECRETS_MAX) {
        return handle_error(error, STATUS_LIMIT, "a definition has at most %d secrets",
                            SECRETS_MAX);
    }
    AUTO(free_pointer)
    Weir__DefinitionReport *reports = calloc(options->report_count + 1, sizeof(*reports));
    AUTO(free_pointer)
    Weir__DefinitionReport **report_list = calloc(options->report_count + 1, sizeof(*report_list));
    if (reports == NULL || report_list == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    fill_definition(&options->definition, secrets, secret_list, &definition);
    fill_position(options, &position);
    fill_reports(options, reports, report_list);
    body.action = (Weir__DefinitionControl__Action)options->what;
    body.definition = &definition;
    body.expected_version = options->expected_version;
    body.application = admin_text(options->application);
    body.position = &position;
    body.since = options->since;
    body.bodies = options->bodies;
    body.want_reports = options->want_reports;
    body.reports = report_list;
    body.n_reports = options->report_count;
    const struct admin_question question = {.method = RPC_DEFINITION_CONTROL,
                                            .body = &body.base,
                                            .changes = options->what < WEIR_DEFINE_LIST,
                                            .take = take,
                                            .drop = drop};
    void *result = NULL;
    enum weir_status status = admin_ask(client, &question, ADMIN_WAIT(timeout_ms, &result, error));
    if (status == WEIR_OK && out != NULL) {
        *out = &((struct holder *)result)->list;
    } else {
        drop(result);
    }
    return status;
}
