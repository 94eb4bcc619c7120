/* STS: who am I, and temporary credentials with the rights of the key that asks for them. */
#include <stdio.h>
#include <stdlib.h>

#include "controller/gateway/keys.h"
#include "controller/gateway/requests.h"
#include "controller/gateway/roles.h"
#include "controller/secret/secret.h"
#include "lib/aws/api_time.h"

enum { SESSION_SECONDS = 12 * 60 * 60 };

#define NAMESPACE "https://sts.amazonaws.com/doc/2011-06-15/"

void sts_answer(struct aws_request *r, const char *operation, struct bytes result)
{
    struct bytes body =
        arena_format(&r->arena,
                     "<%sResponse xmlns=\"" NAMESPACE "\">\n  <%sResult>\n%.*s  </%sResult>\n"
                     "  <ResponseMetadata><RequestId>%s</RequestId></ResponseMetadata>\n"
                     "</%sResponse>\n",
                     operation, operation, PRINT_BYTES(result), operation, r->id, operation);
    if (r->arena.failed) {
        aws_refuse(r, 500, "InternalFailure", "The controller is out of memory.");
    } else {
        aws_answer(r, 200, body);
    }
}

static void get_caller_identity(struct aws_request *r)
{
    char arn[RIGHTS_ARN_BYTES];
    struct buf text = {0};
    const Weir__RightsRow *role =
        r->who.kind == RIGHTS_SESSION
            ? rights_find(rights_now(r->c), WEIR__RIGHTS_ROW__KIND__ROLE, r->who.name)
            : NULL;
    rights_caller_arn(&r->who, r->account, arn);
    enum status status = xml_text(&text, bytes_of_string(arn));
    struct bytes result = arena_format(
        &r->arena, "    <Arn>%.*s</Arn>\n    <UserId>%s%s%s</UserId>\n    <Account>%s</Account>\n",
        PRINT_BYTES(buf_bytes(&text)), role == NULL ? r->caller.access_key : role->id,
        role == NULL ? "" : ":", role == NULL ? "" : r->who.session, r->account);
    r->arena.failed = r->arena.failed || status != STATUS_OK;
    buf_release(&text);
    sts_answer(r, "GetCallerIdentity", result);
}

/* A number of seconds; 0: not one that we give. */
static uint64_t duration(const struct aws_request *r)
{
    struct bytes text = form_get(&r->form, "DurationSeconds");
    char digits[12] = {0};
    if (text.size == 0) {
        return SESSION_SECONDS;
    }
    if (text.size >= sizeof(digits)) {
        return 0;
    }
    memcpy(digits, text.data, text.size);
    char *end;
    uint64_t seconds = strtoull(digits, &end, 10);
    bool good =
        *end == '\0' && seconds >= TEMPORARY_SECONDS_MIN && seconds <= TEMPORARY_SECONDS_MAX;
    return good ? seconds : 0;
}

static enum status make_secret(struct aws_request *r, const struct session_token *token,
                               const char *text, char out[TEMPORARY_SECRET_BYTES])
{
    uint8_t key[SIGNING_KEY_BYTES];
    char principal[SIGV4_PRINCIPAL_BYTES];
    enum status status = STATUS_UNAVAILABLE;
    if (keys_signing_key(r->c, token->owner, token->date, signing_services[SIGNING_KINESIS], key,
                         principal) == SIGV4_KEY_FOUND) {
        status = session_secret(key, bytes_of_string(text), out);
    }
    secret_wipe(key, sizeof(key));
    return status;
}

static void get_session_token(struct aws_request *r)
{
    uint8_t noise[TEMPORARY_NOISE_BYTES];
    char text[SESSION_TOKEN_BYTES], secret[TEMPORARY_SECRET_BYTES];
    uint64_t now_ms = controller_clock_ms(r->c), seconds = duration(r);
    struct session_token token = {.expires_s = now_ms / 1000 + seconds};
    if (r->caller.token.size > 0) {
        aws_refuse(r, 403, "AccessDenied", "Cannot call GetSessionToken with session credentials");
        return;
    }
    if (seconds == 0) {
        aws_refuse(r, 400, "ValidationError", "DurationSeconds must be between 900 and 86400.");
        return;
    }
    (void)snprintf(token.owner, sizeof(token.owner), "%.32s", r->caller.access_key);
    sigv4_date(now_ms, token.date);
    enum status status = secret_random(noise, sizeof(noise));
    if (status == STATUS_OK) {
        session_token_make(&token, noise, text);
        status = make_secret(r, &token, text, secret);
    }
    if (status != STATUS_OK) {
        aws_refuse(r, 500, "InternalFailure", status_text(status));
        return;
    }
    struct moment end = moment_of(token.expires_s * 1000);
    struct bytes result = arena_format(
        &r->arena,
        "    <Credentials>\n      <AccessKeyId>%s</AccessKeyId>\n"
        "      <SecretAccessKey>%s</SecretAccessKey>\n      <SessionToken>%s</SessionToken>\n"
        "      <Expiration>%04d-%02d-%02dT%02d:%02d:%02dZ</Expiration>\n    </Credentials>\n",
        token.access_key, secret, text, end.year, end.month, end.day, end.hour, end.minute,
        end.second);
    secret_wipe(secret, sizeof(secret));
    sts_answer(r, "GetSessionToken", result);
}

void sts_requested(struct aws_request *r)
{
    if (bytes_equal(r->operation, bytes_of_string("GetCallerIdentity"))) {
        get_caller_identity(r);
    } else if (bytes_equal(r->operation, bytes_of_string("GetSessionToken"))) {
        get_session_token(r);
    } else if (bytes_equal(r->operation, bytes_of_string("AssumeRole"))) {
        assume_role(r);
    } else {
        aws_refuse(r, 400, "InvalidAction",
                   "STS answers AssumeRole, GetCallerIdentity and GetSessionToken here.");
    }
}
