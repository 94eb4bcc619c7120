#include "apps/console/request/sso.h"
#include "base/cleanup.h"
#include "base/split.h"
#include "tests/support/test.h"

static const struct node *claims_of(struct arena *arena, const char *text)
{
    const struct node *root = NULL;
    struct error error;
    assert_int_equal(node_parse(arena, bytes_of_string(text), 4, &root, &error), STATUS_OK);
    return root;
}

TEST(what_the_provider_sees_differs_from_the_verifier_and_between_flows)
{
    struct sso_flow one, other;
    sso_flow_derive(bytes_of_string("a"), &one);
    sso_flow_derive(bytes_of_string("b"), &other);
    const char *values[] = {one.state,   one.nonce,   one.verifier,   one.challenge,
                            other.state, other.nonce, other.verifier, other.challenge};
    for (size_t i = 0; i < sizeof(values) / sizeof(values[0]); i++) {
        assert_int_equal(strcspn(values[i], "+/="), 43);
        for (size_t k = 0; k < i; k++) {
            assert_string_not_equal(values[i], values[k]);
        }
    }
}

TEST(roles_are_read_as_people_type_them)
{
    struct sso_roles roles;
    struct error error;
    assert_int_equal(sso_roles_parse(" data team = team/writer,/ops=admin, viewer", &roles, &error),
                     STATUS_OK);
    assert_int_equal(roles.count, 3);
    assert_true(bytes_are(roles.list[0].group, "data team") &&
                bytes_are(roles.list[0].role, "team/writer"));
    assert_true(bytes_are(roles.list[1].group, "/ops") && bytes_are(roles.list[1].role, "admin"));
    assert_true(roles.list[2].group.size == 0 && bytes_are(roles.list[2].role, "viewer"));
    static const char *const wrong[] = {"ops=", "=admin", "a,,b", "ops admin",
                                        "ops=admin dev=viewer"};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        assert_int_equal(sso_roles_parse(wrong[i], &roles, &error), STATUS_INVALID);
    }
}

TEST(any_person_gets_a_valid_session_name)
{
    static const char *const cases[][2] = {
        {"{\"sub\": \"1\", \"email\": \"j\\u00f6rg@example.org\"}", "j-rg@example.org"},
        {"{\"sub\": \"1\", \"email\": \"\", \"preferred_username\": \"Ann\\nLee\"}", "Ann-Lee"},
        {"{\"sub\": \"1\", \"email\": null}", "1-"},
        {"{\"email\": \"a@b\", \"email_verified\": false, \"preferred_username\": \"ann\"}", "ann"},
        {"{\"sub\": \"12\", \"email\": \"a@b\", \"email_verified\": \"false\", \"preferred_username\": \"a@b\"}",
         "12"},
        {"{\"sub\": \"auth0|0123456789012345678901234567890123456789012345678901234567890\"}",
         "auth0-0123456789012345678901234567890123456789012345678901234567"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
        char name[SSO_NAME_BYTES];
        sso_session_name(claims_of(&arena, cases[i][0]), name);
        assert_string_equal(name, cases[i][1]);
    }
}
