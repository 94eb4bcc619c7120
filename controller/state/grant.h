/* A grant on a key as a policy, so that the code that judges policies enforces it. Pure. */
#pragma once

#include "base/arena.h"
#include "proto/schema/keyring.pb-c.h"

/* The condition key by which RetireGrant tells its grant. */
#define GRANT_ID_KEY "grant:Id"

/* `operation` is without "kms:". */
bool grant_may_allow(const char *operation);

/* JSON, in the arena. NULL when that has failed. */
char *grant_policy(struct arena *arena, const Weir__KeyGrant *grant);
