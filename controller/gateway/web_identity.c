/* AssumeRoleWithWebIdentity, from AWS's clients and from native ones. The token is the caller's only
 * credential. */
#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "controller/active/rights/rights.h"
#include "controller/context/rights.h"
#include "controller/gateway/iam/iam.h"
#include "controller/gateway/rights.h"
#include "controller/gateway/roles.h"
#include "lib/iam/github.h"
#include "lib/oidc/jwks.h"
#include "proto/schema/command_version.h"
#include "proto/schema/site_rules.h"

static void refuse_unsigned(struct iam_call *call, const char *provider, bool is_unreached)
{
    call->http = 400;
    call->code = is_unreached ? "IDPCommunicationError" : "InvalidIdentityToken";
    (void)snprintf(call->text, sizeof(call->text),
                   is_unreached ? "No known key of the provider %s has signed the token, and its "
                                  "current keys cannot be fetched: weirctl health says why."
                                : "No key of the provider %s has signed the token.",
                   provider);
}

/* False: it has replied BUSY, and the broker or libweir asks again. */
static bool try_token(struct controller *c, struct session_call *asker, struct iam_call *call)
{
    struct iam_web_token token = {0};
    if (!iam_read_web_token(call, &token)) {
        return true;
    }
    if (jwks_verify(bytes_of_string(providers_keys(c, token.provider)), &token.jwt, call->arena)) {
        const char *access_token = iam_token_for_user_info(call, &token), *response = NULL;
        if (access_token != NULL &&
            !providers_user_info(c, token.provider, access_token, &response)) {
            session_reply_error(asker, STATUS_BUSY, NULL, "the provider's UserInfo is being asked");
            return false;
        }
        if (access_token != NULL) {
            iam_take_user_info(call, &token, response);
        }
        token.needs_owner = strcmp(token.provider->name, IAM_GITHUB) == 0 &&
                            command_version_is_known(c, COMMAND_VERSION_9);
        role_assume(c, call, &token);
        return true;
    }
    enum provider_doubt doubt = providers_doubt(c, token.provider);
    if (doubt == PROVIDER_IS_ASKED) {
        session_reply_error(asker, STATUS_BUSY, NULL, "the provider's keys are being fetched");
        return false;
    }
    refuse_unsigned(call, token.provider->name, doubt == PROVIDER_IS_UNREACHED);
    return true;
}

/* No policy has refused a bad token or request. Its subject is known only if its signature was good. */
static void audit_bad_token(const struct iam_call *call)
{
    struct rights_request request = call->by;
    if (request.caller.kind != RIGHTS_WEB_IDENTITY) {
        request.caller = (struct rights_caller){.kind = RIGHTS_WEB_IDENTITY, .name = ""};
    }
    request.action = "sts:" WEB_IDENTITY_ACTION;
    request.resource = "*";
    request.write_parameters = NULL; /* they have the token */
    request.error_code = call->code;
    request.error_text = bytes_of_string(call->text);
    rights_note_refused(call->rights, &request);
}

/* As try_token(). */
static bool decide(struct controller *c, struct session_call *asker, struct iam_call *call)
{
    bool is_decided = try_token(c, asker, call);
    if (call->http != 0 && strcmp(call->code, "AccessDenied") != 0) {
        audit_bad_token(call);
    }
    return is_decided;
}

void web_identity_requested(struct aws_request *r)
{
    struct iam_call call = {.arena = &r->arena,
                            .rights = rights_now(r->c),
                            .by = aws_rights_request(r),
                            .form = &r->form};
    if (decide(r->c, r->call, &call)) {
        role_answer(r, WEB_IDENTITY_ACTION, &call);
    }
}

void handle_web_identity(struct controller *c, struct session_call *call, Weir__WebIdentity *in)
{
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    char source[NET_SOURCE_BYTES];
    struct form form;
    if (site_is_standby(watch_settings(c->watch))) {
        session_reply_error(call, STATUS_UNAVAILABLE, NULL, "%s",
                            site_refusal(watch_settings(c->watch)));
        return;
    }
    if (!has_cluster_key(c, call)) {
        return;
    }
    const struct rights_request from = rights_caller_of(c, call, source).by;
    struct iam_call iam = {.arena = &arena,
                           .rights = rights_now(c),
                           .by = {.account = from.account,
                                  .region = from.region,
                                  .source = source,
                                  .door = from.door,
                                  .is_secure = true,
                                  .now_ms = from.now_ms},
                           .form = &form,
                           .answer = {.is_json = true}};
    if (call->caller.role == RPC_ROLE_CONSOLE) {
        iam.by.console = call->caller.name;
    }
    if (form_parse(bytes_of(in->form.data, in->form.len), &arena, &form) != STATUS_OK) {
        reply_malformed(call);
    } else if (in->source[0] != '\0' &&
               (iam.by.console == NULL || !act_as_read_source(in->source, source))) {
        session_reply_error(call, STATUS_DENIED, NULL, ACT_AS_SOURCE_TEXT);
    } else {
        json_object_begin(&iam.answer.json, NULL);
        if (decide(c, call, &iam)) {
            rights_answer_session(call, &iam);
        }
        answer_release(&iam.answer);
    }
}
