/* Up to release 1.3, some actions of an operation needed no Allow (operations.def). This finds who
 * relies on that: it writes the policy that keeps those rights after the upgrade, and names the callers
 * for whom no such policy is enough.
 *
 * Pure. Use it on the thread of its `rights`, which must not change meanwhile. */
#pragma once

#include "lib/access/access.h"

#define IMPLIED_POLICY "implied-before-2.0" /* the name of that inline policy */

struct implied_survey;

/* Surveys all users and roles, and the group of certificates. Everything lives in the arena; if that
 * has failed, so has the survey. NULL: out of memory. */
struct implied_survey *implied_survey_new(struct rights *rights, const char *account,
                                          struct arena *arena);
/* A resource's policy can grant an operation too. `service` is "kinesis:", "sqs:" or "sns:". */
void implied_add_policy(struct implied_survey *survey, const char *service, const char *text,
                        enum iam_kind kind);
/* Says that the cluster has a DirectPut stream. */
void implied_add_firehose_stream(struct implied_survey *survey);

/* The callers, from 0 on; NULL after the last. */
const Weir__RightsRow *implied_caller(const struct implied_survey *survey, size_t index);

/* The JSON of a caller's policy, or NULL if it needs none. It allows actions only as part of the
 * operations that the caller has now. Whoever may create a queue may so still name any dead-letter
 * queue, but gets no sqs:SendMessage of its own:
 *
 *   {"Effect": "Allow", "Action": ["sqs:SendMessage"], "Resource": "*",
 *    "Condition": {"StringEquals": {"weir:Operation": ["sqs:CreateQueue"]}}}
 *
 * It is part of the replicated state, so it must stay the same in later releases. */
const char *implied_policy(struct implied_survey *survey, size_t index);

/* An implied action that another policy may not admit. The texts are static. */
struct implied_stop {
    const char *operation, *action;
    const char *when; /* "with tags"; may be empty */
    const Weir__RightsRow
        *limit; /* a key or an endpoint; NULL: the caller's permissions boundary */
};
/* Visits each action once. */
void implied_each_stop(struct implied_survey *survey, size_t index,
                       void (*visit)(void *context, const struct implied_stop *stop),
                       void *context);
