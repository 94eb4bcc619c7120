#include "lib/iam/rights/journal.h"

#include <stdio.h>

#include "tests/support/test.h"

enum { MINUTE = 60000 };
#define NOW UINT64_C(1798000000000)

static struct rights_journal *journal;
static struct json line;

/* Whether there is a line for it. */
static bool take(const char *action, const char *name, bool is_allowed, uint64_t now_ms)
{
    const struct rights_request request = {.caller = {.kind = RIGHTS_USER, .name = name},
                                           .action = action,
                                           .resource = "arn:aws:kinesis:us-east-1:1:stream/s",
                                           .account = "111122223333",
                                           .region = "us-east-1",
                                           .now_ms = now_ms};
    const struct iam_decision decision = {.is_allowed = is_allowed,
                                          .why = is_allowed ? IAM_ALLOWED : IAM_MISSING,
                                          .source = IAM_OF_IDENTITY};
    json_release(&line);
    line = (struct json){.compact = true};
    return rights_journal_take(journal, &request, &decision, &line);
}

static bool says(const char *text)
{
    assert_int_equal(buf_append(&line.out, "", 1), STATUS_OK);
    return strstr((const char *)line.out.data, text) != NULL;
}

static int begin(void **state)
{
    (void)state;
    journal = rights_journal_new();
    return 0;
}

static int end(void **state)
{
    (void)state;
    json_release(&line);
    rights_journal_free(journal);
    return 0;
}

TEST_IN(begin, end, equal_refusals_have_a_line_a_minute)
{
    assert_true(take("kinesis:PutRecord", "ann", false, NOW));
    assert_true(says("\"errorCode\":\"AccessDenied\""));
    assert_true(says("\"eventTime\":\"2026-12-23T"));
    assert_true(says("\"eventName\":\"PutRecord\""));
    assert_false(take("kinesis:PutRecord", "ann", false, NOW + 1));
    assert_false(take("kinesis:PutRecord", "ann", false, NOW + MINUTE - 1));
    assert_true(take("kinesis:PutRecord", "bob", false, NOW + 1));
    assert_true(take("kinesis:PutRecord", "ann", false, NOW + MINUTE));
    assert_true(says("\"unsaid\":2"));
}

TEST_IN(begin, end, equal_uses_have_a_line_a_day_and_changes_always)
{
    assert_true(take("kinesis:PutRecord", "ann", true, NOW));
    assert_false(take("kinesis:PutRecord", "ann", true, NOW + 1));
    assert_true(take("kinesis:PutRecord", "ann", true, NOW + (uint64_t)24 * 60 * MINUTE));
    for (int i = 0; i < 3; i++) {
        assert_true(take("kinesis:DeleteStream", "ann", true, NOW));
        assert_true(take("iam:PutUserPolicy", "ann", true, NOW));
    }
}

/* Else whoever tries names would push out all other lines. */
TEST_IN(begin, end, refusals_have_a_limit)
{
    unsigned lines = 0;
    for (unsigned i = 0; i < 5000; i++) {
        char name[16];
        (void)snprintf(name, sizeof(name), "u%u", i);
        lines += take("kinesis:PutRecord", name, false, NOW);
    }
    assert_int_equal(lines, 1000);
    assert_true(take("kinesis:PutRecord", "ann", false, NOW + MINUTE));
}
