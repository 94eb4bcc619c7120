#include "lib/iam/rights/survey.h"

#include "lib/iam/rights/private.h"

bool rights_have_least_privilege(const struct rights *rights)
{
    return rights_find(rights, WEIR__RIGHTS_ROW__KIND__SETTING, RIGHTS_LEAST_PRIVILEGE) != NULL;
}

struct iam_extents rights_extents(struct rights *rights, const Weir__RightsRow *row,
                                  const char *action)
{
    struct holder *holder = rights_holder(rights, row->kind, row->name);
    struct iam_extents own = {0};
    if (!holder_gather(rights, holder)) {
        return own;
    }
    for (size_t i = 0; i < holder->all_count; i++) {
        iam_add_extents(holder->all[i], action, &own);
    }
    if (holder->boundary == NULL) {
        return own;
    }
    struct iam_extents bounded = {.denied = own.denied};
    iam_add_extents(holder->boundary, action, &bounded);
    bounded.allowed = own.allowed < bounded.allowed ? own.allowed : bounded.allowed;
    return bounded;
}

enum iam_extent rights_boundary_extent(struct rights *rights, const Weir__RightsRow *row,
                                       const char *action)
{
    const struct iam_policy *boundary = rights_policy(rights, row->boundary);
    struct iam_extents extents = {0};
    if (boundary == NULL) {
        return IAM_EVERYWHERE;
    }
    iam_add_extents(boundary, action, &extents);
    return extents.allowed;
}
