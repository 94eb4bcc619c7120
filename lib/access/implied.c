#include "lib/access/implied.h"

#include <string.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/json.h"
#include "lib/access/private.h"
#include "lib/iam/rights/accounts.h"
#include "lib/iam/rights/key_row.h"
#include "lib/iam/rights/survey.h"

enum { IMPLIED_MAX = 128 };

/* What other policies than its own do for one caller and one implied action. */
struct outside {
    bool grants_operation;
    const Weir__RightsRow *limit; /* the first key or endpoint that may not admit the action */
};

/* Each policy is compiled once for all callers. */
struct implied_survey {
    struct rights *rights;
    struct arena *arena;
    struct access_implied implied[IMPLIED_MAX];
    size_t implied_count, caller_count;
    const Weir__RightsRow **rows;
    struct iam_caller *callers;
    struct iam_admission *operation, *action; /* by caller, for the policy at hand */
    struct outside *outside;                  /* by implied action, then by caller */
    bool has_firehose_stream;
};

/* ---- the callers ---- */

static void add_implied(void *context, const struct access_implied *implied)
{
    struct implied_survey *s = context;
    for (size_t i = 0; i < s->implied_count; i++) {
        if (strcmp(s->implied[i].operation, implied->operation) == 0 &&
            strcmp(s->implied[i].action, implied->action) == 0) {
            return;
        }
    }
    CHECK(s->implied_count < IMPLIED_MAX);
    s->implied[s->implied_count++] = *implied;
}

static struct iam_caller caller_of(const Weir__RightsRow *row, const char *account,
                                   struct arena *arena)
{
    bool is_role = row->kind == WEIR__RIGHTS_ROW__KIND__ROLE;
    struct iam_caller caller = {.kind = IAM_USER,
                                .account = bytes_of_string(account),
                                .arn =
                                    arena_format(arena, "arn:aws:iam::%s:%s%s%s", account,
                                                 is_role ? "role" : "user", row->path, row->name)};
    if (is_role) {
        caller.kind = IAM_ASSUMED;
        caller.role = caller.arn;
        caller.arn = arena_format(arena, "arn:aws:sts::%s:assumed-role/%s/", account, row->name);
    }
    return caller;
}

/* Other groups than that of certificates show in their members. */
static void take_callers(struct implied_survey *s, const char *account)
{
    const Weir__RightsRow *row;
    for (Weir__RightsRow__Kind kind = WEIR__RIGHTS_ROW__KIND__USER;
         kind <= WEIR__RIGHTS_ROW__KIND__ROLE; kind++) {
        for (size_t i = 0; (row = rights_at(s->rights, kind, i)) != NULL; i++) {
            if (kind != WEIR__RIGHTS_ROW__KIND__GROUP ||
                strcmp(row->name, RIGHTS_CERTIFICATES) == 0) {
                s->callers[s->caller_count] = caller_of(row, account, s->arena);
                s->rows[s->caller_count++] = row;
            }
        }
    }
}

const Weir__RightsRow *implied_caller(const struct implied_survey *survey, size_t index)
{
    return index < survey->caller_count ? survey->rows[index] : NULL;
}

/* ---- other policies than their own ---- */

/* NULL if it cannot be read. Such a policy denies before and after the upgrade. */
static struct iam_policy *compiled(const struct implied_survey *s, const char *text,
                                   enum iam_kind kind)
{
    struct iam_policy *policy = NULL;
    enum status status = rights_compile(s->rights, text, kind, &policy, &(struct error){0});
    s->arena->failed |= status == STATUS_NO_MEMORY;
    return status == STATUS_OK ? policy : NULL;
}

static bool is_of_service(const char *action, const char *service)
{
    return strncmp(action, service, strlen(service)) == 0;
}

void implied_add_policy(struct implied_survey *survey, const char *service, const char *text,
                        enum iam_kind kind)
{
    struct iam_policy *policy = compiled(survey, text, kind);
    for (size_t i = 0; policy != NULL && i < survey->implied_count; i++) {
        const char *operation = survey->implied[i].operation;
        /* Of Kinesis's actions, a resource's policy can grant only some. */
        if (!is_of_service(operation, service) ||
            (is_of_service(operation, "kinesis:") && !access_action_is_shared(operation))) {
            continue;
        }
        iam_admissions(policy, operation, survey->callers, survey->caller_count, survey->operation);
        for (size_t k = 0; k < survey->caller_count; k++) {
            survey->outside[i * survey->caller_count + k].grants_operation |=
                survey->operation[k].grants;
        }
    }
    iam_policy_free(policy);
}

void implied_add_firehose_stream(struct implied_survey *survey)
{
    survey->has_firehose_stream = true;
}

/* The policy of a key or an endpoint must admit an action, whatever the caller's own policies
 * allow. */
static void add_limits(struct implied_survey *s, const Weir__RightsRow *row, const char *text)
{
    bool is_key = row->kind == WEIR__RIGHTS_ROW__KIND__KEY;
    struct iam_policy *policy = compiled(s, text, is_key ? IAM_KEY_POLICY : IAM_ENDPOINT);
    for (size_t i = 0; policy != NULL && i < s->implied_count; i++) {
        const struct access_implied *implied = &s->implied[i];
        struct outside *outside = &s->outside[i * s->caller_count];
        if (is_key && !is_of_service(implied->action, "kms:")) {
            continue;
        }
        iam_admissions(policy, implied->operation, s->callers, s->caller_count, s->operation);
        iam_admissions(policy, implied->action, s->callers, s->caller_count, s->action);
        for (size_t k = 0; k < s->caller_count; k++) {
            if (outside[k].limit == NULL && s->action[k].admits != IAM_EVERYWHERE &&
                (is_key || s->operation[k].admits != IAM_NOWHERE)) {
                outside[k].limit = row;
            }
        }
    }
    iam_policy_free(policy);
}

static void add_keys_and_endpoints(struct implied_survey *s)
{
    const Weir__RightsRow *row;
    for (size_t i = 0; (row = rights_at(s->rights, WEIR__RIGHTS_ROW__KIND__KEY, i)) != NULL; i++) {
        bool encrypts = key_row_trait(row, KEY_ROW_SIGNING_SPEC)[0] == '\0';
        if (encrypts && row->trust[0] != '\0') {
            add_limits(s, row, row->trust);
        }
    }
    for (size_t i = 0; (row = rights_at(s->rights, WEIR__RIGHTS_ROW__KIND__DOOR, i)) != NULL; i++) {
        if (row->n_documents > 0) {
            add_limits(s, row, row->documents[0]->text);
        }
    }
}

struct implied_survey *implied_survey_new(struct rights *rights, const char *account,
                                          struct arena *arena)
{
    struct implied_survey *s = arena_take(arena, sizeof(*s));
    if (s == NULL) {
        return NULL;
    }
    size_t most = rights_count(rights, WEIR__RIGHTS_ROW__KIND__USER) +
                  rights_count(rights, WEIR__RIGHTS_ROW__KIND__ROLE) + 1;
    s->rights = rights;
    s->arena = arena;
    access_each_implied(add_implied, s);
    s->rows = arena_take(arena, most * sizeof(const Weir__RightsRow *));
    s->callers = arena_take(arena, most * sizeof(*s->callers));
    s->operation = arena_take(arena, most * sizeof(*s->operation));
    s->action = arena_take(arena, most * sizeof(*s->action));
    s->outside = arena_take(arena, most * s->implied_count * sizeof(*s->outside));
    if (arena->failed) {
        return NULL;
    }
    take_callers(s, account);
    add_keys_and_endpoints(s);
    return arena->failed ? NULL : s;
}

/* ---- one caller ---- */

struct action_set {
    const char *actions[IMPLIED_MAX];
    size_t count;
};

static bool set_has(const struct action_set *set, const char *action)
{
    for (size_t i = 0; i < set->count; i++) {
        if (strcmp(set->actions[i], action) == 0) {
            return true;
        }
    }
    return false;
}

static void set_add(struct action_set *set, const char *action)
{
    if (!set_has(set, action)) {
        set->actions[set->count++] = action;
    }
}

static void set_write(const struct action_set *set, const char *key, struct json *json)
{
    json_array_begin(json, key);
    for (size_t i = 0; i < set->count; i++) {
        json_string(json, NULL, set->actions[i]);
    }
    json_array_end(json);
}

/* A stream's description also goes to those who only put, read or list metrics. */
static bool gets_streams_described(const struct implied_survey *s, const Weir__RightsRow *row)
{
    static const char *const actions[] = {
        "kinesis:PutRecord",      "kinesis:PutRecords",       "kinesis:GetRecords",
        "kinesis:DescribeStream", "kinesis:SubscribeToShard", "kinesis:DescribeStreamSummary",
        "cloudwatch:ListMetrics"};
    for (size_t i = 0; i < sizeof(actions) / sizeof(*actions); i++) {
        if (rights_extents(s->rights, row, actions[i]).allowed != IAM_NOWHERE) {
            return true;
        }
    }
    return false;
}

static bool has_operation(const struct implied_survey *s, size_t index, size_t implied)
{
    const Weir__RightsRow *row = s->rows[index];
    const char *action = s->implied[implied].operation;
    const struct iam_extents operation = rights_extents(s->rights, row, action);
    if (s->implied[implied].cause == IMPLIED_BY_DESCRIPTION && is_of_service(action, "kinesis:") &&
        gets_streams_described(s, row)) {
        return true;
    }
    return operation.denied != IAM_EVERYWHERE &&
           (operation.allowed != IAM_NOWHERE ||
            s->outside[implied * s->caller_count + index].grants_operation);
}

const char *implied_policy(struct implied_survey *survey, size_t index)
{
    struct action_set operations = {0}, actions = {0};
    CHECK(index < survey->caller_count);
    for (size_t i = 0; i < survey->implied_count; i++) {
        const struct access_implied *implied = &survey->implied[i];
        /* An implied action can imply its owner's: listing a mapping's tags as a delivery's. */
        bool is_chained =
            implied->cause >= IMPLIED_BY_OWNER && set_has(&actions, implied->operation);
        const struct iam_extents action =
            rights_extents(survey->rights, survey->rows[index], implied->action);
        if (action.allowed != IAM_EVERYWHERE && action.denied != IAM_EVERYWHERE &&
            (is_chained || has_operation(survey, index, i))) {
            set_add(&operations, implied->operation);
            set_add(&actions, implied->action);
        }
    }
    if (actions.count == 0) {
        return NULL;
    }
    AUTO(json_release) struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "Version", "2012-10-17");
    json_array_begin(&json, "Statement");
    json_object_begin(&json, NULL);
    json_string(&json, "Effect", "Allow");
    set_write(&actions, "Action", &json);
    json_string(&json, "Resource", "*");
    json_object_begin(&json, "Condition");
    json_object_begin(&json, "StringEquals");
    set_write(&operations, iam_key_name(IAM_OPERATION), &json);
    json_object_end(&json);
    json_object_end(&json);
    json_object_end(&json);
    json_array_end(&json);
    json_object_end(&json);
    survey->arena->failed |= json.failed;
    return (const char *)arena_copy(survey->arena, buf_bytes(&json.out)).data;
}

/* A description without tags stops nobody, and neither does a rule for resources that do not exist. */
static bool can_stop(const struct implied_survey *s, const struct access_implied *implied)
{
    return implied->cause != IMPLIED_BY_DESCRIPTION &&
           (implied->cause != IMPLIED_BY_FIREHOSE_STREAM || s->has_firehose_stream) &&
           (!is_of_service(implied->action, "kms:") ||
            rights_count(s->rights, WEIR__RIGHTS_ROW__KIND__KEY) > 0);
}

void implied_each_stop(struct implied_survey *survey, size_t index,
                       void (*visit)(void *context, const struct implied_stop *stop), void *context)
{
    struct action_set told = {0};
    CHECK(index < survey->caller_count);
    const Weir__RightsRow *row = survey->rows[index];
    for (size_t i = 0; i < survey->implied_count; i++) {
        const struct access_implied *implied = &survey->implied[i];
        const Weir__RightsRow *limit = survey->outside[i * survey->caller_count + index].limit;
        bool is_bounded =
            rights_boundary_extent(survey->rights, row, implied->action) != IAM_EVERYWHERE;
        if ((is_bounded || limit != NULL) && can_stop(survey, implied) &&
            !set_has(&told, implied->action) && has_operation(survey, index, i) &&
            rights_extents(survey->rights, row, implied->action).denied != IAM_EVERYWHERE) {
            set_add(&told, implied->action);
            visit(context, &(struct implied_stop){implied->operation, implied->action,
                                                  implied->when, is_bounded ? NULL : limit});
        }
    }
}
