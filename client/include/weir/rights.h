/* Who may do what: users, groups, roles and policies, by the operations of AWS IAM. What a caller
 * may ask is a matter of rights, too; certificates of the role `admin` may ask everything. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include <weir/client.h>
#include <weir/status.h>

#ifdef __cplusplus
extern "C" {
#endif

struct weir_rights_answer {
    unsigned http; /* 200: it is done, and every broker knows of it */
    char *json;    /* the operation's result; of a refusal {"Code": CODE, "Message": TEXT} */
};
void weir_rights_answer_free(struct weir_rights_answer *answer); /* NULL is fine */

/* One operation, as a form: "Action=AttachUserPolicy&UserName=ann&PolicyArn=arn%3A...". Its result
 * has the members that AWS documents. OK also when it is refused: answer->http says so. */
WEIR_NODISCARD enum weir_status weir_rights(struct weir_client *client, const char *form,
                                            uint32_t timeout_ms, struct weir_rights_answer **out,
                                            struct weir_error *error);

/* The same without waiting: `got` comes once, from the client's own thread, unless this fails. It
 * owns the answer, which is NULL when error->status is not OK. */
typedef void weir_rights_fn(struct weir_rights_answer *answer, const struct weir_error *error,
                            void *context);
WEIR_NODISCARD enum weir_status weir_rights_async(struct weir_client *client, const char *form,
                                                  uint32_t timeout_ms, weir_rights_fn *got,
                                                  void *context);

struct weir_web_identity_request {
    const char *role_arn, *session_name;
    const char *token; /* of an OpenID Connect provider */
    const char *
        source_address; /* of whoever has brought the token; only for the role `console`, or NULL */
    uint32_t duration_s; /* 0: an hour. For `console`, a role's lower maximum is no error */
};

/* STS's AssumeRoleWithWebIdentity, answered as by weir_rights(). Only the token decides, not the
 * handle's own permissions, and the handle keeps its credentials. */
WEIR_NODISCARD enum weir_status weir_assume_role_with_web_identity(
    struct weir_client *client, const struct weir_web_identity_request *request,
    uint32_t timeout_ms, struct weir_rights_answer **out, struct weir_error *error);

#ifdef __cplusplus
}
#endif
