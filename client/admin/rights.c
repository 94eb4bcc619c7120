/* Operations of IAM. */
#include <weir/rights.h>

#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "client/admin/admin.h"
#include "client/admin/token.h"
#include "proto/schema/rights.pb-c.h"

void weir_rights_answer_free(struct weir_rights_answer *answer)
{
    if (answer != NULL) {
        free(answer->json);
        free(answer);
    }
}

static void *take(struct bytes body)
{
    Weir__RightsAnswer *from = weir__rights_answer__unpack(NULL, body.size, body.data);
    struct weir_rights_answer *answer = from == NULL ? NULL : calloc(1, sizeof(*answer));
    if (answer != NULL) {
        answer->http = from->status;
        answer->json = calloc(1, from->body.len + 1);
        if (answer->json != NULL && from->body.len > 0) {
            memcpy(answer->json, from->body.data, from->body.len);
        }
    }
    weir__rights_answer__free_unpacked(from, NULL);
    if (answer != NULL && answer->json == NULL) {
        weir_rights_answer_free(answer);
        return NULL;
    }
    return answer;
}

static void drop(void *answer)
{
    weir_rights_answer_free(answer);
}

ADMIN_GIVE(give, weir_rights_fn)

static enum weir_status ask(struct weir_client *client, const char *form,
                            const struct admin_way *way)
{
    Weir__RightsControl body = WEIR__RIGHTS_CONTROL__INIT;
    body.form = (ProtobufCBinaryData){.data = (uint8_t *)admin_text(form), .len = strlen(form)};
    const struct admin_question question = {.method = RPC_RIGHTS_CONTROL,
                                            .body = &body.base,
                                            .changes = true,
                                            .take = take,
                                            .drop = drop,
                                            .give = give};
    return admin_ask(client, &question, way);
}

enum weir_status weir_rights_async(struct weir_client *client, const char *form,
                                   uint32_t timeout_ms, weir_rights_fn *got, void *context)
{
    return ask(client, form, ADMIN_CALL(timeout_ms, got, context));
}

enum weir_status weir_rights(struct weir_client *client, const char *form, uint32_t timeout_ms,
                             struct weir_rights_answer **out, struct weir_error *error)
{
    return ask(client, form, ADMIN_WAIT(timeout_ms, out, error));
}

enum weir_status weir_assume_role_with_web_identity(struct weir_client *client,
                                                    const struct weir_web_identity_request *request,
                                                    uint32_t timeout_ms,
                                                    struct weir_rights_answer **out,
                                                    struct weir_error *error)
{
    AUTO(buf_release) struct buf form = {0};
    if (token_file_write_form(request->role_arn, request->session_name, request->token,
                              request->duration_s, &form) != STATUS_OK) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    return admin_present_token(client, buf_bytes(&form), request->source_address, timeout_ms, out,
                               error);
}

enum weir_status admin_present_token(struct weir_client *client, struct bytes form,
                                     const char *source_address, uint32_t timeout_ms,
                                     struct weir_rights_answer **out, struct weir_error *error)
{
    Weir__WebIdentity body = WEIR__WEB_IDENTITY__INIT;
    body.form = (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)form.data, .len = form.size};
    body.source = admin_text(source_address);
    const struct admin_question question = {
        .method = RPC_WEB_IDENTITY, .body = &body.base, .take = take, .drop = drop};
    return admin_ask(client, &question, ADMIN_WAIT(timeout_ms, out, error));
}
