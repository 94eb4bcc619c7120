/* What the files of this folder share. */
#pragma once

#include "controller/gateway/iam/iam.h"

#define USER   WEIR__RIGHTS_ROW__KIND__USER
#define GROUP  WEIR__RIGHTS_ROW__KIND__GROUP
#define ROLE   WEIR__RIGHTS_ROW__KIND__ROLE
#define POLICY WEIR__RIGHTS_ROW__KIND__POLICY
#define DOOR   WEIR__RIGHTS_ROW__KIND__DOOR

/* What AWS calls a kind of row, and its limits. */
struct kind_facts {
    const char *name;      /* "User" */
    const char *lower;     /* "user" */
    const char *parameter; /* "UserName" */
    const char *id, *id_prefix;
    size_t name_max, rows_max, inline_max; /* characters of all inline policies */
};
extern const struct kind_facts kind_facts[];

/* ---- parameters ---- */

/* "" when it is not there. */
const char *parameter(struct iam_call *call, const char *name);
/* That of a list: "Tags.member.2.Key". NULL: there is no such member. */
const char *member(struct iam_call *call, const char *list, unsigned number, const char *field);
/* A number within limits; `otherwise` when it is not there. False: refused. */
bool number_parameter(struct iam_call *call, const char *name, uint64_t min, uint64_t max,
                      uint64_t otherwise, uint64_t *out);

/* ---- refusals: all return false ---- */

bool refuse(struct iam_call *call, uint16_t http, const char *code, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
bool refuse_missing(struct iam_call *call, Weir__RightsRow__Kind of, const char *name);

/* ---- rows ---- */

/* The one that the request names. NULL: refused. */
const Weir__RightsRow *named_row(struct iam_call *call, Weir__RightsRow__Kind of);
/* A copy that will be committed. NULL: out of memory, which is answered. */
Weir__RightsRow *change_row(struct iam_call *call, const Weir__RightsRow *old);
/* From the request's name, path, description and tags. NULL: refused. */
Weir__RightsRow *new_row(struct iam_call *call, Weir__RightsRow__Kind of);
void remove_row(struct iam_call *call, const Weir__RightsRow *old);
/* "arn:aws:iam::ACCOUNT:user/team/ann" */
const char *row_arn(struct iam_call *call, const Weir__RightsRow *row);

/* Lists of a row that is being changed. */
bool texts_have(char *const *list, size_t count, const char *text);
void texts_add(struct iam_call *call, char ***list, size_t *count, const char *text);
void texts_remove(struct iam_call *call, char ***list, size_t *count, const char *text);
const Weir__RightsDocument *document_find(const Weir__RightsRow *row, const char *name);
/* In place of the one of that name, or first. */
void document_put(struct iam_call *call, Weir__RightsRow *row, const char *name, const char *text);
void document_remove(struct iam_call *call, Weir__RightsRow *row, const char *name);

/* False: refused. Tags, documents, boundaries and names that the request brings. */
bool read_tags(struct iam_call *call, Weir__RightsRow *row);
bool read_document(struct iam_call *call, const char *name, enum iam_kind kind, const char **out);
bool policy_is_there(struct iam_call *call, const char *arn);

/* ---- lists in pages ---- */

struct page {
    uint64_t most;
    const char *after; /* the last name of the page before */
    const char *last;
    uint64_t count;
    bool is_truncated;
};
bool page_begin(struct iam_call *call, struct page *page);
/* Whether it belongs into this page; they come in the order of their names. */
bool page_takes(struct page *page, const char *name);
void page_end(struct iam_call *call, const struct page *page);

/* ---- answers ---- */

void tell_row(struct iam_call *call, const char *name, const Weir__RightsRow *row);
/* What tell_row() says within its object; ditto of a policy. */
void tell_row_members(struct iam_call *call, const Weir__RightsRow *row);
void tell_policy_members(struct iam_call *call, const char *arn, const Weir__RightsRow *row,
                         const struct rights_builtin *builtin);
void tell_version(struct iam_call *call, const char *name, const Weir__RightsDocument *document,
                  bool is_default, bool with_text);
void tell_attached(struct iam_call *call, const char *list, const Weir__RightsRow *row);
void tell_tags(struct iam_call *call, const Weir__RightsRow *row);
void tell_policy(struct iam_call *call, const char *name, const char *arn,
                 const Weir__RightsRow *row, const struct rights_builtin *builtin);

/* ---- operations ---- */

/* Name, function, the kind of row that it is about, and what the caller must have a right to. */
enum operation_on { ON_ROW, ON_POLICY, ON_ALL };

#define OPERATIONS(X)                                                  \
    X(CreateUser, create_row, USER, ON_ROW)                            \
    X(GetUser, get_row, USER, ON_ROW)                                  \
    X(UpdateUser, update_row, USER, ON_ROW)                            \
    X(DeleteUser, delete_row, USER, ON_ROW)                            \
    X(ListUsers, list_rows, USER, ON_ALL)                              \
    X(TagUser, tag_row, USER, ON_ROW)                                  \
    X(UntagUser, untag_row, USER, ON_ROW)                              \
    X(ListUserTags, list_tags, USER, ON_ROW)                           \
    X(ListGroupsForUser, list_groups_for_user, USER, ON_ROW)           \
    X(PutUserPermissionsBoundary, put_boundary, USER, ON_ROW)          \
    X(DeleteUserPermissionsBoundary, delete_boundary, USER, ON_ROW)    \
    X(CreateGroup, create_row, GROUP, ON_ROW)                          \
    X(GetGroup, get_group, GROUP, ON_ROW)                              \
    X(UpdateGroup, update_row, GROUP, ON_ROW)                          \
    X(DeleteGroup, delete_row, GROUP, ON_ROW)                          \
    X(ListGroups, list_rows, GROUP, ON_ALL)                            \
    X(AddUserToGroup, add_user_to_group, GROUP, ON_ROW)                \
    X(RemoveUserFromGroup, remove_user_from_group, GROUP, ON_ROW)      \
    X(CreateRole, create_row, ROLE, ON_ROW)                            \
    X(GetRole, get_row, ROLE, ON_ROW)                                  \
    X(UpdateRole, update_role, ROLE, ON_ROW)                           \
    X(UpdateRoleDescription, update_description, ROLE, ON_ROW)         \
    X(DeleteRole, delete_row, ROLE, ON_ROW)                            \
    X(ListRoles, list_rows, ROLE, ON_ALL)                              \
    X(UpdateAssumeRolePolicy, update_trust, ROLE, ON_ROW)              \
    X(TagRole, tag_row, ROLE, ON_ROW)                                  \
    X(UntagRole, untag_row, ROLE, ON_ROW)                              \
    X(ListRoleTags, list_tags, ROLE, ON_ROW)                           \
    X(PutRolePermissionsBoundary, put_boundary, ROLE, ON_ROW)          \
    X(DeleteRolePermissionsBoundary, delete_boundary, ROLE, ON_ROW)    \
    X(PutUserPolicy, put_inline, USER, ON_ROW)                         \
    X(GetUserPolicy, get_inline, USER, ON_ROW)                         \
    X(DeleteUserPolicy, delete_inline, USER, ON_ROW)                   \
    X(ListUserPolicies, list_inline, USER, ON_ROW)                     \
    X(PutGroupPolicy, put_inline, GROUP, ON_ROW)                       \
    X(GetGroupPolicy, get_inline, GROUP, ON_ROW)                       \
    X(DeleteGroupPolicy, delete_inline, GROUP, ON_ROW)                 \
    X(ListGroupPolicies, list_inline, GROUP, ON_ROW)                   \
    X(PutRolePolicy, put_inline, ROLE, ON_ROW)                         \
    X(GetRolePolicy, get_inline, ROLE, ON_ROW)                         \
    X(DeleteRolePolicy, delete_inline, ROLE, ON_ROW)                   \
    X(ListRolePolicies, list_inline, ROLE, ON_ROW)                     \
    X(AttachUserPolicy, attach, USER, ON_ROW)                          \
    X(DetachUserPolicy, detach, USER, ON_ROW)                          \
    X(ListAttachedUserPolicies, list_attached, USER, ON_ROW)           \
    X(AttachGroupPolicy, attach, GROUP, ON_ROW)                        \
    X(DetachGroupPolicy, detach, GROUP, ON_ROW)                        \
    X(ListAttachedGroupPolicies, list_attached, GROUP, ON_ROW)         \
    X(AttachRolePolicy, attach, ROLE, ON_ROW)                          \
    X(DetachRolePolicy, detach, ROLE, ON_ROW)                          \
    X(ListAttachedRolePolicies, list_attached, ROLE, ON_ROW)           \
    X(CreatePolicy, create_policy, POLICY, ON_ROW)                     \
    X(GetPolicy, get_policy, POLICY, ON_POLICY)                        \
    X(ListPolicies, list_policies, POLICY, ON_ALL)                     \
    X(DeletePolicy, delete_policy, POLICY, ON_POLICY)                  \
    X(TagPolicy, tag_row, POLICY, ON_POLICY)                           \
    X(UntagPolicy, untag_row, POLICY, ON_POLICY)                       \
    X(ListPolicyTags, list_tags, POLICY, ON_POLICY)                    \
    X(CreatePolicyVersion, create_version, POLICY, ON_POLICY)          \
    X(GetPolicyVersion, get_version, POLICY, ON_POLICY)                \
    X(ListPolicyVersions, list_versions, POLICY, ON_POLICY)            \
    X(DeletePolicyVersion, delete_version, POLICY, ON_POLICY)          \
    X(SetDefaultPolicyVersion, set_default_version, POLICY, ON_POLICY) \
    X(ListEntitiesForPolicy, list_entities, POLICY, ON_POLICY)         \
    X(CreateAccessKey, create_key, USER, ON_ROW)                       \
    X(UpdateAccessKey, update_key, USER, ON_ROW)                       \
    X(DeleteAccessKey, delete_key, USER, ON_ROW)                       \
    X(ListAccessKeys, list_keys, USER, ON_ROW)                         \
    X(GetAccessKeyLastUsed, get_key_last_used, USER, ON_ALL)           \
    X(SimulatePrincipalPolicy, simulate_principal, USER, ON_ALL)       \
    X(ShowPolicies, show_policies, USER, ON_ALL)                       \
    X(GetAccountSummary, get_summary, USER, ON_ALL)                    \
    X(GetAccountAuthorizationDetails, get_details, USER, ON_ALL)       \
    X(ListInstanceProfilesForRole, list_nothing_of_role, ROLE, ON_ROW) \
    X(ListMFADevices, list_nothing, USER, ON_ROW)                      \
    X(ListSigningCertificates, list_nothing, USER, ON_ROW)             \
    X(ListSSHPublicKeys, list_nothing, USER, ON_ROW)                   \
    X(ListServiceSpecificCredentials, list_nothing, USER, ON_ROW)      \
    X(ListAccountAliases, list_nothing, USER, ON_ALL)                  \
    X(GetLoginProfile, get_login_profile, USER, ON_ROW)                \
    X(DeleteLoginProfile, get_login_profile, USER, ON_ROW)             \
    X(ListVirtualMFADevices, list_nothing, USER, ON_ALL)               \
    X(PutEndpointPolicy, put_endpoint_policy, DOOR, ON_ROW)            \
    X(ListEndpointPolicies, list_endpoint_policies, DOOR, ON_ALL)      \
    X(CheckPolicies, check_policies, USER, ON_ALL)

#define DECLARE(name, function, of, on) \
    void function(struct iam_call *call, Weir__RightsRow__Kind of);
OPERATIONS(DECLARE)
#undef DECLARE
