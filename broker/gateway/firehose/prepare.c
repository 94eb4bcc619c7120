/* What a definition names has to be there before it is stored: targets that administrators have made,
 * the schema of a conversion, and the delivery stream's own target with its secret. One after
 * another, each a call to the controllers. The name of a new delivery stream is looked at first: its
 * own target would replace that of the one which has the name. */
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "broker/gateway/dev.h"
#include "broker/gateway/firehose/internal.h"
#include "broker/gateway/targets.h"
#include "lib/delivery/spec/match.h"
#include "lib/delivery/spec/usable.h"
#include "proto/schema/command_version.h"

enum step { NAME, TARGET, BACKUP, SCHEMA, FIND_OWN, STORE_OWN, READY };

/* The definition that a step looks for; NULL: there is none to look for. */
static const char *name_of(const struct call *call, enum step step)
{
    const struct spec *spec = &call->spec;
    const char *name = step == NAME       ? (call->is_update ? "" : call->name)
                       : step == TARGET   ? (spec->own_target ? "" : spec->target)
                       : step == BACKUP   ? spec->backup
                       : step == SCHEMA   ? call->config.schema
                       : spec->own_target ? call->name
                                          : "";
    return name[0] == '\0' ? NULL : name;
}

static void go(struct call *call);

static void refuse_missing(struct call *call, enum step step, const char *name)
{
    if (step == SCHEMA) {
        call_refuse(call, INVALID_ARGUMENT,
                    "The schema %s is not there: weirctl delivery schema create %s --columns '...'",
                    name, name);
    } else if (step == TARGET && call->kind == DESTINATION_ICEBERG) {
        call_refuse(
            call, INVALID_ARGUMENT,
            "The catalog has no target: weirctl delivery target create %s --iceberg URL --store TARGET",
            name);
    } else {
        call_refuse(call, INVALID_ARGUMENT,
                    "The target %s is not there: weirctl delivery target create %s ...", name,
                    name);
    }
}

/* {"columns": "ts timestamp, ..."} False: refused. */
static bool take_schema(struct call *call, struct bytes body)
{
    const struct value *tree = NULL;
    struct error error = {0};
    enum status status = tree_read(&call->r->arena, body, &tree);
    if (status == STATUS_OK) {
        status = config_text(value_bytes(tree, "columns"), "The schema", call->spec.columns,
                             sizeof(call->spec.columns), &error);
    }
    status = status == STATUS_OK ? spec_check(&call->spec, &error) : status;
    if (status != STATUS_OK) {
        call_refuse(call, INVALID_ARGUMENT, "The schema %s is not understood: %s",
                    call->config.schema, error.text);
    }
    return status == STATUS_OK;
}

/* The definition has to suit the target that a step has found. False: refused. */
static bool check_target(struct call *call, enum step step, struct bytes body)
{
    AUTO(free_pointer) struct target *target = malloc(sizeof(*target));
    struct error error = {0};
    enum status status = STATUS_OK; /* also for a target of a newer release: workers check it */
    if (target != NULL && target_parse(body, target, &error) == STATUS_OK) {
        status = step == TARGET ? spec_check_target(&call->spec, target->type, &error)
                                : spec_check_backup(&call->spec, target->type, &error);
        bool is_catalog = target_traits(target)->is_catalog;
        if (step == TARGET && is_catalog != (call->kind == DESTINATION_ICEBERG)) {
            status = error_set(&error, STATUS_INVALID, "The target %.128s is %s Iceberg catalog.",
                               call->spec.target, is_catalog ? "an" : "not an");
        }
        if (status == STATUS_OK && is_catalog && call->spec.location[0] != '\0') {
            status = target_check_location(target, call->spec.location, &error);
        }
        if (status == STATUS_OK && spec_has_several_tables(&call->spec) &&
            route_settings(call->r->options->route)->command_version < COMMAND_VERSION_9) {
            status = error_set(
                &error, STATUS_UNSUPPORTED,
                "Several tables need the cluster's upgrade to be finished: see weirctl upgrade check.");
        }
        if (status == STATUS_OK && call->kind == DESTINATION_REDSHIFT) {
            status = target_check_staging(target, &error);
        }
    }
    if (status != STATUS_OK) {
        call_refuse(call, INVALID_ARGUMENT, "%s", error.text);
    }
    return status == STATUS_OK;
}

static void answered(struct gateway_request *r, enum status status, const char *text,
                     const void *reply)
{
    struct call *call = r->state;
    struct bytes body = gateway_definition_body(reply);
    enum step step = (enum step)call->prepared;
    if (step == NAME && status == STATUS_OK) {
        call_exists(call);
        return;
    }
    if ((step == NAME || step == FIND_OWN) && (status == STATUS_OK || status == STATUS_NOT_FOUND)) {
        const Weir__DefinitionReply *found = reply;
        call->has_own = status == STATUS_OK;
        call->stored_own = call->has_own && call->is_update && found->n_definitions == 1
                               ? found->definitions[0]
                               : NULL;
    } else if (status == STATUS_NOT_FOUND) {
        refuse_missing(call, step, name_of(call, step));
        return;
    } else if (status != STATUS_OK) {
        call_refuse(call, "ServiceUnavailableException", "%s", text);
        return;
    } else if ((step == SCHEMA && !take_schema(call, body)) ||
               ((step == TARGET || step == BACKUP) && !check_target(call, step, body))) {
        return;
    }
    call->prepared++;
    go(call);
}

/* A secret that an update does not name stays; one that a namesake has left behind goes. */
static bool fill_own(struct call *call)
{
    const struct target *own = &call->config.own;
    struct json json = {.compact = true};
    target_write(own, &json);
    struct bytes body =
        json.failed ? (struct bytes){0} : arena_copy(&call->r->arena, buf_bytes(&json.out));
    json_release(&json);
    call->wanted.body =
        (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)body.data, .len = body.size};
    if (own->secret[0] != '\0' || (call->has_own && !call->is_update)) {
        weir__definition_secret__init(&call->secret);
        call->secret.name = (char *)(uintptr_t)TARGET_SECRET;
        call->secret.value = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)own->secret,
                                                   .len = strlen(own->secret)};
        call->secrets[0] = &call->secret;
        call->wanted.secrets = call->secrets;
        call->wanted.n_secrets = 1;
    }
    return body.data != NULL;
}

static void go(struct call *call)
{
    while (call->prepared < READY && name_of(call, (enum step)call->prepared) == NULL) {
        call->prepared++;
    }
    enum step step = (enum step)call->prepared;
    bool is_first_change = step == (call->spec.own_target ? STORE_OWN : READY);
    if (is_first_change && !firehose_authorize_destination(call)) {
        return;
    }
    if (step == READY) {
        call->ready(call);
        return;
    }
    const char *kind = step == NAME       ? SPEC_KIND
                       : step == SCHEMA   ? SPEC_SCHEMA_KIND
                       : step >= FIND_OWN ? TARGET_OWN_KIND
                                          : TARGET_KIND;
    gateway_begin_definition(call->r, &call->look, &call->wanted,
                             step != STORE_OWN ? DEFINITION_ACTION(GET)
                             : call->has_own   ? DEFINITION_ACTION(UPDATE)
                                               : DEFINITION_ACTION(CREATE),
                             kind, name_of(call, step));
    if (step == STORE_OWN && !fill_own(call)) {
        gateway_reject_status(call->r, STATUS_NO_MEMORY, NULL);
        return;
    }
    gateway_try_controller(call->r, RPC_DEFINITION_CONTROL, &call->look.base, answered);
}

/* ---- first of all: which targets, and whether the caller may use them ---- */

/* A catalog's credentials can delete rows of all its tables, so their use needs an Allow, as staging
 * does. */
static bool authorize_catalog(struct call *call)
{
    struct gateway_request *r = call->r;
    char role[SPEC_NAME_BYTES];
    struct bytes given = arn_name(value_bytes(call->merged, "RoleARN"), ":role/");
    (void)snprintf(role, sizeof(role), "%.*s", PRINT_BYTES(given));
    return gateway_authorize(r, ACCESS_TARGET, gateway_resource(r, ARN_ROLE, role, NULL)) &&
           gateway_authorize(r, ACCESS_STAGING,
                             gateway_resource(r, ARN_ROLE, call->spec.target, NULL));
}

static bool authorize_targets(struct call *call)
{
    struct gateway_request *r = call->r;
    const struct spec *spec = &call->spec;
    if (call->kind == DESTINATION_ICEBERG) {
        if (!authorize_catalog(call)) {
            return false;
        }
    } else if (call->kind != DESTINATION_REDSHIFT) {
        gateway_skip_role(r, ACCESS_STAGING);
    } else if (!gateway_authorize(r, ACCESS_STAGING,
                                  gateway_resource(r, ARN_ROLE, spec->backup, NULL))) {
        return false;
    }
    return gateway_authorize_target(r, spec->own_target ? call->config.own.role : spec->target) &&
           gateway_authorize_target(r, spec->backup) &&
           (spec->function[0] == '\0' ||
            gateway_authorize(r, ACCESS_TARGET,
                              gateway_resource(r, ARN_TARGET, spec->function, NULL)));
}

/* Replaces a role with its target, or else sets `missing`. False: the role is denied. */
static bool choose_store(struct gateway_request *r, const void *targets, char *role,
                         const char *bucket, struct bytes *missing)
{
    if (!gateway_authorize(r, ACCESS_TARGET, gateway_resource(r, ARN_ROLE, role, NULL))) {
        return false;
    }
    if (!gateway_choose_store(targets, role, bucket)) {
        *missing = arena_format(&r->arena, NO_STORE_FORMAT, role, bucket);
    }
    return true;
}

static void on_targets(struct gateway_request *r, const void *targets)
{
    struct call *call = r->state;
    struct spec *spec = &call->spec;
    struct bytes missing = {0};
    call->targets = targets;
    if (call->kind == DESTINATION_ICEBERG && gateway_is_dev(r->gateway) &&
        gateway_find_target(targets, spec->target) == NULL &&
        gateway_find_target(targets, TARGET_DEV_CATALOG) != NULL) {
        (void)snprintf(spec->target, sizeof(spec->target), TARGET_DEV_CATALOG);
    }
    if (spec->function[0] != '\0' &&
        !gateway_authorize(r, ACCESS_TARGET,
                           gateway_resource(r, ARN_FUNCTION, spec->function, NULL))) {
        return;
    }
    if (spec->function[0] != '\0' &&
        !gateway_choose_function(targets, spec->function, spec->function_name)) {
        missing = arena_format(&r->arena, NO_FUNCTION_FORMAT, spec->function, spec->function);
    }
    if ((call->kind == DESTINATION_S3 &&
         !choose_store(r, targets, spec->target, spec->bucket, &missing)) ||
        (spec->backup[0] != '\0' &&
         !choose_store(r, targets, spec->backup, spec->backup_bucket, &missing)) ||
        !authorize_targets(call)) {
        return;
    }
    if (missing.size > 0 || r->arena.failed) {
        call_refuse(call, INVALID_ARGUMENT, "%.*s", PRINT_BYTES(missing));
    } else {
        go(call);
    }
}

void firehose_prepare(struct call *call, void (*ready)(struct call *call))
{
    call->prepared = NAME;
    call->ready = ready;
    gateway_list_targets(call->r, on_targets);
}
