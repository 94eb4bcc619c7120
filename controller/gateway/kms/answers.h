/* Private to controller/gateway/kms: answers of operations that only read. Each writes the members of
 * call->answer. `key` is what KeyId names; NULL where the operation has none, or it is left out. */
#pragma once

#include "controller/gateway/kms/kms.h"

typedef void kms_read_fn(struct kms_call *call, const struct value *input,
                         const Weir__RingKey *key);

kms_read_fn kms_describe_key, kms_list_keys, kms_list_aliases, kms_list_tags, kms_get_policy,
    kms_get_rotation, kms_list_policies, kms_list_grants;

/* "arn:aws:kms:REGION:ACCOUNT:" and these two; "" when the arena has failed. */
const char *kms_arn(const struct kms_call *call, const char *kind, const char *name);
