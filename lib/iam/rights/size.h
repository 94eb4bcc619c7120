/* A broker loads all rows in one reply, which must fit into the buffer of its connection. */
#pragma once

#include "lib/iam/rights/rights.h"

/* The rest of that buffer is for framing, deleted rows, concurrent changes of KMS keys, and the few
 * bytes that an administrator's new key or alias adds. */
enum { RIGHTS_BYTES_MAX = 60 * 1024 * 1024 };

#define RIGHTS_FULL                                                                           \
    "Users, groups, roles, policies and KMS keys together cannot exceed 60 MiB. Delete some " \
    "policies, grants or tags first."

/* What brokers get of a row, in bytes; 0 for NULL. Its times count in full, so that revoking
 * sessions needs no room. */
size_t rights_row_bytes(const Weir__RightsRow *row);

/* Whether `added` bytes may replace `removed` ones. What does not grow always may. Constant time. */
bool rights_have_room(const struct rights *rights, size_t added, size_t removed);
/* Only such rows are sent, and count. */
bool rights_row_is_for_brokers(const Weir__RightsRow *row);
