#include "lib/iam/iam.h"

#include <stdio.h>
#include <stdlib.h>

#include "tests/support/test.h"

#include "lib/aws/api.h"
#include "lib/iam/internal.h"

/* ---- documents ---- */

static struct iam_policy *compile(const char *text)
{
    struct iam_policy *policy = NULL;
    struct error error;
    if (iam_compile(bytes_of_string(text), IAM_INLINE, &policy, &error) != STATUS_OK) {
        fail_msg("%s", error.text);
    }
    return policy;
}

static enum status compile_many(const char *statement, unsigned count, struct error *error)
{
    struct buf text = {0};
    struct iam_policy *policy = NULL;
    assert_int_equal(buf_append(&text, "{\"Statement\":[", 14), STATUS_OK);
    for (unsigned i = 0; i < count; i++) {
        assert_int_equal(buf_append(&text, ",", i > 0), STATUS_OK);
        assert_int_equal(buf_append(&text, statement, strlen(statement)), STATUS_OK);
    }
    assert_int_equal(buf_append(&text, "]}", 2), STATUS_OK);
    enum status status = iam_compile(buf_bytes(&text), IAM_RESOURCE, &policy, error);
    iam_policy_free(policy);
    buf_release(&text);
    return status;
}

TEST(a_document_has_a_hundred_statements_at_most)
{
    static const char statement[] =
        "{\"Effect\":\"Allow\",\"Principal\":\"*\",\"Action\":\"kinesis:PutRecord\"}";
    struct error error;
    assert_int_equal(compile_many(statement, 100, &error), STATUS_OK);
    assert_int_equal(compile_many(statement, 101, &error), STATUS_INVALID);
    assert_string_equal(error.text, "there are more than 100 statements");
}

TEST(blanks_do_not_count_towards_a_documents_length)
{
    char text[10000];
    struct iam_policy *policy = NULL;
    struct error error;
    static const char whole[] =
        "{\"Statement\":{\"Effect\":\"Allow\",\"Action\":\"kinesis:*\",\"Resource\":\"*\"}}";
    (void)snprintf(text, sizeof(text), "%*s%s", 7000, "", whole);
    assert_int_equal(iam_compile(bytes_of_string(text), IAM_MANAGED, &policy, &error), STATUS_OK);
    iam_policy_free(policy);
    memset(text, 'x', 7000);
    assert_int_equal(iam_compile(bytes_of_string(text), IAM_MANAGED, &policy, &error),
                     STATUS_INVALID);
    assert_string_equal(error.text, "it is longer than 6144 characters");
}

TEST(malformed_statements_about_queues_that_earlier_releases_stored_fail_closed)
{
    struct iam_policy *policy = compile(
        "{\"Statement\":[{\"Effect\":\"Allow\",\"Action\":[\"kinesis:*\",\"sqs:Delete*\"],\"Resource\":\"*\"},"
        "{\"Effect\":\"Allow\",\"Action\":\"sqs:*\",\"Resource\":\"https://sqs/jobs\"},"
        "{\"Effect\":\"Deny\",\"Action\":\"sqs:DeleteQueue\",\"Resource\":\"*\",\"Condition\":{\"Odd\":1}}]}");
    static const struct {
        const char *action;
        enum iam_why why;
    } cases[] = {{"kinesis:PutRecord", IAM_ALLOWED},
                 {"sqs:DeleteMessage", IAM_ALLOWED},
                 {"sqs:SendMessage", IAM_MISSING},
                 {"sqs:DeleteQueue", IAM_EXPLICIT}};
    const struct iam_policy *list = policy;
    const struct iam_policies policies = {.of[IAM_OF_IDENTITY] = {&list, 1}};
    const struct iam_caller user = {.kind = IAM_USER};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        const struct iam_question question = {&user, bytes_of_string(cases[i].action),
                                              .resource = bytes_of_string("*")};
        assert_int_equal(iam_decide(&policies, &question).why, cases[i].why);
    }
    iam_policy_free(policy);
}

static bool holds_for(const char *condition, enum iam_caller_kind kind, const char *name)
{
    char text[512];
    (void)snprintf(text, sizeof(text),
                   "{\"Version\":\"2012-10-17\",\"Statement\":{\"Effect\":\"Allow\","
                   "\"Action\":\"kinesis:*\",\"Resource\":\"*\",\"Condition\":%s}}",
                   condition);
    struct iam_policy *policy = compile(text);
    const struct iam_policy *list = policy;
    const struct iam_policies policies = {.of[IAM_OF_IDENTITY] = {&list, 1}};
    const struct iam_caller caller = {kind, bytes_of_string("111122223333"),
                                      .name = bytes_of_string(name)};
    const struct iam_question question = {&caller, bytes_of_string("kinesis:PutRecord"),
                                          .resource = bytes_of_string("*")};
    bool is_allowed = iam_decide(&policies, &question).is_allowed;
    iam_policy_free(policy);
    return is_allowed;
}

TEST(the_principal_type_tells_users_from_roles)
{
    static const char user[] = "{\"StringEquals\":{\"aws:PrincipalType\":\"User\"}}";
    static const char role[] = "{\"StringEquals\":{\"aws:PrincipalType\":\"AssumedRole\"}}";
    assert_true(holds_for(user, IAM_USER, "ann"));
    assert_false(holds_for(user, IAM_ASSUMED, ""));
    assert_true(holds_for(role, IAM_ASSUMED, ""));
    assert_false(holds_for(role, IAM_USER, "ann"));
}

TEST(a_variable_in_a_numeric_condition_must_hold_a_number)
{
    static const char less[] =
        "{\"NumericLessThan\":{\"aws:PrincipalAccount\":\"${aws:username}\"}}";
    assert_true(holds_for(less, IAM_USER, "1000000000000"));
    assert_false(holds_for(less, IAM_USER, "3"));
    assert_false(holds_for(less, IAM_USER, "ann"));
    assert_false(holds_for(less, IAM_ASSUMED, ""));
}

TEST(every_operation_of_the_interface_is_known)
{
    struct arena arena = {0};
    for (unsigned i = 0; i < API_OPERATIONS; i++) {
        struct template pattern;
        struct template_rules rules = {.is_wild = true, .is_folded = true};
        assert_int_equal(template_compile(&arena, bytes_of_string(api_operations[i].action), rules,
                                          &pattern, NULL),
                         STATUS_OK);
        if (actions_about(&pattern) == ACTIONS_TYPO) {
            fail_msg("%s is missing in broker/gateway/kinesis/actions.def",
                     api_operations[i].action);
        }
    }
    arena_release(&arena);
}

/* ---- patterns ---- */

static bool matches(const char *pattern, const char *text)
{
    struct arena arena = {0};
    static struct subject subject;
    struct template compiled;
    assert_int_equal(template_compile(&arena, bytes_of_string(pattern),
                                      (struct template_rules){.is_wild = true}, &compiled, NULL),
                     STATUS_OK);
    subject_set(&subject, bytes_of_string(text), false);
    bool found = template_matches(compiled.tokens, compiled.count, &subject);
    arena_release(&arena);
    return found;
}

TEST(a_star_is_any_text_and_a_question_mark_one_character)
{
    assert_true(matches("*", "") && matches("", "") && matches("a*", "a") && matches("*a", "a"));
    assert_true(matches("*b*b", "abab") && matches("a*?c", "abbc") && matches("?-?", "ä-€"));
    assert_true(matches("*?", "€") && matches("*€*", "a€b") && matches("a**b", "ab"));
    assert_false(matches("?", "") || matches("*??", "€") || matches("a*a", "a") ||
                 matches("", "a"));
    assert_false(matches("*b*b", "aba") || matches("a*?c", "ac") || matches("A", "a"));
}

TEST(patterns_work_up_to_the_longest_text)
{
    char text[TEMPLATE_TEXT_MAX + 1] = {0}, pattern[TEMPLATE_TEXT_MAX + 8] = {0};
    memset(text, 'a', TEMPLATE_TEXT_MAX);
    for (size_t size = TEMPLATE_TEXT_MAX; size > TEMPLATE_TEXT_MAX - 70; size--) {
        text[size] = '\0';
        (void)snprintf(pattern, sizeof(pattern), "*%s", text);
        assert_true(matches(pattern, text));
        (void)snprintf(pattern, sizeof(pattern), "*%s*?", text);
        assert_false(matches(pattern, text));
    }
}

/* ---- decisions ---- */

static struct iam_decision decide(const struct iam_policy *policy, const char *resource)
{
    const struct iam_caller ann = {.kind = IAM_USER,
                                   .account = bytes_of_string("111122223333"),
                                   .arn = bytes_of_string("arn:aws:iam::111122223333:user/ann"),
                                   .name = bytes_of_string("ann")};
    const struct iam_question question = {.caller = &ann,
                                          .action = bytes_of_string("kinesis:PutRecord"),
                                          .resource = bytes_of_string(resource)};
    const struct iam_policies policies = {.of = {[IAM_OF_IDENTITY] = {&policy, 1}}};
    return iam_decide(&policies, &question);
}

TEST(a_decision_names_its_statement_and_says_how_long_it_holds)
{
    struct iam_policy *policy =
        compile("{\"Version\":\"2012-10-17\",\"Statement\":["
                "{\"Sid\":\"Own\",\"Effect\":\"Allow\",\"Action\":\"kinesis:*\",\"Resource\":"
                "\"arn:aws:kinesis:*:*:stream/${aws:username}\"},"
                "{\"Sid\":\"Tls\",\"Effect\":\"Deny\",\"Action\":\"*\",\"Resource\":"
                "\"arn:aws:kinesis:*:*:stream/x\",\"Condition\":{\"Bool\":{\"aws:SecureTransport\":"
                "false}}}]}");
    struct iam_decision decision = decide(policy, "arn:aws:kinesis:r:1:stream/ann");
    assert_true(decision.is_allowed && decision.is_lasting && decision.policy == policy);
    assert_int_equal(decision.statement, 0);
    assert_true(bytes_equal(iam_statement_id(policy, 0), bytes_of_string("Own")));
    decision = decide(policy, "arn:aws:kinesis:r:1:stream/x"); /* asks for SecureTransport */
    assert_false(decision.is_allowed || decision.is_lasting);
    iam_policy_free(policy);
}

TEST(what_is_too_long_to_be_judged_is_denied)
{
    struct iam_policy *policy = compile(
        "{\"Statement\":{\"Effect\":\"Allow\",\"Action\":\"kinesis:*\",\"Resource\":\"*\"}}");
    char resource[TEMPLATE_TEXT_MAX + 2] = {0};
    memset(resource, 'a', TEMPLATE_TEXT_MAX);
    assert_true(decide(policy, resource).is_allowed);
    resource[TEMPLATE_TEXT_MAX] = 'a';
    struct iam_decision decision = decide(policy, resource);
    assert_false(decision.is_allowed);
    assert_int_equal(decision.why, IAM_UNJUDGED);
    iam_policy_free(policy);
}

/* ---- advice ---- */

static void note(void *context, uint32_t statement, const char *text)
{
    (void)snprintf(context, IAM_ADVICE_BYTES, "%u %s", statement, text);
}

TEST(what_is_hardly_meant_is_told)
{
#define STATEMENT(effect, more) \
    "{\"Statement\":{\"Effect\":\"" effect "\",\"Resource\":\"*\"," more "}}"
#define IF_SO(condition) "\"Action\":\"kinesis:*\",\"Condition\":" condition
    static const struct {
        const char *policy, *says; /* "": nothing */
    } table[] = {
        {STATEMENT("Allow", "\"Action\":\"kinesis:PutRecord\""), ""},
        {STATEMENT("Allow", "\"Action\":\"kinesis:PutRecrod\""),
         "no operation is called kinesis:PutRecrod"},
        {STATEMENT("Deny", IF_SO("{\"NotIpAddress\":{\"aws:SourceIp\":\"10.0.0.0/8\"}}")),
         "also denies requests through a VPC endpoint"},
        {STATEMENT("Allow", IF_SO("{\"NotIpAddress\":{\"aws:SourceIp\":\"10.0.0.0/8\"}}")), ""},
        {STATEMENT("Deny", IF_SO("{\"NotIpAddress\":{\"aws:SourceIp\":\"10.0.0.0/8\"},"
                                 "\"Null\":{\"aws:SourceIp\":\"false\"}}")),
         ""},
        {STATEMENT("Allow", IF_SO("{\"StringLike\":{\"aws:UserAgent\":\"x*\"}}")),
         "aws:UserAgent is set by the client"},
        {STATEMENT("Allow", IF_SO("{\"ForAllValues:StringEquals\":{\"aws:TagKeys\":\"x\"}}")),
         "true of a request without aws:TagKeys"},
        {STATEMENT("Allow", IF_SO("{\"StringEquals\":{\"aws:PrincipalOrgID\":\"o-1\"}}")),
         "no request here has the condition key aws:PrincipalOrgID"},
        {STATEMENT("Deny", IF_SO("{\"Bool\":{\"awss:SecureTransport\":\"false\"}}")),
         "no request here has the condition key awss:SecureTransport"},
    };
    for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
        char said[IAM_ADVICE_BYTES] = "";
        struct iam_policy *policy = compile(table[i].policy);
        iam_advise(policy, note, said);
        assert_non_null(strstr(said, table[i].says));
        assert_int_equal(said[0] == '\0', table[i].says[0] == '\0');
        iam_policy_free(policy);
    }
}
