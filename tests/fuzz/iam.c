/* Policies that anybody may hand in: read as every kind, then asked; and files of cases. */
#include "lib/iam/iam.h"
#include "lib/iam/cases.h"
#include "tests/fuzz/fuzz.h"

static void ask(const struct iam_policy *policy)
{
    const struct bytes address = bytes_of_string("10.0.0.1");
    const struct iam_fact facts[] = {{.key = IAM_SOURCE_IP, .values = &address, .count = 1}};
    const struct iam_caller caller = {
        .kind = IAM_ASSUMED,
        .account = bytes_of_string("111122223333"),
        .arn = bytes_of_string("arn:aws:sts::111122223333:assumed-role/a/b"),
        .role = bytes_of_string("arn:aws:iam::111122223333:role/a")};
    const struct iam_question question = {
        .caller = &caller,
        .action = bytes_of_string("kinesis:PutRecord"),
        .resource = bytes_of_string("arn:aws:kinesis:us-east-1:111122223333:stream/orders"),
        .facts = facts,
        .fact_count = 1};
    for (unsigned i = 0; i < IAM_SOURCES; i++) {
        struct iam_policies policies = {0};
        policies.of[i] = (struct iam_list){&policy, 1};
        struct iam_decision decision = iam_decide(&policies, &question);
        CHECK(!decision.is_allowed || i == IAM_OF_RESOURCE || i == IAM_OF_IDENTITY);
        CHECK(decision.policy == NULL || decision.policy == policy);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes text = bytes_of(data, size);
    struct error error;
    for (unsigned kind = 0; kind < IAM_KINDS; kind++) {
        struct iam_policy *policy = NULL;
        if (iam_compile(text, (enum iam_kind)kind, &policy, &error) == STATUS_OK) {
            ask(policy);
            iam_policy_free(policy);
        }
    }
    struct buf lines = {0};
    struct iam_tally tally = {0};
    status_ignore(iam_run_cases(text, &lines, &tally, &error), "any answer will do");
    buf_release(&lines);
    return 0;
}
