/* What is told of commands, and what the cluster did by itself. */
#include <stdio.h>
#include <string.h>

#include "controller/state/command/command.h"
#include "proto/schema/command.pb-c.h"
#include "tests/support/test.h"
#include "tests/unit/controller/state/command/script.h"

#define THREE_BROKERS     \
    "> bootstrap\n"       \
    "> broker 1 zone=a\n" \
    "> broker 2 zone=b\n" \
    "> broker 3 zone=c\n"

struct seen {
    char text[4096]; /* the newest first */
    size_t count;
};

static bool see(const Weir__Event *event, void *context)
{
    struct seen *seen = context;
    size_t size = strlen(seen->text);
    seen->count++;
    if (size + 512 < sizeof(seen->text)) {
        (void)snprintf(seen->text + size, sizeof(seen->text) - size, "%s|%s|%s|%zu|%s\n", event->by,
                       event->topic, event->stream, event->n_shards, event->text);
    }
    return true;
}

static struct seen look(struct db *db, struct db_events_query query)
{
    struct seen seen = {.text = ""};
    db_events_each(db, &query, see, &seen);
    return seen;
}

/* An entry with one command of `by`. */
static void apply(struct script *script, Weir__Command *command, const char *by, uint64_t time_ms)
{
    uint8_t packed[4096];
    Weir__CommandList list = WEIR__COMMAND_LIST__INIT;
    struct command_results results;
    struct error error;
    command->by = (char *)(uintptr_t)by;
    command->time_ms = time_ms;
    list.n_commands = 1;
    list.commands = &command;
    size_t size = weir__command_list__pack(&list, packed);
    assert_int_equal(command_apply(script->db, db_meta(script->db)->applied_index + 1,
                                   bytes_of(packed, size), &results, &error),
                     STATUS_OK);
    command_results_release(&results);
}

static void note(struct script *script, const char *by, uint64_t time_ms)
{
    char text[] = "something";
    Weir__CmdNoted noted = WEIR__CMD_NOTED__INIT;
    noted.text = text;
    Weir__Command command = WEIR__COMMAND__INIT;
    command.kind_case = WEIR__COMMAND__KIND_NOTED;
    command.noted = &noted;
    apply(script, &command, by, time_ms);
}

TEST_IN(script_set_up, script_tear_down,
        a_change_is_told_with_who_wanted_it_and_a_refused_one_is_not)
{
    struct script *script = *state;
    (void)script_run(script, THREE_BROKERS "> create orders shards=2\n> create orders shards=3\n");
    char name[] = "orders";
    Weir__CmdChangeRetention change = WEIR__CMD_CHANGE_RETENTION__INIT;
    change.name = name;
    change.retention_hours = 48;
    Weir__Command command = WEIR__COMMAND__INIT;
    command.kind_case = WEIR__COMMAND__KIND_CHANGE_RETENTION;
    command.change_retention = &change;
    apply(script, &command, "ann", 1000);
    assert_string_equal(look(script->db, (struct db_events_query){.stream = "orders"}).text,
                        "ann|stream|orders|0|retention is 2d\n"
                        "|stream|orders|0|was created with 2 shards\n");
    assert_int_equal(look(script->db, (struct db_events_query){.stream = "other"}).count, 0);
    /* ... and three brokers. */
    assert_int_equal(look(script->db, (struct db_events_query){.stream = ""}).count, 5);
}

TEST_IN(script_set_up, script_tear_down, events_are_found_by_time_and_number)
{
    struct script *script = *state;
    (void)script_run(script, "> bootstrap\n");
    for (uint64_t i = 1; i <= 5; i++) {
        note(script, "admin", i * 1000);
    }
    struct db_events_query query = {.from_ms = 2000, .until_ms = 5000, .stream = ""};
    assert_int_equal(look(script->db, query).count, 3);
    query.before = 3;
    assert_int_equal(look(script->db, query).count, 1);
}

TEST_IN(script_set_up, script_tear_down, events_are_bounded_in_number_and_age)
{
    struct script *script = *state;
    (void)script_run(script, "> bootstrap\n");
    for (uint64_t i = 1; i <= 5200; i++) {
        note(script, "admin", i);
    }
    size_t count = look(script->db, (struct db_events_query){.stream = ""}).count;
    assert_in_range(count, 5000, 5032);
    for (uint64_t i = 0; i < 32; i++) {
        note(script, "admin", UINT64_C(40) * 24 * 60 * 60 * 1000);
    }
    count = look(script->db, (struct db_events_query){.stream = ""}).count;
    assert_in_range(count, 1, 32);
}

/* A trim is due at every 32nd event. */
TEST_IN(script_set_up, script_tear_down, many_events_of_one_command_are_trimmed_as_if_one_by_one)
{
    struct script *script = *state;
    struct error error;
    db_begin(script->db);
    db_events_begin(script->db, "");
    for (int i = 0; i < 160 * 32 + 7; i++) {
        db_event(script->db, DB_TOPIC_LEADER, "", "something");
    }
    db_events_end(script->db);
    assert_int_equal(db_commit(script->db, 1, 0, &error), STATUS_OK);
    assert_int_equal(look(script->db, (struct db_events_query){.stream = ""}).count, 5007);
}

static void count_leaderless(uint64_t shard, uint32_t broker, uint64_t since_ms, void *context)
{
    (void)shard;
    (void)broker;
    (void)since_ms;
    (*(size_t *)context)++;
}

TEST_IN(script_set_up, script_tear_down,
        shards_that_lost_their_leader_are_one_event_when_they_have_another)
{
    struct script *script = *state;
    (void)script_run(script,
                     THREE_BROKERS "> create orders shards=2\n"
                                   "> electing 1/0 epoch=1\n"
                                   "> active 1/0 epoch=1 leader=2 boot=1\n"
                                   "> electing 1/1 epoch=1\n"
                                   "> active 1/1 epoch=1 leader=2 boot=1 cfg=1:2.1,3.1,1.1\n");
    const struct db_events_query query = {.stream = "orders"};
    size_t leaderless = 0;
    assert_int_equal(look(script->db, query).count, 1); /* a first leader is no event */
    (void)script_run(script, "> down 2 boot=1\n> electing 1/0 epoch=2\n> electing 1/1 epoch=2\n");
    db_leaderless_each(script->db, count_leaderless, &leaderless);
    assert_int_equal(leaderless, 2);
    (void)script_run(script, "> active 1/0 epoch=2 leader=3 boot=1\n");
    assert_string_equal(look(script->db, query).text,
                        "|leader|orders|1|broker-3 leads instead of broker-2\n"
                        "|stream|orders|0|was created with 2 shards\n");
    leaderless = 0;
    db_leaderless_each(script->db, count_leaderless, &leaderless);
    assert_int_equal(leaderless, 1);
    (void)script_run(script, "> delete orders\n");
    leaderless = 0;
    db_leaderless_each(script->db, count_leaderless, &leaderless);
    assert_int_equal(leaderless, 0);
}
