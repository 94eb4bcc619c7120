/* Denials in the policy of a stream or consumer that can match nobody, or another resource: they deny
 * nothing, while whoever wrote them believes that somebody is kept out. So they are refused when the
 * policy is put, with what would be right. Pure. */
#pragma once

#include "base/arena.h"
#include "base/bytes.h"
#include "base/status.h"

struct policy_place {
    const char *account;  /* the cluster's: 12 digits */
    const char *resource; /* the ARN whose policy it is */
    /* The user of that name, or whose name is so near that he was probably meant; NULL: there is
     * none. Without this function every user is taken to exist. */
    const char *(*user_like)(const void *users, struct bytes name);
    const void *users;
};

/* Whether a principal can be somebody here: "*", the account, or an ARN of its root, of a user
 * who exists, a role or one of their sessions. INVALID says what it should be. */
NODISCARD enum status principal_check(struct bytes principal, const struct policy_place *place,
                                      struct error *error);

/* All statements of a document that deny. INVALID says which one denies nothing, and why;
 * NO_MEMORY. What is no policy at all is not judged here. */
NODISCARD enum status denials_check(struct arena *arena, struct bytes document,
                                    const struct policy_place *place, struct error *error);
