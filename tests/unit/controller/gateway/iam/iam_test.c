#include "controller/gateway/iam/iam.h"

#include <stdio.h>

#include "lib/iam/rights/size.h"
#include "tests/support/test.h"

#define ORDERS "arn:aws:kinesis:us-east-1:111122223333:stream/orders"

/* An account, whose administrator asks; what is answered is the code of a refusal, or the result. */
struct world {
    struct rights *rights;
    struct arena arena;
    struct iam_call call;
    char text[32768];
    uint8_t id;
};

static void each_stored(void *cluster, iam_stored_fn *visit, void *context)
{
    (void)cluster;
    visit(context, &(struct iam_stored){.where = ORDERS, .finding = "this policy predates IAM"});
}

static struct iam_access_key keys[] = {{.id = "AKIAANN", .name = "ann", .enabled = true}};

static int begin(void **state)
{
    static struct world world;
    world = (struct world){.rights = rights_new()};
    rights_set_version(world.rights, 1);
    *state = &world;
    return 0;
}

static int end(void **state)
{
    struct world *world = *state;
    rights_free(world->rights);
    arena_release(&world->arena);
    return 0;
}

static const char *ask_as(struct world *w, struct rights_caller caller, const char *form_text)
{
    struct form form;
    arena_release(&w->arena);
    assert_int_equal(form_parse(bytes_of_string(form_text), &w->arena, &form), STATUS_OK);
    w->call = (struct iam_call){.arena = &w->arena,
                                .rights = w->rights,
                                .by = {.caller = caller,
                                       .account = "111122223333",
                                       .region = "us-east-1",
                                       .now_ms = 1798000000000},
                                .form = &form,
                                .keys = keys,
                                .key_count = 1,
                                .each_stored = each_stored};
    memset(w->call.random, ++w->id, sizeof(w->call.random));
    iam_operate(&w->call, form_get(&form, "Action"));
    (void)snprintf(w->text, sizeof(w->text), "%s", w->call.http == 0 ? "" : w->call.code);
    if (w->call.http == 0) {
        (void)snprintf(w->text, sizeof(w->text), "%.*s", PRINT_BYTES(w->call.answer.xml));
        for (size_t i = 0; i < w->call.row_count; i++) {
            assert_int_equal(rights_take(w->rights, w->call.rows[i]), STATUS_OK);
        }
    }
    answer_release(&w->call.answer);
    return w->text;
}

static const char *ask(struct world *w, const char *form)
{
    return ask_as(w, (struct rights_caller){.kind = RIGHTS_ROOT, .name = ""}, form);
}

static const char *ask_ann(struct world *w, const char *form)
{
    return ask_as(w, (struct rights_caller){.kind = RIGHTS_USER, .name = "ann"}, form);
}

#define DOCUMENT                                                                              \
    "%7B%22Statement%22%3A%7B%22Effect%22%3A%22Allow%22%2C%22Action%22%3A%22iam%3AGet*%22%2C" \
    "%22Resource%22%3A%22*%22%7D%7D"
#define POLICY   "arn:aws:iam::111122223333:policy/Read"
#define IN(name) TEST_IN(begin, end, name)

IN(a_user_is_made_told_and_removed)
{
    struct world *w = *state;
    static const char ann[] =
        "<User><Path>/</Path><UserName>ann</UserName><UserId>AIDABBBBBBBBBBBBBBBB</UserId>"
        "<Arn>arn:aws:iam::111122223333:user/ann</Arn><CreateDate>2026-12-23T04:26:40Z"
        "</CreateDate><Tags><member><Key>team</Key><Value>&lt;red&gt;</Value></member></Tags>"
        "</User>";
    assert_string_equal(ask(w, "Action=CreateUser&UserName=ann&Tags.member.1.Key=team&"
                               "Tags.member.1.Value=%3Cred%3E"),
                        ann);
    assert_string_equal(ask(w, "Action=GetUser&UserName=ann"), ann);
    assert_string_equal(ask(w, "Action=CreateUser&UserName=Ann"), "EntityAlreadyExists");
    assert_string_not_equal(ask(w, "Action=CreateUser&UserName=ANn-2b"), "EntityAlreadyExists");
    assert_string_equal(ask(w, "Action=CreateUser&UserName=ANN"), "EntityAlreadyExists");
    assert_string_equal(ask(w, "Action=CreateUser&UserName=anN-2B"), "EntityAlreadyExists");
    assert_string_equal(ask(w, "Action=DeleteUser&UserName=ANn-2b"), "");
    assert_string_equal(ask(w, "Action=CreateUser&UserName=a%20b"), "ValidationError");
    assert_string_equal(ask(w, "Action=DeleteUser&UserName=ann"), "DeleteConflict"); /* a key */
    assert_string_equal(ask(w, "Action=DeleteUser&UserName=bob"), "NoSuchEntity");
    assert_string_equal(ask(w, "Action=CreateUser&UserName=bob"), w->text);
    assert_string_equal(ask(w, "Action=DeleteUser&UserName=bob"), "");
    assert_string_equal(ask(w, "Action=GetUser&UserName=bob"), "NoSuchEntity");
}

IN(a_policy_counts_from_when_it_is_attached_until_it_is_detached)
{
    struct world *w = *state;
    (void)ask(w, "Action=CreateUser&UserName=ann");
    assert_string_equal(ask_ann(w, "Action=GetUser"), "AccessDenied");
    (void)ask(w, "Action=CreatePolicy&PolicyName=Read&PolicyDocument=" DOCUMENT);
    assert_string_equal(ask(w, "Action=AttachUserPolicy&UserName=ann&PolicyArn=" POLICY), "");
    assert_non_null(strstr(ask_ann(w, "Action=GetUser"), "<UserName>ann</UserName>"));
    assert_string_equal(ask_ann(w, "Action=ListUsers"), "AccessDenied");
    assert_string_equal(ask(w, "Action=DeletePolicy&PolicyArn=" POLICY), "DeleteConflict");
    assert_string_equal(ask(w, "Action=DetachUserPolicy&UserName=ann&PolicyArn=" POLICY), "");
    assert_string_equal(ask_ann(w, "Action=GetUser"), "AccessDenied");
    assert_string_equal(ask(w, "Action=DetachUserPolicy&UserName=ann&PolicyArn=" POLICY),
                        "NoSuchEntity");
    assert_string_equal(ask(w, "Action=DeletePolicy&PolicyArn=" POLICY), "");
}

IN(rights_of_a_group_are_those_of_its_members)
{
    struct world *w = *state;
    (void)ask(w, "Action=CreateUser&UserName=ann");
    (void)ask(w, "Action=CreateGroup&GroupName=readers");
    assert_string_equal(
        ask(w, "Action=PutGroupPolicy&GroupName=readers&PolicyName=p&PolicyDocument=" DOCUMENT),
        "");
    assert_string_equal(ask_ann(w, "Action=GetUser"), "AccessDenied");
    assert_string_equal(ask(w, "Action=AddUserToGroup&GroupName=readers&UserName=ann"), "");
    assert_non_null(strstr(ask_ann(w, "Action=GetUser"), "ann"));
    assert_string_equal(ask(w, "Action=DeleteGroup&GroupName=readers"), "DeleteConflict");
    assert_string_equal(ask(w, "Action=RemoveUserFromGroup&GroupName=readers&UserName=ann"), "");
    assert_string_equal(ask_ann(w, "Action=GetUser"), "AccessDenied");
}

IN(the_details_of_an_account_come_in_pages)
{
    struct world *w = *state;
    (void)ask(w, "Action=CreateUser&UserName=ann");
    (void)ask(w, "Action=CreateGroup&GroupName=readers");
    (void)ask(w, "Action=AddUserToGroup&GroupName=readers&UserName=ann");
    static const char details[] = "Action=GetAccountAuthorizationDetails&MaxItems=1";
    assert_non_null(strstr(ask(w, details), "<GroupList><member>readers</member></GroupList>"));
    assert_non_null(strstr(w->text, "<GroupDetailList></GroupDetailList>"));
    assert_non_null(strstr(w->text, "<IsTruncated>true</IsTruncated><Marker>1/ann</Marker>"));
    (void)ask(w, "Action=GetAccountAuthorizationDetails&MaxItems=1&Marker=1%2Fann");
    assert_non_null(strstr(w->text, "<UserDetailList></UserDetailList>"));
    assert_non_null(strstr(w->text, "<GroupName>readers</GroupName>"));
    assert_non_null(strstr(w->text, "<IsTruncated>false</IsTruncated>"));
    (void)ask(w, "Action=GetAccountAuthorizationDetails&Filter.member.1=Role");
    assert_null(strstr(w->text, "ann"));
}

IN(the_default_version_is_in_force)
{
    struct world *w = *state;
    (void)ask(w, "Action=CreateUser&UserName=ann");
    (void)ask(w, "Action=CreatePolicy&PolicyName=Read&PolicyDocument=" DOCUMENT);
    (void)ask(w, "Action=AttachUserPolicy&UserName=ann&PolicyArn=" POLICY);
    static const char none[] =
        "Action=CreatePolicyVersion&PolicyArn=" POLICY
        "&PolicyDocument=%7B%22Statement%22%3A%7B%22Effect%22%3A%22Allow%22%2C"
        "%22Action%22%3A%22s3%3A*%22%2C%22Resource%22%3A%22*%22%7D%7D";
    assert_non_null(strstr(ask(w, none), "<VersionId>v2</VersionId><IsDefaultVersion>false"));
    assert_non_null(strstr(ask_ann(w, "Action=GetUser"), "ann"));
    assert_string_equal(ask(w, "Action=SetDefaultPolicyVersion&VersionId=v2&PolicyArn=" POLICY),
                        "");
    assert_string_equal(ask_ann(w, "Action=GetUser"), "AccessDenied");
    assert_string_equal(ask(w, "Action=DeletePolicyVersion&VersionId=v2&PolicyArn=" POLICY),
                        "DeleteConflict");
    assert_string_equal(ask(w, "Action=DeletePolicyVersion&VersionId=v1&PolicyArn=" POLICY), "");
    assert_non_null(strstr(ask(w, "Action=GetPolicy&PolicyArn=" POLICY),
                           "<DefaultVersionId>v2</DefaultVersionId>"));
}

IN(a_policy_that_cannot_be_understood_is_refused)
{
    struct world *w = *state;
    assert_string_equal(ask(w, "Action=CreatePolicy&PolicyName=p&PolicyDocument=%7B%7D"),
                        "MalformedPolicyDocument");
    assert_string_equal(w->call.text, "there is no Statement");
}

IN(lists_come_in_pages)
{
    struct world *w = *state;
    (void)ask(w, "Action=CreateUser&UserName=ann");
    (void)ask(w, "Action=CreateUser&UserName=bob");
    assert_non_null(strstr(ask(w, "Action=ListUsers&MaxItems=1"),
                           "<IsTruncated>true</IsTruncated><Marker>ann</Marker>"));
    const char *rest = ask(w, "Action=ListUsers&MaxItems=1&Marker=ann");
    assert_non_null(strstr(rest, "bob"));
    assert_non_null(strstr(rest, "<IsTruncated>false</IsTruncated>"));
    assert_non_null(strstr(ask(w, "Action=ListPolicies&Scope=AWS"), "WeirFullAccess"));
}

IN(keys_are_changed_for_their_own_user_only)
{
    struct world *w = *state;
    (void)ask(w, "Action=CreateUser&UserName=ann");
    (void)ask(w, "Action=CreateUser&UserName=bob");
    (void)ask(w, "Action=DeleteAccessKey&UserName=ann&AccessKeyId=AKIAANN");
    assert_int_equal(w->call.key_change, IAM_KEY_DELETE);
    assert_string_equal(ask(w, "Action=DeleteAccessKey&UserName=bob&AccessKeyId=AKIAANN"),
                        "NoSuchEntity");
    (void)ask(w, "Action=CreateAccessKey&UserName=bob");
    assert_int_equal(w->call.key_change, IAM_KEY_CREATE);
    assert_string_equal(ask(w, "Action=ListAccessKeys&UserName=bob"),
                        "<AccessKeyMetadata></AccessKeyMetadata><IsTruncated>false</IsTruncated>");
}

/* ---- roles ---- */

#define ROLE "arn:aws:iam::111122223333:role/reader"
#define ANN  "arn:aws:iam::111122223333:user/ann"

/* What comes of AssumeRole with these parameters: the code of its refusal, or "". */
static const char *assume(struct world *w, struct rights_caller caller, const char *more,
                          Weir__RoleSession *out)
{
    char text[1024];
    struct form form;
    (void)snprintf(text, sizeof(text), "RoleArn=" ROLE "&RoleSessionName=job1%s", more);
    arena_release(&w->arena);
    assert_int_equal(form_parse(bytes_of_string(text), &w->arena, &form), STATUS_OK);
    w->call = (struct iam_call){.arena = &w->arena,
                                .rights = w->rights,
                                .by = {.caller = caller,
                                       .account = "111122223333",
                                       .region = "us-east-1",
                                       .now_ms = 1798000000000},
                                .form = &form};
    weir__role_session__init(out);
    iam_assume_role(&w->call, out);
    return w->call.http == 0 ? "" : w->call.code;
}

static void trust(struct world *w, const char *principal)
{
    char form[1024];
    (void)snprintf(form, sizeof(form),
                   "Action=UpdateAssumeRolePolicy&RoleName=reader&PolicyDocument="
                   "{\"Statement\":{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":\"%s\"},"
                   "\"Action\":\"sts:AssumeRole\"}}",
                   principal);
    assert_string_equal(ask(w, form), "");
}

IN(a_role_is_assumed_by_whom_it_trusts)
{
    struct world *w = *state;
    const struct rights_caller ann = {.kind = RIGHTS_USER, .name = "ann"},
                               bob = {.kind = RIGHTS_USER, .name = "bob"};
    Weir__RoleSession session;
    (void)ask(w, "Action=CreateUser&UserName=ann");
    (void)ask(w, "Action=CreateUser&UserName=bob");
    assert_string_equal(assume(w, ann, "", &session), "AccessDenied"); /* there is no such role */
    (void)ask(w, "Action=CreateRole&RoleName=reader&AssumeRolePolicyDocument={\"Statement\":{"
                 "\"Effect\":\"Allow\",\"Principal\":{\"AWS\":\"" ANN "\"},"
                 "\"Action\":\"sts:AssumeRole\"}}");
    assert_string_equal(assume(w, ann, "", &session), "");
    assert_string_equal(session.role, "reader");
    assert_string_equal(session.name, "job1");
    assert_int_equal(session.expires_ms - session.issued_ms, 3600000);
    assert_string_equal(assume(w, bob, "", &session), "AccessDenied");
    /* Tags need a right of their own. */
    assert_string_equal(assume(w, ann, "&Tags.member.1.Key=team&Tags.member.1.Value=red", &session),
                        "AccessDenied");
    assert_string_equal(assume(w, ann, "&DurationSeconds=3601", &session), "ValidationError");
    assert_string_equal(assume(w, ann, "&DurationSeconds=899", &session), "ValidationError");
    assert_string_equal(assume(w, ann, "&Policy={}", &session), "MalformedPolicyDocument");
    assert_string_equal(assume(w, ann, "&SerialNumber=arn:aws:iam::1:mfa/ann", &session),
                        "ValidationError");
}

IN(who_may_assume_all_roles_needs_their_trust_all_the_same)
{
    struct world *w = *state;
    const struct rights_caller ann = {.kind = RIGHTS_USER, .name = "ann"};
    Weir__RoleSession session;
    (void)ask(w, "Action=CreateUser&UserName=ann");
    (void)ask(w, "Action=CreateRole&RoleName=reader&AssumeRolePolicyDocument={\"Statement\":{"
                 "\"Effect\":\"Allow\",\"Principal\":{\"AWS\":\"arn:aws:iam::111122223333:root\"},"
                 "\"Action\":\"sts:AssumeRole\"}}");
    assert_string_equal(assume(w, ann, "", &session), "AccessDenied");
    (void)ask(w, "Action=AttachUserPolicy&UserName=ann&PolicyArn=" RIGHTS_BUILTIN_ARN
                 "AdministratorAccess");
    assert_string_equal(assume(w, ann, "", &session), "");
    trust(w, "arn:aws:iam::111122223333:user/bob");
    assert_string_equal(assume(w, ann, "", &session), "AccessDenied");
}

IN(a_role_assumes_another_for_an_hour)
{
    struct world *w = *state;
    const struct rights_caller loader = {
        .kind = RIGHTS_SESSION, .name = "loader", .session = "x", .issued_ms = 1798000000000};
    Weir__RoleSession session;
#define TRUST                                                                                 \
    "&MaxSessionDuration=7200&AssumeRolePolicyDocument={\"Statement\":{\"Effect\":\"Allow\"," \
    "\"Principal\":{\"AWS\":\"arn:aws:iam::111122223333:role/loader\"},"                      \
    "\"Action\":\"sts:AssumeRole\"}}"
    (void)ask(w, "Action=CreateRole&RoleName=reader" TRUST);
    (void)ask(w, "Action=CreateRole&RoleName=loader" TRUST);
    assert_string_equal(assume(w, loader, "", &session), "");
    assert_string_equal(assume(w, loader, "&DurationSeconds=7200", &session), "ValidationError");
    /* Its sessions of before are over. */
    (void)ask(w, "Action=UpdateRole&RoleName=loader&RevokeSessions=true");
    assert_string_equal(assume(w, loader, "", &session), "AccessDenied");
}

#define CHAIN(actions)                                                                               \
    "&AssumeRolePolicyDocument={\"Statement\":{\"Effect\":\"Allow\",\"Principal\":\"*\",\"Action\":" \
    "[" actions "]}}"

IN(a_chain_of_roles_keeps_transitive_tags_and_the_source_identity)
{
    struct world *w = *state;
    char kind[] = "Kind", guest[] = "guest", team[] = "team", red[] = "red", *transitive[] = {kind};
    Weir__Tag first = WEIR__TAG__INIT, second = WEIR__TAG__INIT, *tags[] = {&first, &second};
    first.key = kind;
    first.value = guest;
    second.key = team;
    second.value = red;
    const struct rights_caller before = {.kind = RIGHTS_SESSION,
                                         .name = "reader",
                                         .session = "x",
                                         .issued_ms = 1798000000000,
                                         .tags = tags,
                                         .tag_count = 2,
                                         .transitive = transitive,
                                         .transitive_count = 1,
                                         .source_identity = "ann"};
    Weir__RoleSession session;
    (void)ask(w, "Action=CreateRole&RoleName=reader" CHAIN("\"sts:*\""));
    assert_string_equal(assume(w, before, "", &session), "");
    assert_string_equal(session.source, "ann");
    assert_int_equal(session.n_tags, 1);
    assert_string_equal(session.tags[0]->value, "guest");
    assert_int_equal(session.n_transitive, 1);
    assert_string_equal(assume(w, before,
                               "&SourceIdentity=ann&Tags.member.1.Key=team&"
                               "Tags.member.1.Value=blue&TransitiveTagKeys.member.1=TEAM",
                               &session),
                        "");
    assert_int_equal(session.n_transitive, 2);
    assert_string_equal(assume(w, before, "&SourceIdentity=bea", &session), "ValidationError");
    assert_string_equal(
        assume(w, before, "&Tags.member.1.Key=kind&Tags.member.1.Value=staff", &session),
        "InvalidParameterValue");
    assert_string_equal(assume(w, before, "&TransitiveTagKeys.member.1=none", &session),
                        "InvalidParameterValue");
    assert_string_equal(assume(w, before, "&ProvidedContexts.member.1.ProviderArn=x", &session),
                        "ValidationError");
    trust(w, "*"); /* what is inherited needs its actions, too */
    assert_string_equal(assume(w, before, "", &session), "AccessDenied");
}

IN(a_door_gets_a_policy_and_loses_it)
{
    struct world *w = *state;
#define PASSES                                                                             \
    "&PolicyDocument={\"Statement\":{\"Effect\":\"Allow\",\"Principal\":\"*\",\"Action\":" \
    "\"kinesis:Put*\",\"Resource\":\"*\"}}"
    const char *list = "Action=ListEndpointPolicies";
    assert_string_equal(ask(w, "Action=PutEndpointPolicy&EndpointId=vpce-1" PASSES), "");
    assert_non_null(strstr(ask(w, list), "<EndpointId>vpce-1</EndpointId>"));
    assert_string_equal(ask(w, "Action=PutEndpointPolicy&EndpointId=vpce%201" PASSES),
                        "ValidationError");
    assert_string_equal(ask(w, "Action=PutEndpointPolicy&EndpointId=vpce-1&PolicyDocument={}"),
                        "MalformedPolicyDocument");
    (void)ask(w, "Action=CreateUser&UserName=ann");
    assert_string_equal(ask_ann(w, "Action=PutEndpointPolicy&EndpointId=vpce-1"), "AccessDenied");
    (void)ask(w, "Action=PutEndpointPolicy&EndpointId=vpce-1&PolicyDocument=");
    assert_null(strstr(ask(w, list), "vpce-1"));
}

IN(policies_are_checked_for_what_is_hardly_meant)
{
    struct world *w = *state;
    (void)ask(w, "Action=CreateUser&UserName=ann");
    const char *before = ask(w, "Action=CheckPolicies");
    assert_non_null(strstr(before, "<Where>" ORDERS "</Where><Finding>this policy predates"));
    assert_non_null(strstr(before, "<FindingCount>1</FindingCount>"));
    (void)ask(w, "Action=PutUserPolicy&UserName=ann&PolicyName=p&PolicyDocument={\"Statement\":{"
                 "\"Effect\":\"Allow\",\"Action\":\"kinesis:PutRecrod\",\"Resource\":\"*\"}}");
    const char *found = ask(w, "Action=CheckPolicies");
    assert_non_null(strstr(found, "<Where>user ann, policy p</Where>"));
    assert_non_null(strstr(found, "no operation is called kinesis:PutRecrod"));
}

IN(a_team_manages_only_users_within_its_boundary)
{
    struct world *w = *state;
    ask(w, "Action=CreatePolicy&PolicyName=Read&PolicyDocument=" DOCUMENT);
    ask(w, "Action=CreateUser&UserName=ann");
    ask(w, "Action=CreateUser&UserName=free");
    assert_string_equal(
        ask(w, "Action=PutUserPolicy&UserName=ann&PolicyName=team&PolicyDocument={\"Statement\":"
               "{\"Effect\":\"Allow\",\"Action\":[\"iam:CreateUser\",\"iam:PutUserPolicy\"],"
               "\"Resource\":\"*\",\"Condition\":{\"StringEquals\":"
               "{\"iam:PermissionsBoundary\":\"" POLICY "\"}}}}"),
        "");
    assert_string_equal(ask_ann(w, "Action=CreateUser&UserName=bob"), "AccessDenied");
    assert_non_null(
        strstr(ask_ann(w, "Action=CreateUser&UserName=bob&PermissionsBoundary=" POLICY), "<User>"));
    assert_string_equal(
        ask_ann(w, "Action=PutUserPolicy&UserName=bob&PolicyName=p&PolicyDocument=" DOCUMENT), "");
    assert_string_equal(ask_ann(w, "Action=PutUserPolicy&UserName=free&PermissionsBoundary=" POLICY
                                   "&PolicyName=p&PolicyDocument=" DOCUMENT),
                        "AccessDenied");
}

/* ---- parameters ---- */

#define POLICY_OF(effect, action, more)                                                         \
    "{\"Version\":\"2012-10-17\",\"Statement\":{\"Effect\":\"" effect "\",\"Action\":\"" action \
    "\",\"Resource\":\"*\"" more "}}"
#define IF(test, key, value) ",\"Condition\":{\"" test "\":{\"" key "\":\"" value "\"}}"

static void expect_all(struct world *w, const char *const (*table)[2], size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (strstr(ask(w, table[i][0]), table[i][1]) == NULL) {
            fail_msg("%s: %s", table[i][0], w->text);
        }
    }
}

IN(a_parameter_is_followed_or_rejected)
{
    struct world *w = *state;
#define ENTITIES "Action=ListEntitiesForPolicy&PolicyArn=" POLICY
#define TAG      "Action=TagPolicy&PolicyArn=" POLICY "&Tags.member.1.Key="
#define LAMBDA   RIGHTS_BUILTIN_ARN "service-role/AWSLambdaKinesisExecutionRole"
    static const char *const table[][2] = {
        {"Action=CreatePolicy&PolicyName=Read&PolicyDocument=" DOCUMENT, "<Policy>"},
        {"Action=CreateUser&UserName=ann&Path=/team/", "<User>"},
        {"Action=CreateUser&UserName=bob&PermissionsBoundary=" POLICY, "<User>"},
        {"Action=AttachUserPolicy&UserName=ann&PolicyArn=" POLICY, ""},
        {"Action=AttachUserPolicy&UserName=ann&PolicyArn=" LAMBDA, ""},
        {"Action=AttachUserPolicy&UserName=ann&PolicyArn=a-name-and-not-an-arn", "ValidationError"},
        {"Action=CreateGroup&GroupName=g&PermissionsBoundary=" POLICY, "ValidationError"},
        {"Action=DeleteUser", "ValidationError"},
        {"Action=GetUser", "ValidationError"},
        {"Action=ListMFADevices&UserName=nobody", "NoSuchEntity"},
        {ENTITIES "&EntityFilter=Role", "<PolicyUsers></PolicyUsers>"},
        {ENTITIES "&EntityFilter=Users", "ValidationError"},
        {ENTITIES "&PolicyUsageFilter=PermissionsBoundary", "<PolicyUsers><member><UserName>bob"},
        {ENTITIES "&PathPrefix=/other/", "<PolicyUsers></PolicyUsers>"},
        {ENTITIES "&MaxItems=1", "<Marker>1/ann</Marker>"},
        {"Action=ListPolicies&PolicyUsageFilter=PermissionsBoundary",
         "<Policies><member><PolicyName>Read<"},
        {"Action=ListAttachedUserPolicies&UserName=ann&PathPrefix=/service-role/",
         "<AttachedPolicies><member><PolicyName>AWSLambda"},
        {"Action=ListAttachedUserPolicies&UserName=ann&MaxItems=1", "<IsTruncated>true"},
        {"Action=ListPolicyVersions&PolicyArn=" LAMBDA, "<VersionId>v1"},
        {"Action=GetPolicyVersion&VersionId=v2&PolicyArn=" LAMBDA, "NoSuchEntity"},
        {"Action=GetAccountAuthorizationDetails&Filter.member.1=AWSManagedPolicy",
         "<Path>/service-role/"},
        {TAG "a&Tags.member.2.Key=A", "InvalidInput"},
        {TAG "a!", "ValidationError"},
        {TAG "aws:a", "InvalidInput"},
        {TAG "a&Tags.member.2.Key=b", ""},
        {"Action=ListPolicyTags&MaxItems=1&Marker=00000000&PolicyArn=" POLICY,
         "<Tags><member><Key>b<"},
        {"Action=CreateRole&RoleName=r&MaxSigninSessionDuration=3600" CHAIN("\"sts:*\""),
         "ValidationError"},
        {"Action=CreateRole&RoleName=r" CHAIN("\"sts:*\""), "<Role>"},
        {"Action=GetRole&RoleName=r", "<RoleLastUsed>"},
    };
    expect_all(w, table, sizeof(table) / sizeof(table[0]));
}

IN(a_simulation_uses_all_that_it_is_given)
{
    struct world *w = *state;
#define SIMULATE "Action=SimulatePrincipalPolicy&PolicySourceArn=" ANN "&ActionNames.member.1="
#define PUT      SIMULATE "kinesis:PutRecord"
#define INPUT    "&PolicyInputList.member.1="
#define CONTEXT(key, value)                        \
    "&ContextEntries.member.1.ContextKeyName=" key \
    "&ContextEntries.member.1.ContextKeyValues.member.1=" value
    static const char *const table[][2] = {
        {"Action=CreateUser&UserName=ann", "<User>"},
        {"Action=PutUserPolicy&UserName=ann&PolicyName=p&PolicyDocument=" POLICY_OF(
             "Allow", "kinesis:Put*", ""),
         ""},
        {PUT, ">allowed<"},
        {PUT INPUT POLICY_OF("Deny", "kinesis:*", ""), "explicitDeny"},
        {PUT INPUT "{}", "InvalidInput"},
        {PUT "&PermissionsBoundaryPolicyInputList.member.1=" POLICY_OF("Allow", "iam:*", ""),
         "implicitDeny"},
        {PUT "&ResourcePolicy=" POLICY_OF("Deny", "kinesis:*", ",\"Principal\":\"*\""),
         "explicitDeny"},
        {SIMULATE "s3:GetObject" INPUT POLICY_OF("Allow", "s3:Get*", ""), ">allowed<"},
        {PUT INPUT POLICY_OF("Deny", "*", IF("Bool", "aws:SecureTransport", "false"))
             CONTEXT("aws:SecureTransport", "false"),
         "explicitDeny"},
        {PUT INPUT POLICY_OF("Deny", "*", IF("StringEquals", "aws:username", "bob"))
             CONTEXT("aws:username", "bob"),
         "explicitDeny"},
        {PUT INPUT POLICY_OF("Deny", "*", IF("ForAnyValue:StringEquals", "aws:TagKeys", "b"))
             CONTEXT("aws:TagKeys", "a") "&ContextEntries.member.1.ContextKeyValues.member.2=b",
         "explicitDeny"},
        {PUT "&ActionNames.member.2=iam:GetUser&MaxItems=1", "<IsTruncated>true"},
        {PUT "&ActionNames.member.2=iam:GetUser&Marker=00000000",
         "<EvaluationResults><member><EvalActionName>iam:"},
        {PUT "&CallerArn=arn:aws:iam::111122223333:user/bob", "InvalidInput"},
        {PUT "&ResourceHandlingOption=EC2-VPC-EBS", "ValidationError"},
        {SIMULATE "dynamodb:Scan&ResourceArns.member.1=leases", ":111122223333:table/leases<"},
    };
    expect_all(w, table, sizeof(table) / sizeof(table[0]));
}

IN(conditions_see_the_tags_of_users)
{
    struct world *w = *state;
    (void)ask(w, "Action=CreateUser&UserName=ann");
    (void)ask(w, "Action=CreateUser&UserName=bob&Tags.member.1.Key=team&Tags.member.1.Value=red");
    (void)ask(w, "Action=PutUserPolicy&UserName=ann&PolicyName=a&PolicyDocument=" POLICY_OF(
                     "Allow", "iam:*", IF("StringEquals", "iam:ResourceTag/team", "red")));
    (void)ask(w, "Action=PutUserPolicy&UserName=ann&PolicyName=b&PolicyDocument=" POLICY_OF(
                     "Deny", "iam:*", IF("ForAnyValue:StringEquals", "aws:TagKeys", "team")));
    assert_non_null(strstr(ask_ann(w, "Action=GetUser&UserName=bob"), "<User>"));
    assert_string_equal(ask_ann(w, "Action=GetUser"), "AccessDenied");
    assert_string_equal(ask_ann(w, "Action=UntagUser&UserName=bob&TagKeys.member.1=other"), "");
    assert_string_equal(ask_ann(w, "Action=UntagUser&UserName=bob&TagKeys.member.1=team"),
                        "AccessDenied");
}

/* Adds or replaces a key whose policy has this size. */
static void set_key_bytes(struct world *w, size_t bytes)
{
    Weir__RightsRow row = WEIR__RIGHTS_ROW__INIT;
    row.kind = WEIR__RIGHTS_ROW__KIND__KEY;
    row.trust = memset(test_calloc(bytes + 1, 1), ' ', bytes);
    assert_int_equal(rights_take(w->rights, &row), STATUS_OK);
    test_free(row.trust);
}

IN(permissions_do_not_outgrow_what_a_broker_can_load)
{
    struct world *w = *state;
#define ADD(name) "Action=PutUserPolicy&UserName=ann&PolicyName=" name "&PolicyDocument=" DOCUMENT
    (void)ask(w, "Action=CreateUser&UserName=ann");
    (void)ask(w, "Action=CreateRole&RoleName=reader" CHAIN("\"sts:*\""));
    size_t used = rights_row_bytes(rights_at(w->rights, WEIR__RIGHTS_ROW__KIND__USER, 0)) +
                  rights_row_bytes(rights_at(w->rights, WEIR__RIGHTS_ROW__KIND__ROLE, 0));
    set_key_bytes(w, RIGHTS_BYTES_MAX - used - 150); /* room for one policy */
    assert_string_equal(ask(w, ADD("a")), "");
    assert_string_equal(ask(w, ADD("b")), "LimitExceeded");
    assert_string_equal(ask(w, "Action=CreateUser&UserName=bob"), "LimitExceeded");
    assert_string_equal(ask(w, "Action=DeleteUserPolicy&UserName=ann&PolicyName=a"), "");
    assert_string_equal(ask(w, ADD("b")), "");

    set_key_bytes(w, RIGHTS_BYTES_MAX); /* as an older release allowed */
    assert_string_equal(ask(w, ADD("b")), "");
    assert_string_equal(ask(w, "Action=UpdateRole&RoleName=reader&RevokeSessions=true"), "");
    assert_string_equal(ask(w, "Action=DeleteUserPolicy&UserName=ann&PolicyName=b"), "");
    assert_string_equal(ask(w, ADD("b")), "LimitExceeded");
    rights_clear_keys(w->rights);
    assert_string_equal(ask(w, ADD("b")), "");
}

IN(policies_of_another_account_are_found)
{
    struct world *w = *state;
#define ON(arn)                                                                                 \
    "Action=PutUserPolicy&UserName=ann&PolicyName=p&PolicyDocument={\"Statement\":{\"Effect\":" \
    "\"Allow\",\"Action\":\"*\",\"Resource\":\"" arn "\"}}"
    static const char *const table[][2] = {
        {ON("arn:aws:kinesis:eu-west-1:111122223333:stream/a"), "2"},
        {ON("arn:aws:dynamodb:*:999988887777:table/a"), "2"},
        {ON("arn:aws-cn:kinesis:*:*:stream/a"), "2"},
        {ON("arn:aws:kinesis:us-*:111122223333:stream/a"), "1"},
        {ON("arn:aws:iam::aws:policy/*"), "1"},
        {ON("arn:aws:sqs:eu-west-1:999988887777:a"), "2"},
        {ON("arn:aws:logs:eu-west-1:999988887777:a"), "1"},
    };
    (void)ask(w, "Action=CreateUser&UserName=ann");
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
        assert_string_equal(ask(w, table[i][0]), "");
        const char *count = strstr(ask(w, "Action=CheckPolicies"), "<FindingCount>");
        assert_int_equal(count[strlen("<FindingCount>")], table[i][1][0]);
    }
    (void)ask(w, "Action=CreateRole&RoleName=reader" CHAIN("\"sts:*\""));
    trust(w, "arn:aws:iam::999988887777:root");
    assert_non_null(strstr(ask(w, "Action=CheckPolicies"), "role reader, trust policy"));
}
