/* Instance profiles, which tools create along with a role. There are no instances, so a profile gives
 * nobody credentials. */
#include "controller/gateway/iam/internal.h"

static bool has_role(const Weir__RightsRow *profile, const Weir__RightsRow *role)
{
    return texts_have(profile->attached, profile->n_attached, role->name);
}

void tell_profile_roles(struct iam_call *call, const Weir__RightsRow *profile)
{
    const Weir__RightsRow *role =
        profile->n_attached == 0 ? NULL : rights_find(call->rights, ROLE, profile->attached[0]);
    answer_list(&call->answer, "Roles");
    if (role != NULL) {
        tell_row(call, NULL, role);
    }
    answer_end(&call->answer);
}

bool is_free_of_profiles(struct iam_call *call, const Weir__RightsRow *row)
{
    const Weir__RightsRow *profile;
    for (size_t i = 0; (profile = rights_at(call->rights, PROFILE, i)) != NULL; i++) {
        if (row->kind == ROLE ? has_role(profile, row) : profile == row && row->n_attached > 0) {
            return refuse(
                call, 409, "DeleteConflict",
                "Cannot delete entity, must remove the role from instance profile %s first.",
                profile->name);
        }
    }
    return true;
}

void list_profiles(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *role = named_row(call, of), *profile;
    struct page page;
    if (role == NULL || !page_begin(call, &page)) {
        return;
    }
    answer_list(&call->answer, "InstanceProfiles");
    for (size_t i = 0; (profile = rights_at(call->rights, PROFILE, i)) != NULL; i++) {
        if (has_role(profile, role) && page_takes(&page, profile->name)) {
            tell_row(call, NULL, profile);
        }
    }
    answer_end(&call->answer);
    page_end(call, &page);
}

void add_role(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *old = named_row(call, of);
    const Weir__RightsRow *role = old == NULL ? NULL : named_row(call, ROLE);
    Weir__RightsRow *profile = role == NULL ? NULL : change_row(call, old);
    if (profile != NULL && profile->n_attached > 0) {
        (void)refuse(call, 409, "LimitExceeded", "An instance profile has at most one role.");
    } else if (profile != NULL) {
        texts_add(call, &profile->attached, &profile->n_attached, role->name);
    }
}

void remove_role(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *old = named_row(call, of);
    const Weir__RightsRow *role = old == NULL ? NULL : named_row(call, ROLE);
    Weir__RightsRow *profile = role == NULL ? NULL : change_row(call, old);
    if (profile != NULL && !has_role(profile, role)) {
        (void)refuse(call, 404, "NoSuchEntity", "The role %s is not in this instance profile.",
                     role->name);
    } else if (profile != NULL) {
        profile->n_attached = 0;
    }
}
