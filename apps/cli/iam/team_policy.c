#include "apps/cli/iam/team_policy.h"

#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/json.h"
#include "base/minmax.h"
#include "client/admin/admin.h"
#include "lib/iam/iam.h"
#include "proto/schema/team.pb-c.h"

enum { TEAM_GRANT_WORDS_MAX = 12, POLICY_CHARACTERS_MAX = 10240 };

/* One statement. In an ARN, which lacks "arn:aws:", % stands for each of the team's prefixes, and @
 * for its name. */
static const struct team_grant {
    const char *actions[TEAM_GRANT_WORDS_MAX];
    const char *arns[TEAM_GRANT_WORDS_MAX]; /* none: every resource */
    enum { ALWAYS, FOR_OWN_FUNCTIONS, THROUGH_SERVICES } when;
} team_grants[] = {
    {.actions = {"kinesis:*", "sqs:*", "sns:*", "firehose:*", "kinesisanalytics:*", "dynamodb:*",
                 "kafka-cluster:*Group", "weir:*Application", "weir:*Schema"},
     .arns = {"kinesis:*:*:stream/%*", "kinesis:*:*:stream/firehose.%*", "kinesis:*:*:queue/%*/*",
              "sqs:*:*:%*", "sns:*:*:%*", "firehose:*:*:deliverystream/%*",
              "kinesisanalytics:*:*:application/%*", "dynamodb:*:*:table/%*", "kafka:*:*:group/%*",
              "weir:*:*:application/%*", "weir:*:*:application/delivery.%*", "weir:*:*:schema/%*"}},
    /* A target has an address that workers call, so only an operator creates it. */
    {.actions = {"weir:UseTarget", "weir:DescribeTarget", "iam:PassRole", "lambda:InvokeFunction"},
     .arns = {"weir:*:*:target/%*", "iam::*:role/%*", "lambda:*:*:function:%*"}},
    {.actions = {"weir:DescribeTeam", "weir:ReadUsage"}, .arns = {"weir:*:*:team/@"}},
    /* These have no resource, or also need a permission on a stream. */
    {.actions = {"weir:DescribeStatus", "kinesis:ListStreams", "kinesis:DescribeLimits",
                 "kinesis:CreateQueue", "firehose:ListDeliveryStreams",
                 "kinesisanalytics:ListApplications", "kinesisanalytics:DiscoverInputSchema",
                 "lambda:ListEventSourceMappings", "cloudwatch:PutMetricData"}},
    /* Health and weirctl know a mapping as the delivery "mapping.UUID". Of all deliveries, only
     * mappings have the condition's key. */
    {.actions = {"lambda:*EventSourceMapping", "lambda:*Tag*", "firehose:*"},
     .when = FOR_OWN_FUNCTIONS},
    {.actions = {"kms:GenerateDataKey", "kms:Decrypt"}, .when = THROUGH_SERVICES},
};

static void write_team_arns(struct json *json, const char *pattern, const Weir__Team *team,
                            struct arena *arena)
{
    const int at = (int)strcspn(pattern, "%@");
    for (size_t i = 0; i < (pattern[at] == '@' ? 1 : team->n_prefixes); i++) {
        json_text(json, NULL,
                  arena_format(arena, "arn:aws:%.*s%s%s", at, pattern,
                               pattern[at] == '@' ? team->name : team->prefixes[i],
                               pattern + at + 1));
    }
}

static void write_team_condition(struct json *json, const struct team_grant *grant,
                                 const Weir__Team *team, struct arena *arena)
{
    json_object_begin(json, "Condition");
    if (grant->when == THROUGH_SERVICES) {
        json_object_begin(json, "Null");
        json_string(json, "kms:ViaService", "false");
    } else {
        json_object_begin(json, "ArnLike");
        json_array_begin(json, "lambda:FunctionArn");
        write_team_arns(json, "lambda:*:*:function:%*", team, arena);
        json_array_end(json);
    }
    json_object_end(json);
    json_object_end(json);
}

static void write_team_grant(struct json *json, const struct team_grant *grant,
                             const Weir__Team *team, struct arena *arena)
{
    json_object_begin(json, NULL);
    json_string(json, "Effect", "Allow");
    json_array_begin(json, "Action");
    for (size_t i = 0; i < TEAM_GRANT_WORDS_MAX && grant->actions[i] != NULL; i++) {
        json_string(json, NULL, grant->actions[i]);
    }
    json_array_end(json);
    json_array_begin(json, "Resource");
    for (size_t i = 0; i < TEAM_GRANT_WORDS_MAX && grant->arns[i] != NULL; i++) {
        write_team_arns(json, grant->arns[i], team, arena);
    }
    if (grant->arns[0] == NULL) {
        json_string(json, NULL, "*");
    }
    json_array_end(json);
    if (grant->when != ALWAYS) {
        write_team_condition(json, grant, team, arena);
    }
    json_object_end(json);
}

/* A team with the prefix "shop-" has a policy for "shop-*", which also covers the team "shop-eu-". */
static void warn_of_inner_team(const struct program *program, const Weir__Team *team,
                               const Weir__Team *other)
{
    for (size_t i = 0; other != team && i < team->n_prefixes; i++) {
        for (size_t k = 0; k < other->n_prefixes; k++) {
            if (strncmp(other->prefixes[k], team->prefixes[i], strlen(team->prefixes[i])) == 0) {
                (void)fprintf(stderr, "%s: warning: %s* also covers %s*, which is team %s's\n",
                              program->name, team->prefixes[i], other->prefixes[k], other->name);
            }
        }
    }
}

static bool has_only_real_prefixes(const Weir__Team *team)
{
    for (size_t i = 0; i < team->n_prefixes; i++) {
        if (team->prefixes[i][0] == '\0') {
            return false;
        }
    }
    return team->n_prefixes > 0;
}

/* Weir names some resources itself: "fire*" would cover the stream "firehose.ads-clicks", and so the
 * records of another team's Firehose stream. Returns that beginning of names, or NULL. */
static const char *made_up_names_under(const char *prefix)
{
    static const char *const beginnings[] = {"firehose.", "delivery.", "mapping.", "channel.",
                                             "_weir"};
    for (size_t i = 0; i < sizeof(beginnings) / sizeof(*beginnings); i++) {
        if (strncmp(prefix, beginnings[i], min_u64(strlen(prefix), strlen(beginnings[i]))) == 0) {
            return beginnings[i];
        }
    }
    return NULL;
}

int team_policy_write(const struct program *program, const char *team, struct arena *arena,
                      const char **out)
{
    Weir__Empty request = WEIR__EMPTY__INIT;
    struct admin_read read = {RPC_TEAMS, &request.base, &weir__teams__descriptor, arena, NULL};
    struct weir_error error;
    if (admin_read(program->client, &read, program->timeout_ms, &error) != WEIR_OK) {
        return program_error(program, &error);
    }
    const Weir__Teams *all = read.reply;
    const Weir__Team *row = NULL;
    for (size_t i = 0; i < all->n_teams; i++) {
        row = strcmp(all->teams[i]->team->name, team) == 0 ? all->teams[i]->team : row;
    }
    if (row == NULL) {
        return program_fail(program, WEIR_NOT_FOUND,
                            "there is no team %s: create it with weirctl team set", team);
    }
    if (!has_only_real_prefixes(row)) {
        return program_fail(program, WEIR_INVALID,
                            "the verb team grants the names with a team's prefixes, so team %s "
                            "needs a --prefix, and must not have '*'",
                            team);
    }
    for (size_t i = 0; i < row->n_prefixes; i++) {
        const char *names = made_up_names_under(row->prefixes[i]);
        if (names != NULL) {
            return program_fail(
                program, WEIR_INVALID,
                "%s* would also cover other teams' resources that Weir names %s*: give team %s "
                "another prefix, such as one that ends with '-'",
                row->prefixes[i], names, team);
        }
    }
    for (size_t i = 0; i < all->n_teams; i++) {
        warn_of_inner_team(program, row, all->teams[i]->team);
    }
    AUTO(json_release) struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "Version", "2012-10-17");
    json_array_begin(&json, "Statement");
    for (size_t i = 0; i < sizeof(team_grants) / sizeof(*team_grants); i++) {
        write_team_grant(&json, &team_grants[i], row, arena);
    }
    json_array_end(&json);
    json_object_end(&json);
    if (iam_characters(buf_bytes(&json.out)) > POLICY_CHARACTERS_MAX) {
        return program_fail(program, WEIR_INVALID,
                            "the %zu prefixes of team %s do not fit into one policy: give the team "
                            "fewer, or grant each with the other verbs",
                            row->n_prefixes, team);
    }
    *out = (const char *)arena_copy(arena, buf_bytes(&json.out)).data;
    return json.failed || arena->failed ? program_fail(program, WEIR_NO_MEMORY, "out of memory")
                                        : EXIT_CODE_OK;
}
