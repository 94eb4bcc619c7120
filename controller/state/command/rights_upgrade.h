/* The end of implicit rights, when a cluster reaches version 9 of commands. Private to this folder. */
#pragma once

#include "controller/state/command/command.h"

#define FULL_ACCESS "arn:aws:iam::aws:policy/WeirFullAccess"

/* A new user or group without policies, at this version of the rights. `id` is room for its ID, and
 * `name` is borrowed. */
Weir__RightsRow rights_new_row(struct db *db, Weir__RightsRow__Kind kind, const char *name,
                               uint64_t version, char id[24]);

/* Writes what users, roles and certificates may do without an Allow into policies. The caller has
 * raised settings->rights_version, and stores the settings. */
void rights_upgrade(struct db *db, const Weir__ClusterSettings *settings);

/* Adds names of certificates to the group RIGHTS_EARLIER_CERTIFICATES. False: nothing has changed. */
bool rights_add_certificate_names(struct db *db, char *const *names, size_t count,
                                  uint64_t version);
