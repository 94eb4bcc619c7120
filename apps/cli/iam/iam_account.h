/* Users, groups, roles and policies of a cluster, as AWS's GetAccountAuthorizationDetails has them. */
#pragma once

#include "apps/cli/iam/iam.h"

/* In pages. A zeroed struct is empty. */
struct account {
    struct arena arena;
    const struct node **page;
    size_t count, capacity;
};

enum { ACCOUNT_LISTS = 4 };
extern const char *const account_lists[ACCOUNT_LISTS];

/* The exit code. */
int account_read(struct program *program, struct account *account);
void account_release(struct account *account);

/* Of one of its "Policies": the version that is in force. */
const char *account_document(struct arena *arena, const struct node *policy);
/* The oldest of its other versions, if there is no room for one more; else NULL. */
const char *account_version_to_drop(struct arena *arena, const struct node *policy);
