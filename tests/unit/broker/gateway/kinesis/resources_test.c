/* Policies of streams, as they are put. */
#include "tests/support/test.h"
#include "tests/unit/broker/gateway/kinesis/testbed.h"

#define ACCOUNT "000000000000"
#define STREAM  "arn:aws:kinesis:us-east-1:" ACCOUNT ":stream/s"

static void take_user(struct testbed *f, char *name)
{
    char full[] = RIGHTS_BUILTIN_ARN "WeirFullAccess", *attached = full;
    Weir__RightsRow row = WEIR__RIGHTS_ROW__INIT;
    row.kind = WEIR__RIGHTS_ROW__KIND__USER;
    row.name = name;
    row.attached = &attached;
    row.n_attached = 1;
    assert_int_equal(rights_take(f->rights, &row), STATUS_OK);
}

/* What is said of a denial of this user. */
static const char *denied(struct testbed *f, const char *user)
{
    assert_int_equal(testbed_call(f, "PutResourcePolicy",
                                  "{\"ResourceARN\":\"" STREAM "\",\"Policy\":\"{"
                                  "\\\"Version\\\":\\\"2012-10-17\\\",\\\"Statement\\\":{"
                                  "\\\"Effect\\\":\\\"Deny\\\",\\\"Action\\\":\\\"kinesis:*\\\","
                                  "\\\"Resource\\\":\\\"" STREAM "\\\",\\\"Principal\\\":{"
                                  "\\\"AWS\\\":\\\"arn:aws:iam::" ACCOUNT ":user/%s\\\"}}}\"}",
                                  user),
                     400);
    return f->answer;
}

TEST(a_denial_of_a_user_who_does_not_exist_is_refused_with_the_nearest)
{
    static const struct testbed_shard shard = {.last = 0xff,
                                               .phase = WEIR__SHARD_PHASE__SHARD_ACTIVE};
    static const char meant[] = "did you mean \\\"arn:aws:iam::" ACCOUNT ":user/bob\\\"?";
    char caller[] = "", ann[] = "ann", bob[] = "bob";
    struct testbed f;
    testbed_open(&f);
    testbed_shards(&f, &shard, 1);
    take_user(&f, caller);
    take_user(&f, ann);
    take_user(&f, bob);
    rights_set_version(f.rights, 1);
    assert_non_null(strstr(denied(&f, "Bob"), meant));
    assert_non_null(strstr(denied(&f, "bop"), meant));
    assert_non_null(strstr(denied(&f, "team/bob"), meant));
    assert_non_null(strstr(denied(&f, "somebody-else"), "there is no user"));
    assert_null(strstr(denied(&f, "somebody-else"), "did you mean"));
    assert_non_null(strstr(denied(&f, "bob "), ":user/NAME")); /* no other check is before it */
    testbed_close(&f);
}
