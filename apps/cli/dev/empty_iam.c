/* Deletes IAM's entities. As in AWS, an entity can be deleted only after its parts. */
#include <weir/weir.h>

#include "apps/cli/dev/internal.h"
#include "base/cleanup.h"
#include "base/dev_cluster.h"
#include "base/split.h"
#include "base/url.h"
#include "lib/iam/rights/rights.h"

/* `list` returns the array `member`. `remove` takes an entry's `field`, or an entry that is a
 * string, as its `parameter`. */
struct kind {
    const char *list, *member, *field, *remove, *parameter;
    const struct kind *parts; /* their calls also take that parameter. Ends with a NULL list */
};

static const struct kind user_parts[] = {
    {"ListAccessKeys", "AccessKeyMetadata", "AccessKeyId", "DeleteAccessKey", "AccessKeyId", NULL},
    {"ListGroupsForUser", "Groups", "GroupName", "RemoveUserFromGroup", "GroupName", NULL},
    {"ListUserPolicies", "PolicyNames", "", "DeleteUserPolicy", "PolicyName", NULL},
    {"ListAttachedUserPolicies", "AttachedPolicies", "PolicyArn", "DetachUserPolicy", "PolicyArn",
     NULL},
    {0}};
static const struct kind group_parts[] = {
    {"ListGroupPolicies", "PolicyNames", "", "DeleteGroupPolicy", "PolicyName", NULL},
    {"ListAttachedGroupPolicies", "AttachedPolicies", "PolicyArn", "DetachGroupPolicy", "PolicyArn",
     NULL},
    {0}};
static const struct kind role_parts[] = {
    {"ListInstanceProfilesForRole", "InstanceProfiles", "InstanceProfileName",
     "RemoveRoleFromInstanceProfile", "InstanceProfileName", NULL},
    {"ListRolePolicies", "PolicyNames", "", "DeleteRolePolicy", "PolicyName", NULL},
    {"ListAttachedRolePolicies", "AttachedPolicies", "PolicyArn", "DetachRolePolicy", "PolicyArn",
     NULL},
    {0}};
static const struct kind policy_parts[] = {
    {"ListPolicyVersions", "Versions", "VersionId", "DeletePolicyVersion", "VersionId", NULL},
    {0}};
static const struct kind entities[] = {
    {"ListUsers", "Users", "UserName", "DeleteUser", "UserName", user_parts},
    {"ListGroups", "Groups", "GroupName", "DeleteGroup", "GroupName", group_parts},
    {"ListRoles", "Roles", "RoleName", "DeleteRole", "RoleName", role_parts},
    {"ListInstanceProfiles", "InstanceProfiles", "InstanceProfileName", "DeleteInstanceProfile",
     "InstanceProfileName", NULL},
    {"ListPolicies&Scope=Local", "Policies", "Arn", "DeletePolicy", "PolicyArn", policy_parts},
    {"ListOpenIDConnectProviders", "OpenIDConnectProviderList", "Arn",
     "DeleteOpenIDConnectProvider", "OpenIDConnectProviderArn", NULL},
    {"ListEndpointPolicies", "EndpointPolicies", "EndpointId", "PutEndpointPolicy", "EndpointId",
     NULL},
    {0}};

static const char *text_of(struct bytes text)
{
    return text.data != NULL ? (const char *)text.data : "";
}

/* NULL: it has failed, which is noted. */
static const struct node *call(struct sweep *s, const char *action, const char *parameters)
{
    struct weir_rights_answer *answer = NULL;
    const struct node *result = NULL;
    const char *form = text_of(arena_format(&s->arena, "Action=%s%s", action, parameters));
    if (weir_rights(s->client, form, 0, &answer, &s->error) != WEIR_OK) {
        sweep_note(s, "IAM's", form, s->error.text);
    } else if (answer->http != 200 ||
               node_parse(&s->arena, arena_copy(&s->arena, bytes_of_string(answer->json)),
                          JSON_DEPTH_MAX, &result, &(struct error){0}) != STATUS_OK) {
        sweep_note(s, "IAM's", form, answer->json);
    }
    weir_rights_answer_free(answer);
    return result;
}

/* What a new cluster has, and a policy's default version, which goes with the policy. */
static bool stays(const struct sweep *s, const struct node *entry, const char *parameters)
{
    static const char *const initial[] = {
        "&UserName=" DEV_USER,
        "&UserName=" DEV_USER "&PolicyArn=" DEV_POLICY,
        "&GroupName=" RIGHTS_CERTIFICATES,
    };
    for (size_t i = 0; i < sizeof(initial) / sizeof(*initial); i++) {
        if (strcmp(parameters, initial[i]) == 0) {
            return true;
        }
    }
    const struct node *is_default = node_get(entry, "IsDefaultVersion"),
                      *key = node_get(entry, "AccessKeyId");
    struct weir_key console;
    return (is_default != NULL && bytes_are(is_default->text, "true")) ||
           (key != NULL && dev_console_key(&s->dev->cluster, &console) &&
            bytes_are(key->text, console.id));
}

static void sweep_kinds(struct sweep *s, const struct kind *kind, /* NOLINT(misc-no-recursion) */
                        const char *owner)
{
    for (; kind != NULL && kind->list != NULL; kind++) {
        const struct node *list = node_get(call(s, kind->list, owner), kind->member);
        NODE_FOR_EACH(entry, list)
        {
            const struct node *name =
                entry->kind == NODE_STRING ? entry : node_get(entry, kind->field);
            AUTO(buf_release) struct buf value = {0};
            if (name == NULL || url_encode(name->text, false, &value) != STATUS_OK) {
                sweep_note(s, "IAM's", kind->list, "an entry cannot be read");
                continue;
            }
            const char *parameters = text_of(arena_format(
                &s->arena, "%s&%s=%.*s", owner, kind->parameter, (int)value.size, value.data));
            sweep_kinds(s, kind->parts, parameters);
            if (!stays(s, entry, parameters)) {
                sweep_note(s, "IAM's", parameters + 1, NULL);
                (void)call(s, kind->remove, parameters);
            }
        }
    }
}

void sweep_iam(struct sweep *s)
{
    sweep_kinds(s, entities, "");
}
