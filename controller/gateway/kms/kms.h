/* The operations of KMS on the key ring (docs/operating/security.md): from a request to its
 * answer, or to the command that has to be applied first.
 *
 * Thread: that of the database. */
#pragma once

#include "base/json.h"
#include "controller/gateway/kms/crypto.h"
#include "controller/state/keyring.h"
#include "lib/aws/value.h"
#include "lib/iam/rights/rights.h"

enum { KMS_CONTEXT_MAX = 64, KMS_FACTS_MAX = KMS_CONTEXT_MAX + 16 };

struct kms_call {
    struct arena *arena; /* of all that the call points to; when it has failed, so has the call */
    struct db *db;
    struct rights *rights;
    struct rights_request by;          /* who asks and from where; without action and resource */
    struct bytes operation;            /* "CreateKey" */
    const struct secret_ring *secrets; /* NULL: they must not be used */
    bool is_other_region;              /* than the cluster's: it has only replicas */
    struct bytes key_pair;             /* a new one, if the call has asked for it before */

    /* Private. */
    struct iam_fact facts[KMS_FACTS_MAX]; /* KMS's condition keys */
    Weir__Tag *context[KMS_CONTEXT_MAX];  /* the encryption context, by key */
    uint32_t context_count;
    struct bytes ciphertext;
    const char *implied_key; /* by a ciphertext or a token */

    /* What becomes of it: a refusal, else another attempt, else a command, else an answer. */
    const char *code, *text; /* NULL: it is not refused */
    const struct kms_spec *needs_key_pair;
    bool has_command;
    Weir__CmdRing command; /* for ring_prepare() to complete, unless it has traits */
    uint32_t days;         /* until that deletion */
    struct json answer;    /* the caller's to release */
};

void kms_operate(struct kms_call *call, struct bytes body);

/* Writes the answer of an operation whose command has left the key so. */
void kms_answer_change(struct kms_call *call, const Weir__RingKey *key);

/* KMS's name for what a command was refused with. NULL: the request may be sent again. */
const char *kms_code_of(enum status status);
