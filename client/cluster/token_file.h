/* A client whose only credential is a token in a file. It gives the token to the active controller, as
 * a guest, and uses the role's temporary credentials that it gets for all other sessions. After half of
 * their life it does so again, with the token that the file has then. The cluster's loop. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"

struct cluster;

struct token_file_options {
    const char *path, *role_arn;
    const char *session_name; /* NULL: one is made up */
};

/* Appends the form of AssumeRoleWithWebIdentity. `duration_s` 0: an hour. NO_MEMORY. */
NODISCARD enum status token_file_write_form(const char *role_arn, const char *session_name,
                                            const char *token, uint32_t duration_s,
                                            struct buf *out);

/* Sets cluster->token_file. The options are copied. False: out of memory. */
bool token_file_open(struct cluster *cluster, const struct token_file_options *options);
/* These four do nothing for a cluster without one. */
void token_file_start(struct cluster *cluster);
void token_file_close(struct cluster *cluster);
void token_file_free(struct cluster *cluster);
/* The cluster has rejected the credentials: gets others soon. */
void token_file_note_rejection(struct cluster *cluster);

/* Whether it has none that are valid, so that it is no use to dial. */
bool token_file_is_awaited(const struct cluster *cluster);
/* Why it has none, if waiting will not help; else NULL. */
const char *token_file_refusal(const struct cluster *cluster);
