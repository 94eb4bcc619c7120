/* What some kinds of resources need of others. */
#pragma once

#include <weir/identity.h>

#include "apps/cli/setup/setup.h"
#include "lib/delivery/spec/target.h"
#include "lib/iam/iam.h"
#include "proto/schema/metadata.pb-c.h"

/* streams.c: the streams and the cluster's settings, which are read once. */
NODISCARD enum weir_status setup_metadata(struct setup *setup, const Weir__MetadataUpdate **out,
                                          struct weir_error *error);
void setup_show_tags(struct setup *setup, struct setup_resource *found, Weir__Tag *const *tags,
                     size_t count);
/* Whether this is the `weir dev`, whose own targets and user are no part of a set-up. */
bool setup_is_dev(struct setup *setup);

/* queues.c: for a change of a duration, which may be NULL. */
bool setup_becomes_shorter(const struct setup_change *change);

/* targets.c: the type that a target will have. False: it is not known. */
bool setup_target_type(struct setup *setup, const char *name, enum target_type *out);

/* iam.c: who runs the command, and the cluster's region and account. They are "" after a failure. */
const struct weir_identity *setup_caller(struct setup *setup);
/* Reports a mistake in each document of that key. */
void setup_check_policies(struct setup *setup, struct setup_resource *wanted, const char *key,
                          enum iam_kind kind);

/* grants.c: the key `allow` of a user, group or role, whose items are the words of `iam allow`. Each
 * stands for an inline policy. */
const char *setup_who(struct setup *setup,
                      const struct setup_resource *resource); /* "role/loader" */
/* For an export: replaces each inline policy that `iam allow` would write by its item. */
void setup_find_grants(struct setup *setup, struct setup_resource *found);
/* Checks the file's items, and replaces those of the cluster's inline policies that are up to date. */
void setup_check_grants(struct setup *setup, struct setup_resource *wanted);
void setup_add_grant(struct setup *setup, struct setup_resource *wanted, const char *item);
/* Of the item's policy. NULL: the item is malformed. */
const char *setup_grant_name(struct setup *setup, const struct setup_resource *resource,
                             const char *item);
/* Whether an item of the resource is stored under this name. */
bool setup_has_grant(struct setup *setup, const struct setup_resource *resource,
                     const char *policy);
