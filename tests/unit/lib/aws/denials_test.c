#include "lib/aws/denials.h"

#include <stdio.h>

#include "tests/support/test.h"

static const struct policy_place place = {.account = "000000000000",
                                          .resource =
                                              "arn:aws:kinesis:us-east-1:000000000000:stream/mine"};

/* What is said of a statement with these elements; "": nothing. */
static const char *said(const char *elements)
{
    static struct error error;
    char document[512];
    (void)snprintf(document, sizeof(document), "{\"Statement\": [{\"Effect\": \"Allow\"}, {%s}]}",
                   elements);
    error.text[0] = '\0';
    struct arena arena = {0};
    enum status status = denials_check(&arena, bytes_of_string(document), &place, &error);
    arena_release(&arena);
    assert_true(status == (error.text[0] == '\0' ? STATUS_OK : STATUS_INVALID));
    return error.text;
}

#define DENY(more) "\"Effect\": \"Deny\", " more

TEST(a_denial_that_can_match_nobody_is_refused_with_what_would_be_right)
{
    static const struct {
        const char *elements, *word;
    } cases[] = {
        {DENY("\"Principal\": {\"AWS\": \"bob\"}"), "\"arn:aws:iam::000000000000:user/NAME\""},
        {DENY("\"Principal\": {\"AWS\": \"arn:aws:iam::000000000000:user/bob \"}"), "is invalid"},
        {DENY("\"Principal\": {\"AWS\": \"arn:aws:iam::000000000000:User/bob\"}"), "is invalid"},
        {DENY("\"Principal\": {\"AWS\": [\"*\", \"arn:aws:iam::000000000000:user/\"]}"), "invalid"},
        {DENY("\"Principal\": {\"aws\": \"*\"}"), "{\"AWS\": ...}"},
        {DENY("\"NotPrincipal\": {\"Service\": \"lambda.amazonaws.com\"}"), "{\"AWS\": ...}"},
        {DENY("\"Principal\": {\"AWS\": \"arn:aws:iam::123456789012:user/bob\"}"),
         "the account here is 000000000000"},
        {DENY("\"Principal\": {\"AWS\": \"123456789012\"}"), "another account"},
        {DENY("\"Principal\": \"*\", \"Resource\": "
              "\"arn:aws:kinesis:us-east-1:000000000000:stream/another\""),
         "stream/mine"},
        {DENY("\"Principal\": \"*\", \"Resource\": [\"arn:aws:kinesis:*:*:stream/other\"]"),
         "stream/mine"},
        {DENY("\"Principal\": \"*\", \"Resource\": "
              "\"arn:aws:kinesis:eu-west-1:000000000000:stream/mine\""),
         "stream/mine"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const char *text = said(cases[i].elements);
        if (strstr(text, cases[i].word) == NULL || strstr(text, "statement 2") == NULL) {
            fail_msg("case %zu: %s", i, text);
        }
    }
}

TEST(a_denial_that_can_match_is_taken)
{
    static const char *const cases[] = {
        DENY("\"Principal\": \"*\""),
        DENY("\"Principal\": {\"AWS\": [\"000000000000\", \"arn:aws:iam::000000000000:root\"]}"),
        DENY("\"Principal\": {\"AWS\": \"arn:aws:iam::000000000000:user/team/bob@example.com\"}"),
        DENY("\"Principal\": {\"AWS\": \"arn:aws:sts::000000000000:assumed-role/r/session\"}"),
        DENY("\"Resource\": \"*\""),
        DENY("\"Resource\": \"arn:aws:kinesis:us-east-1:000000000000:stream/mine\""),
        DENY("\"Resource\": \"arn:aws:kinesis:*:*:stream/mi*\""),
        DENY("\"Resource\": \"arn:aws:kinesis:*:*:stream/mine/consumer/a:1\""),
        DENY("\"Resource\": \"arn:aws:kinesis:us-east-1:000000000000:stream/mine/consumer/*\""),
        DENY("\"Resource\": [\"arn:aws:kinesis:::stream/x\", \"*/consumer/a:1\"]"),
        /* What only allows may be about anybody: it is for other accounts. */
        "\"Effect\": \"Allow\", \"Principal\": {\"AWS\": \"123456789012\"}",
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        assert_string_equal(said(cases[i]), "");
    }
}

static const char *only_bob(const void *users, struct bytes name)
{
    return name.size == strlen("bob") ? users : NULL;
}

TEST(a_denial_of_a_user_who_does_not_exist_names_who_was_probably_meant)
{
    const struct policy_place known = {.account = place.account,
                                       .resource = place.resource,
                                       .user_like = only_bob,
                                       .users = "bob"};
    static const struct {
        const char *principal, *text;
    } cases[] = {
        {"*", ""},
        {"000000000000", ""},
        {"arn:aws:iam::000000000000:root", ""},
        {"arn:aws:iam::000000000000:role/reader", ""},
        {"arn:aws:iam::000000000000:user/bob", ""},
        {"arn:aws:iam::000000000000:user/Bob",
         "there is no user \"Bob\"; did you mean \"arn:aws:iam::000000000000:user/bob\"?"},
        {"arn:aws:iam::000000000000:user/somebody", "there is no user \"somebody\""},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct error error = {0};
        enum status status = principal_check(bytes_of_string(cases[i].principal), &known, &error);
        assert_int_equal(status, cases[i].text[0] == '\0' ? STATUS_OK : STATUS_INVALID);
        assert_string_equal(error.text, cases[i].text);
    }
}
