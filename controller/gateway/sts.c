/* STS: who am I, and temporary credentials with the rights of the key that asks for them. */
#include <stdio.h>
#include <stdlib.h>

#include "base/random.h"
#include "controller/gateway/iam/iam.h"
#include "controller/gateway/keys.h"
#include "controller/gateway/requests.h"
#include "controller/gateway/roles.h"
#include "controller/state/secret/secret.h"
#include "lib/aws/xml.h"

enum { SESSION_SECONDS = 12 * 60 * 60 };

#define NAMESPACE "https://sts.amazonaws.com/doc/2011-06-15/"

static struct xml begin_response(struct buf *body, const char *operation)
{
    struct xml xml = xml_writer(body);
    xml.indented = true;
    xml_response_begin(&xml, operation, NAMESPACE);
    xml_result_begin(&xml, operation);
    return xml;
}

/* Ends and sends the response, then wipes and releases its buffer: it may hold credentials. */
static void send_response(struct aws_request *r, struct xml *xml)
{
    xml_end(xml);
    xml_response_end(xml, r->id);
    size_t written = xml->out->size;
    if (xml_finish(xml) != STATUS_OK || r->arena.failed) {
        aws_refuse(r, 500, "InternalFailure", "The controller is out of memory.");
    } else {
        aws_answer(r, 200, buf_bytes(xml->out));
    }
    if (written > 0) {
        secret_wipe(xml->out->data, written);
    }
    buf_release(xml->out);
}

void sts_answer(struct aws_request *r, const char *operation, struct bytes result)
{
    struct buf body = {0};
    struct xml xml = begin_response(&body, operation);
    xml_fragment(&xml, result);
    /* The SDK for JavaScript takes an indentation without a line break for the element's only text. */
    xml_fragment(&xml, bytes_of_string("\n"));
    send_response(r, &xml);
}

/* False: the request has been rejected. */
static bool check_parameters(struct aws_request *r, const char *known)
{
    struct iam_call call = {.arena = &r->arena, .form = &r->form};
    if (!iam_check_parameters(&call, known)) {
        aws_refuse(r, call.http, call.code, call.text);
    }
    return call.http == 0;
}

static void get_caller_identity(struct aws_request *r)
{
    char arn[RIGHTS_ARN_BYTES];
    struct buf body = {0};
    bool is_session = r->who.kind == RIGHTS_SESSION;
    const Weir__RightsRow *row = rights_find(
        rights_now(r->c), is_session ? WEIR__RIGHTS_ROW__KIND__ROLE : WEIR__RIGHTS_ROW__KIND__USER,
        r->who.name);
    if (!check_parameters(r, "")) {
        return;
    }
    rights_caller_arn(&r->who, r->account, arn);
    struct xml xml = begin_response(&body, "GetCallerIdentity");
    xml_text(&xml, "Arn",
             row == NULL || is_session ? bytes_of_string(arn)
                                       : arena_format(&r->arena, "arn:aws:iam::%s:user%s%s",
                                                      r->account, row->path, row->name));
    xml_text(&xml, "UserId",
             row == NULL  ? bytes_of_string(r->caller.access_key)
             : is_session ? arena_format(&r->arena, "%s:%s", row->id, r->who.session)
                          : bytes_of_string(row->id));
    xml_string(&xml, "Account", r->account);
    send_response(r, &xml);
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
    if (keys_signing_key(r->c, token->owner, token->date, watch_settings(r->c->watch)->region,
                         signing_services[SIGNING_KINESIS], key, principal) == SIGV4_KEY_FOUND) {
        status = session_secret(key, bytes_of_string(text), out);
    }
    secret_wipe(key, sizeof(key));
    return status;
}

/* A development cluster has no secret of a foreign key, so the session's key is foreign, too. */
static enum status make_foreign(struct session_token *token, const char *text,
                                char out[TEMPORARY_SECRET_BYTES])
{
    static const uint8_t no_key[SIGNING_KEY_BYTES];
    token->access_key[0] = 'D';
    return session_secret(no_key, bytes_of_string(text), out);
}

static void get_session_token(struct aws_request *r)
{
    uint8_t noise[TEMPORARY_NOISE_BYTES];
    char text[SESSION_TOKEN_BYTES], secret[TEMPORARY_SECRET_BYTES];
    uint64_t now_ms = controller_clock_ms(r->c), seconds = duration(r);
    struct session_token token = {.expires_s = now_ms / 1000 + seconds};
    if (!check_parameters(r, "DurationSeconds")) {
        return;
    }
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
    random_fill(noise, sizeof(noise));
    session_token_make(&token, noise, text);
    enum status status = r->caller.is_foreign ? make_foreign(&token, text, secret)
                                              : make_secret(r, &token, text, secret);
    if (status != STATUS_OK) {
        aws_refuse(r, 500, "InternalFailure", status_text(status));
        return;
    }
    struct buf body = {0};
    struct xml xml = begin_response(&body, "GetSessionToken");
    xml_begin(&xml, "Credentials");
    xml_string(&xml, "AccessKeyId", token.access_key);
    xml_string(&xml, "SecretAccessKey", secret);
    xml_string(&xml, "SessionToken", text);
    xml_time(&xml, "Expiration", token.expires_s * 1000);
    xml_end(&xml);
    secret_wipe(secret, sizeof(secret));
    send_response(r, &xml);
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
        aws_refuse(
            r, 400, "InvalidAction",
            "STS answers AssumeRole, AssumeRoleWithWebIdentity, GetCallerIdentity and GetSessionToken here.");
    }
}
