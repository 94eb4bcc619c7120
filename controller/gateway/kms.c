/* Requests of KMS: what controller/gateway/kms makes of them is answered, or goes into the log. */
#include "controller/gateway/kms/kms.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/dev_cluster.h"
#include "controller/active/keys/keys.h"
#include "controller/active/rights/rights.h"
#include "controller/gateway/key_pairs.h"
#include "controller/gateway/requests.h"
#include "controller/state/secret/secret.h"
#include "lib/access/access.h"
#include "proto/schema/in_arena.h"

/* A request whose command is on its way. */
struct under_way {
    struct pipeline_request request;
    struct aws_request r; /* with nothing that was borrowed from its message */
    char id[64], operation[32];
    bool changes_rights; /* then the answer waits until the brokers have them */
    struct rights_wait wait;
    struct db_result result;
};

static struct kms_call call_of(struct aws_request *r)
{
    bool is_home = is_dev_cluster(r->c->cluster) ||
                   strcmp(r->region, watch_settings(r->c->watch)->region) == 0;
    return (struct kms_call){
        .arena = &r->arena,
        .db = r->c->db,
        .rights = rights_now(r->c),
        .by = aws_rights_request(r),
        .secrets = r->c->active && sealing_closed(r->c) == 0 ? r->c->options.secrets : NULL,
        .is_other_region = !is_home,
        .operation = r->operation};
}

static void answer(struct aws_request *r, struct kms_call *call)
{
    if (r->arena.failed || call->answer.failed) {
        aws_refuse(r, 500, "KMSInternalException", "The controller is out of memory.");
    } else if (call->code != NULL) {
        aws_refuse(r, 400, call->code, call->text);
    } else {
        aws_answer(r, 200, buf_bytes(&call->answer.out));
    }
    json_release(&call->answer);
}

static void answer_result(struct aws_request *r, const struct db_result *result)
{
    const char *code = kms_code_of(result->status);
    const char *text = result->text[0] != '\0' ? result->text : status_text(result->status);
    const Weir__RingKeys *left =
        weir__ring_keys__unpack(IN_ARENA(&r->arena), result->body.size, result->body.data);
    if (result->status == STATUS_NOT_ACTIVE) {
        reply_not_active(r->c, r->call);
    } else if (result->status != STATUS_OK || left == NULL || left->n_keys != 1) {
        aws_refuse(r, code != NULL ? 400 : 503, code != NULL ? code : "DependencyTimeoutException",
                   text);
    } else {
        struct kms_call call = call_of(r);
        kms_answer_change(&call, left->keys[0]);
        ring_note_uses(r->c, left->keys[0]);
        answer(r, &call);
        ring_look(r->c); /* a rotated key has streams */
    }
}

static void finish(struct under_way *u, const struct db_result *result)
{
    const Weir__ClusterSettings *settings = watch_settings(u->r.c->watch);
    u->r.account = settings->account_id;
    u->r.region = u->r.caller.region;
    answer_result(&u->r, result);
    arena_release(&u->r.arena);
    buf_release(&u->result.body);
    free(u);
}

static void confirmed(struct controller *c, struct rights_wait *wait, uint32_t late)
{
    struct under_way *u = CONTAINER_OF(wait, struct under_way, wait);
    (void)c;
    (void)late;
    finish(u, &u->result);
}

static void committed(struct pipeline_request *request, const struct db_result *result)
{
    struct under_way *u = CONTAINER_OF(request, struct under_way, request);
    if (u->changes_rights && result->status == STATUS_OK &&
        buf_append(&u->result.body, result->body.data, result->body.size) == STATUS_OK) {
        rights_wait(u->r.c, &u->wait, confirmed);
    } else {
        finish(u, result);
    }
}

static bool changes_rights(const Weir__CmdRing__Change *change)
{
    return change->sets_policy || change->grant != NULL || change->revoked_grant[0] != '\0';
}

NODISCARD static enum status submit(struct aws_request *r, struct kms_call *call,
                                    uint8_t token[DB_REQUEST_BYTES])
{
    char id[DB_RING_ID_BYTES];
    uint8_t sealed[SECRET_SEALED_MAX];
    enum status status = call->command.change->traits != NULL
                             ? STATUS_OK
                             : ring_prepare(r->c, &call->command, call->days, id, sealed);
    struct under_way *u = status == STATUS_OK ? calloc(1, sizeof(*u)) : NULL;
    if (u == NULL) {
        return status == STATUS_OK ? STATUS_NO_MEMORY : status;
    }
    (void)snprintf(u->id, sizeof(u->id), "%s", r->id);
    (void)snprintf(u->operation, sizeof(u->operation), "%.*s", PRINT_BYTES(r->operation));
    u->changes_rights = changes_rights(call->command.change);
    u->r = (struct aws_request){.c = r->c,
                                .call = r->call,
                                .id = u->id,
                                .protocol = r->protocol,
                                .operation = bytes_of_string(u->operation)};
    memcpy(u->r.caller.principal, r->caller.principal, sizeof(r->caller.principal));
    memcpy(u->r.caller.region, r->caller.region, sizeof(r->caller.region));
    Weir__Command command = COMMAND(RING, ring, &call->command);
    command.request = (ProtobufCBinaryData){.data = token, .len = DB_REQUEST_BYTES};
    command_sign(r->c, &command);
    status = command_submit(r->c, &command, 1, &u->request, committed);
    if (status != STATUS_OK) {
        free(u);
        return status;
    }
    if (call->command.action == WEIR__RING_CONTROL__ACTION__CREATE) {
        /* The decision was about "*", because the key had no ID yet. */
        access_note(&(struct access_caller){.rights = call->rights, .by = call->by},
                    access_action(ACCESS_kms_CreateKey),
                    &(struct access_resource){.kind = ARN_KEY, .name = call->command.key});
    }
    return STATUS_OK;
}

static void operate(struct aws_request *r, struct kms_call *call)
{
    kms_operate(call, r->body);
    if (call->needs_key_pair == NULL) {
        return;
    }
    AUTO(kms_wipe) struct bytes pair = key_pairs_take(r->c, call->needs_key_pair, &r->arena);
    json_release(&call->answer);
    if (pair.size > 0) {
        *call = call_of(r);
        call->key_pair = pair;
        kms_operate(call, r->body);
    }
}

void kms_requested(struct aws_request *r)
{
    uint8_t token[DB_REQUEST_BYTES];
    struct db_result result = {0};
    struct kms_call call = call_of(r);
    if (rights_version(call.rights) == 0) {
        aws_refuse(r, 503, "ServiceUnavailable", RIGHTS_NOT_YET_TEXT);
    } else if (!aws_request_token(r, token)) {
        aws_refuse(r, 500, "KMSInternalException", "The controller is out of memory.");
    } else if (db_request_get(r->c->db, token, &result)) {
        answer_result(r, &result);
    } else {
        operate(r, &call);
        if (call.needs_key_pair != NULL) {
            session_reply_error(r->call, STATUS_BUSY, NULL, "a key pair is being generated");
        } else if (!call.has_command || r->arena.failed) {
            answer(r, &call);
        } else if ((result.status = submit(r, &call, token)) != STATUS_OK) {
            answer_result(r, &result);
        }
    }
    buf_release(&result.body);
}
