/* Requests of AWS's services that controllers answer themselves: who asks is known. Private to this
 * folder. */
#pragma once

#include "controller/context/calls.h"
#include "lib/aws/protocol.h"
#include "lib/aws/sigv4.h"
#include "lib/iam/rights/rights.h"

/* Everything in it lives until its handler returns, which answers once, by aws_answer() or
 * aws_refuse(). */
struct aws_request {
    struct controller *c;
    struct session_call *call;
    const char *service, *region, *account;
    const char *id;             /* of the request, as answers repeat it */
    struct sigv4_result caller; /* verified */
    struct rights_caller who;   /* the same, for rights */
    const char *source;         /* the client's address */
    struct door door;           /* by which it came; its id may be empty */
    bool is_secure;             /* it came over TLS */
    struct bytes user_agent;
    struct bytes invocation; /* the same in each attempt of a call, as SDKs say; empty: unknown */
    enum aws_protocol protocol;
    struct bytes operation; /* "GetCallerIdentity" */
    struct bytes body;
    struct form form; /* of the query protocol */
    struct arena arena;
};

void aws_answer(struct aws_request *r, uint16_t http_status, struct bytes body);
void aws_refuse(struct aws_request *r, uint16_t http_status, const char *code, const char *text);

/* Who asks, and from where: all but the action and its resource. */
struct rights_request aws_rights_request(const struct aws_request *r);
/* The id of its command: the same for each attempt of a call, so that a retry gets the first answer.
 * False: out of memory. */
NODISCARD bool aws_request_token(struct aws_request *r, uint8_t out[DB_REQUEST_BYTES]);

/* `result` is XML already. */
void sts_answer(struct aws_request *r, const char *operation, struct bytes result);

/* ---- services, each in a file of its name ---- */

void sts_requested(struct aws_request *r);
void iam_requested(struct aws_request *r);
void kms_requested(struct aws_request *r);

#define WEB_IDENTITY_ACTION "AssumeRoleWithWebIdentity"
/* Nobody has signed it: `caller` and `who` are empty. */
void web_identity_requested(struct aws_request *r);
