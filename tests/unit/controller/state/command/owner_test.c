/* Every kind of resource has an owner, or is known to be the cluster's. */
#include "controller/state/db/owner.h"

#include "controller/state/db/queues.h"
#include "tests/support/test.h"
#include "tests/unit/controller/state/command/script.h"

#define TEXT(text) ((char[]){text})

static Weir__Team *owning_teams[] = {
    &(Weir__Team){.name = TEXT("ads"),
                  .n_tags = 1,
                  .tags = (Weir__Tag *[]){&(Weir__Tag){.key = TEXT("team"), .value = TEXT("ads")}}},
    &(Weir__Team){.name = TEXT("rest"), .n_prefixes = 1, .prefixes = (char *[]){TEXT("")}},
    &(Weir__Team){.name = TEXT("shop"), .n_prefixes = 1, .prefixes = (char *[]){TEXT("shop-")}},
};
static const Weir__ClusterSettings with_teams = {.teams = owning_teams, .n_teams = 3};

static const struct {
    const char *kind, *name, *body;
} definitions[] = {
    /* Their ids count from 1. */
    {"sql", "shop-count", "{\"tables\":[{\"stream\":\"_weir_sql_table_00000000000000aa\"}]}"},
    {"sql", "tagged",
     "{\"api\":\"{\\\"Tags\\\":[{\\\"Key\\\":\\\"team\\\",\\\"Value\\\":\\\"ads\\\"}]}\"}"},
    {"delivery", "mapping.q", "{\"source\":\"shop-jobs\",\"from_queue\":true,\"mapping\":{}}"},
    {"delivery", "mapping.t",
     "{\"source\":\"shop-orders\",\"mapping\":{\"Tags\":{\"team\":\"ads\"}}}"},
    {"delivery", "channel.s", "{\"source\":\"shop-orders\",\"channel\":{\"name\":\"lake\"}}"},
    {"delivery", "channel.n", "{\"source\":\"clicks\",\"channel\":{\"name\":\"shop-lake\"}}"},
    {"delivery", "channel.t",
     "{\"source\":\"shop-orders\",\"channel\":{\"tags\":{\"team\":\"ads\"}}}"},
};

static const struct owner_case {
    enum arn_kind kind;
    const char *name;
    const char *team; /* NULL: it is the cluster's */
} owner_cases[] = {
    {ARN_CLUSTER, NULL, NULL},
    {ARN_STREAM, "shop-orders", "shop"},
    {ARN_STREAM, "orders", "rest"},
    {ARN_STREAM, "_weir_sql_state_1_0_1", "shop"},
    {ARN_STREAM, "_weir_sql_state_2_0_1", "ads"},
    {ARN_STREAM, "_weir_sql_state_99_0_1", NULL},
    {ARN_STREAM, "_weir_sql_table_00000000000000aa", "shop"},
    {ARN_STREAM, "_weir_results_3_7_1", "shop"},
    {ARN_STREAM, "_weir_sql_tasks_1", NULL},
    {ARN_STREAM, "_weir_ledger@1", NULL},
    {ARN_CONSUMER, "shop-orders", "shop"},
    {ARN_STREAM_QUEUE, "00000000000000ab", "shop"},
    {ARN_CHANNEL, "s", "shop"},
    {ARN_CHANNEL, "n", "shop"},
    {ARN_CHANNEL, "t", "ads"},
    {ARN_QUEUE, "shop-jobs", "shop"},
    {ARN_TOPIC, "shop-news", "shop"},
    {ARN_TABLE, "shop-leases", "shop"},
    {ARN_DELIVERY, "shop-lake", "shop"},
    {ARN_DELIVERY, "mapping.q", "shop"},
    {ARN_SQL, "shop-count", "shop"},
    {ARN_SQL, "tagged", "ads"},
    {ARN_FUNCTION, "shop-resize", "shop"},
    {ARN_MAPPING, "q", "shop"},
    {ARN_MAPPING, "t", "ads"},
    {ARN_GROUP, "shop-billing", "shop"},
    {ARN_APPLICATION, "shop-billing", "shop"},
    {ARN_APPLICATION, "delivery.channel.s", "shop"},
    {ARN_TARGET, "shop-lake", "shop"},
    {ARN_SCHEMA, "shop-order", "shop"},
    {ARN_TEAM, "shop", "shop"},
    {ARN_WEIR, "broker/broker-1", NULL},
    {ARN_KEY, "shop-key", NULL},
    {ARN_KMS, "alias/shop-key", NULL},
    {ARN_ROLE, "shop-role", NULL},
    {ARN_IAM, "user/shop-ann", NULL},
};

static void store_resources(struct db *db)
{
    struct error error;
    db_begin(db);
    for (size_t i = 0; i < sizeof(definitions) / sizeof(definitions[0]); i++) {
        Weir__Definition row = WEIR__DEFINITION__INIT;
        row.id = i + 1;
        row.version = 1;
        row.kind = (char *)(uintptr_t)definitions[i].kind;
        row.name = (char *)(uintptr_t)definitions[i].name;
        db_definition_put(db, &row);
        db_definition_body_put(db, row.id, row.version, bytes_of_string(definitions[i].body));
    }
    Weir__QueueRow queue = WEIR__QUEUE_ROW__INIT;
    Weir__QueueSettings settings = WEIR__QUEUE_SETTINGS__INIT;
    queue.id = 0xab;
    queue.name = TEXT("shop-orders/billing");
    queue.settings = &settings;
    db_queue_put(db, &queue, 0);
    assert_int_equal(db_commit(db, db_meta(db)->applied_index + 1, 0, &error), STATUS_OK);
}

TEST_IN(script_set_up, script_tear_down, every_kind_of_resource_has_an_owner)
{
    struct script *script = *state;
    bool is_covered[ARN_KINDS] = {0};
    store_resources(script->db);
    for (size_t i = 0; i < sizeof(owner_cases) / sizeof(owner_cases[0]); i++) {
        const struct owner_case *c = &owner_cases[i];
        struct arena arena = {0};
        const struct owner owner = db_owner(script->db, &with_teams, c->kind, c->name, &arena);
        const char *team = owner.team != NULL ? owner.team->name : "none";
        if (strcmp(team, c->team != NULL ? c->team : "none") != 0 ||
            (owner.kind == ARN_CLUSTER) != (c->team == NULL)) {
            fail_msg("case %zu, %s, has team %s", i, c->name, team);
        }
        is_covered[c->kind] = true;
        arena_release(&arena);
    }
    for (int kind = 0; kind < ARN_KINDS; kind++) {
        if (!is_covered[kind]) {
            fail_msg("kind %d of enum arn_kind needs a case", kind);
        }
    }
}
