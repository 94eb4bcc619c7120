#include <stdio.h>
#include <stdlib.h>

#include "controller/state/command/command.h"
#include "controller/state/db/internal.h"
#include "lib/dynamodb/write.h"
#include "proto/schema/command.pb-c.h"
#include "tests/support/test.h"
#include "tests/unit/controller/state/command/script.h"
#include "tests/unit/lib/dynamodb/item.h"

static struct script script;
static char answer[8192];

static int begin(void **state)
{
    script_open(&script);
    (void)script_run(&script, "> bootstrap\n");
    *state = &script;
    return 0;
}

static int end(void **state)
{
    script_close(&script);
    return item_end(state);
}

/* ---- commands ---- */

static uint64_t now_ms = 1000000, items_max = 1000, bytes_max = 1000000;

/* Applies one command; its result's body is the caller's to free. */
static struct db_result apply(Weir__Command *command)
{
    Weir__CommandList list = WEIR__COMMAND_LIST__INIT;
    struct command_results results;
    struct error error = {0};
    uint8_t *packed = malloc(1 << 20);
    command->time_ms = now_ms;
    list.commands = &command;
    list.n_commands = 1;
    size_t size = weir__command_list__pack(&list, packed);
    assert_int_equal(
        command_apply(script.db, ++script.index, bytes_of(packed, size), &results, &error),
        STATUS_OK);
    struct db_result result = results.result[0];
    free(results.result);
    free(packed);
    return result;
}

static const char *control(Weir__TableControl__Action action, Weir__TableInfo *table, char *name)
{
    Weir__TableControl in = WEIR__TABLE_CONTROL__INIT;
    Weir__CmdTableControl cmd = WEIR__CMD_TABLE_CONTROL__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    in.action = action;
    in.table = table;
    in.names = &name;
    in.n_names = name != NULL;
    in.settings = WEIR__TABLE_CONTROL__SETTING__PROTECTION;
    cmd.control = &in;
    command.kind_case = WEIR__COMMAND__KIND_TABLE_CONTROL;
    command.table_control = &cmd;
    struct db_result result = apply(&command);
    buf_release(&result.body);
    (void)snprintf(answer, sizeof(answer), "%s", result.status == STATUS_OK ? "OK" : result.text);
    return answer;
}

static char leases[] = "leases", hash[] = "k", owner[] = "owner", by_owner[] = "by-owner";

static void make_table(void)
{
    Weir__TableKey key = WEIR__TABLE_KEY__INIT;
    Weir__TableInfo table = WEIR__TABLE_INFO__INIT;
    key.hash = hash;
    table.name = leases;
    table.key = &key;
    assert_string_equal(control(WEIR__TABLE_CONTROL__ACTION__CREATE, &table, NULL), "OK");
}

/* One write: what is "" is not given. */
struct one {
    enum write_kind kind;
    const char *item, *condition, *changes, *values;
    int digest; /* 0: none; below 0: a weak one */
    char wants; /* 'o' old, 'n' new, 'f' old on failure */
};

static ProtobufCBinaryData encoded(const char *json)
{
    struct attribute value = item(json);
    struct buf out = {0};
    assert_int_equal(attribute_encode(&value, &out), STATUS_OK);
    struct bytes kept = arena_copy(&item_arena, buf_bytes(&out));
    buf_release(&out);
    return (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)kept.data, .len = kept.size};
}

static ProtobufCBinaryData compiled(const char *text, const char *values, bool is_condition)
{
    struct bytes why = {0};
    struct buf out = {0};
    struct placeholders all = placeholders("", values == NULL ? "" : values);
    const struct expression expression = {.kind = "Expression",
                                          .text = bytes_of_string(text == NULL ? "" : text),
                                          .placeholders = &all,
                                          .arena = &item_arena,
                                          .why = &why};
    if (text == NULL) {
        return (ProtobufCBinaryData){0};
    }
    assert_int_equal(is_condition ? expression_condition(&expression, &out)
                                  : expression_changes(&expression, &out),
                     STATUS_OK);
    struct bytes kept = arena_copy(&item_arena, buf_bytes(&out));
    buf_release(&out);
    return (ProtobufCBinaryData){.data = (uint8_t *)(uintptr_t)kept.data, .len = kept.size};
}

static void print(const Weir__TableOutcome *outcome)
{
    static const char *const codes[] = {"DONE", "FAILED", "REFUSED", "NO_TABLE", "FULL"};
    size_t used = strlen(answer);
    used += (size_t)snprintf(answer + used, sizeof(answer) - used, "%s%s", used > 0 ? " " : "",
                             codes[outcome->code]);
    struct bytes rest = bytes_of(outcome->item.data, outcome->item.len);
    struct attribute value;
    if (rest.size > 0) {
        assert_int_equal(attribute_decode(&rest, &item_arena, &value), STATUS_OK);
        (void)snprintf(answer + used, sizeof(answer) - used, " %s", text_of(&value));
    } else if (outcome->text[0] != '\0') {
        (void)snprintf(answer + used, sizeof(answer) - used, " %s", outcome->text);
    }
}

/* One request of any number of writes, whose digest is the first one's. */
static const char *request(const struct one *ones, size_t count)
{
    static uint8_t digest[DB_DIGEST_BYTES];
    Weir__TableWrite write[4], *writes[4];
    Weir__TableRequest one = WEIR__TABLE_REQUEST__INIT, *requests[] = {&one};
    Weir__TableWrites in = WEIR__TABLE_WRITES__INIT;
    Weir__CmdTableWrites cmd = WEIR__CMD_TABLE_WRITES__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    for (size_t i = 0; i < count; i++) {
        weir__table_write__init(&write[i]);
        write[i].table = leases;
        write[i].kind = ones[i].kind;
        write[i].item = encoded(ones[i].item);
        write[i].condition = compiled(ones[i].condition, ones[i].values, true);
        write[i].changes = compiled(ones[i].changes, ones[i].values, false);
        write[i].wants_old = ones[i].wants == 'o';
        write[i].wants_new = ones[i].wants == 'n';
        write[i].wants_old_on_failure = ones[i].wants == 'f';
        writes[i] = &write[i];
    }
    digest[0] = (uint8_t)abs(ones[0].digest);
    one.digest = (ProtobufCBinaryData){.data = digest, .len = digest[0] == 0 ? 0 : DB_DIGEST_BYTES};
    one.is_weak = ones[0].digest < 0;
    one.all_or_nothing = count > 1;
    one.writes = writes;
    one.n_writes = count;
    in.requests = requests;
    in.n_requests = 1;
    cmd.writes = &in;
    cmd.items_max = items_max;
    cmd.bytes_max = bytes_max;
    command.kind_case = WEIR__COMMAND__KIND_TABLE_WRITES;
    command.table_writes = &cmd;
    struct db_result result = apply(&command);
    assert_int_equal(result.status, STATUS_OK);
    Weir__TableAnswers *answers =
        weir__table_answers__unpack(NULL, result.body.size, result.body.data);
    assert_non_null(answers);
    answer[0] = '\0';
    for (size_t i = 0; i < answers->answers[0]->n_outcomes; i++) {
        print(answers->answers[0]->outcomes[i]);
    }
    weir__table_answers__free_unpacked(answers, NULL);
    buf_release(&result.body);
    return answer;
}

static const char *write_one(struct one one)
{
    return request(&one, 1);
}

#define KEY     "{\"k\":{\"S\":\"s0\"}}"
#define LEASE   "{\"k\":{\"S\":\"s0\"},\"n\":{\"N\":\"1\"}}"
#define LEASE_2 "{\"k\":{\"S\":\"s0\"},\"n\":{\"N\":\"2\"}}"
#define NUMBERS "{\":1\":{\"N\":\"1\"},\":2\":{\"N\":\"2\"}}"

static const struct one renew = {.kind = WRITE_UPDATE,
                                 .item = KEY,
                                 .condition = "n = :1",
                                 .changes = "SET n = :2",
                                 .values = NUMBERS,
                                 .digest = 7,
                                 .wants = 'n'};

/* ---- tests ---- */

TEST_IN(begin, end, a_condition_decides_and_the_item_tells_why)
{
    struct one put = {.kind = WRITE_PUT, .item = LEASE, .condition = "attribute_not_exists(k)"};
    assert_string_equal(write_one(put), "NO_TABLE");
    make_table();
    assert_string_equal(write_one(put), "DONE");
    put.wants = 'f';
    assert_string_equal(write_one(put), "FAILED " LEASE);
    assert_string_equal(write_one(renew), "DONE " LEASE_2);
    struct one wrong = renew;
    wrong.item = LEASE;
    assert_string_equal(write_one(wrong),
                        "REFUSED The provided key element does not match the schema");
    wrong.item = KEY;
    wrong.condition = NULL;
    wrong.changes = "SET k = :2";
    wrong.digest = 0;
    assert_non_null(strstr(write_one(wrong), "This attribute is part of the key"));
}

TEST_IN(begin, end, a_retry_gets_the_answer_of_the_first_attempt)
{
    make_table();
    (void)write_one((struct one){.kind = WRITE_PUT, .item = LEASE});
    assert_string_equal(write_one(renew), "DONE " LEASE_2);
    assert_string_equal(write_one(renew), "DONE " LEASE_2); /* its counter is its own by now */
    script_restart(&script);
    assert_string_equal(write_one(renew), "DONE " LEASE_2);
    struct one other = renew;
    other.digest = 8;
    assert_string_equal(write_one(other), "FAILED");
    /* What is added is added once. */
    struct one more = {.kind = WRITE_UPDATE,
                       .item = KEY,
                       .changes = "ADD n :1",
                       .values = "{\":1\":{\"N\":\"1\"}}",
                       .digest = 9,
                       .wants = 'n'};
    (void)write_one(more);
    assert_string_equal(write_one(more), "DONE {\"k\":{\"S\":\"s0\"},\"n\":{\"N\":\"3\"}}");
    /* What is gone cannot say who deleted it. */
    struct one delete = {.kind = WRITE_DELETE,
                         .item = KEY,
                         .condition = "attribute_exists(k)",
                         .digest = 10,
                         .wants = 'o'};
    assert_string_equal(write_one(delete), "DONE {\"k\":{\"S\":\"s0\"},\"n\":{\"N\":\"3\"}}");
    assert_string_equal(write_one(delete), "DONE {\"k\":{\"S\":\"s0\"},\"n\":{\"N\":\"3\"}}");
    delete.digest = 11;
    assert_string_equal(write_one(delete), "FAILED");
}

TEST_IN(begin, end, a_weak_digest_explains_a_failure_for_ten_seconds)
{
    make_table();
    (void)write_one((struct one){.kind = WRITE_PUT, .item = LEASE});
    struct one weak = renew;
    weak.digest = -7;
    assert_string_equal(write_one(weak), "DONE " LEASE_2);
    assert_string_equal(write_one(weak), "DONE " LEASE_2);
    now_ms += 10000;
    assert_string_equal(write_one(weak), "FAILED");
    struct one more = {.kind = WRITE_UPDATE,
                       .item = KEY,
                       .changes = "ADD n :1",
                       .values = "{\":1\":{\"N\":\"1\"}}",
                       .digest = -9,
                       .wants = 'n'};
    (void)write_one(more);
    assert_string_equal(write_one(more), "DONE {\"k\":{\"S\":\"s0\"},\"n\":{\"N\":\"4\"}}");
}

TEST_IN(begin, end, a_transaction_is_all_or_nothing)
{
    make_table();
    const struct one moves[] = {
        {.kind = WRITE_PUT, .item = LEASE, .condition = "attribute_not_exists(k)", .digest = 1},
        {.kind = WRITE_CHECK,
         .item = "{\"k\":{\"S\":\"lock\"}}",
         .condition = "attribute_exists(k)"},
    };
    assert_string_equal(request(moves, 2), "DONE FAILED");
    (void)write_one((struct one){.kind = WRITE_PUT, .item = "{\"k\":{\"S\":\"lock\"}}"});
    assert_string_equal(request(moves, 2), "DONE DONE");
    assert_string_equal(request(moves, 2), "DONE DONE"); /* the same token */
    const struct one twice[] = {{.kind = WRITE_PUT, .item = LEASE},
                                {.kind = WRITE_DELETE, .item = KEY}};
    assert_non_null(strstr(request(twice, 2), "multiple operations on one item"));
}

TEST_IN(begin, end, full_tables_take_renewals_and_nothing_larger)
{
    struct one other = {.kind = WRITE_PUT, .item = "{\"k\":{\"S\":\"s1\"}}"};
    struct one larger = {.kind = WRITE_PUT,
                         .item =
                             "{\"k\":{\"S\":\"s0\"},\"data\":{\"S\":\"0123456789012345678901\"}}"};
    make_table();
    (void)write_one((struct one){.kind = WRITE_PUT, .item = LEASE});
    items_max = bytes_max = 1;
    assert_non_null(strstr(write_one(other), "FULL Table leases has 1 items"));
    assert_string_equal(write_one(renew), "DONE " LEASE_2);
    assert_non_null(strstr(write_one(larger), "FULL The tables of this cluster are full"));
    items_max = 1000;
    bytes_max = 1000000;
    assert_string_equal(write_one(other), "DONE");
    assert_string_equal(write_one(larger), "DONE");
}

TEST_IN(begin, end, a_small_table_has_its_share_when_others_have_taken_all)
{
    const struct one lease = {.kind = WRITE_PUT,
                              .item = "{\"k\":{\"S\":\"shardId-000000000000\"}}"};
    Weir__CmdVersionReached reached = WEIR__CMD_VERSION_REACHED__INIT;
    Weir__Command command = WEIR__COMMAND__INIT;
    make_table();
    script.db->tables_bytes = bytes_max;
    script.db->has_tables_bytes = true;
    assert_non_null(strstr(write_one(lease), "FULL"));
    reached.version = 5;
    command.kind_case = WEIR__COMMAND__KIND_VERSION_REACHED;
    command.version_reached = &reached;
    assert_int_equal(apply(&command).status, STATUS_OK);
    assert_string_equal(write_one(lease), "DONE");
}

struct seen {
    char text[1024];
    uint32_t index;
};

static bool see(const struct db_row_of_item *row, void *context)
{
    struct seen *seen = context;
    struct bytes rest = row->item;
    struct attribute value;
    assert_int_equal(attribute_decode(&rest, &item_arena, &value), STATUS_OK);
    (void)strncat(seen->text, text_of(&value), sizeof(seen->text) - strlen(seen->text) - 1);
    return true;
}

static const char *all_of(uint32_t index)
{
    static struct seen seen;
    struct buf to = {0};
    assert_int_equal(key_of_slot(KEY_SLOTS, &to), STATUS_OK);
    const struct db_range range = {.index = index, .from = bytes_of("", 0), .to = buf_bytes(&to)};
    seen.text[0] = '\0';
    db_items_each(script.db, db_table_find(script.db, leases), &range, see, &seen);
    buf_release(&to);
    return seen.text;
}

TEST_IN(begin, end, an_index_has_what_has_its_key)
{
    Weir__TableKey key = WEIR__TABLE_KEY__INIT;
    Weir__TableIndex index = WEIR__TABLE_INDEX__INIT, *indexes[] = {&index};
    Weir__TableInfo table = WEIR__TABLE_INFO__INIT;
    const char *with = "{\"k\":{\"S\":\"s0\"},\"owner\":{\"S\":\"w\"}}";
    make_table();
    (void)write_one((struct one){.kind = WRITE_PUT, .item = with});
    key.hash = owner;
    index.name = by_owner;
    index.key = &key;
    table.name = leases;
    table.indexes = indexes;
    table.n_indexes = 1;
    assert_string_equal(control(WEIR__TABLE_CONTROL__ACTION__ADD_INDEX, &table, NULL), "OK");
    assert_string_equal(all_of(1), with);
    (void)write_one((struct one){.kind = WRITE_PUT, .item = LEASE});
    assert_string_equal(all_of(1), "");
    assert_string_equal(all_of(0), LEASE);
    struct one wrong = {.kind = WRITE_PUT,
                        .item = "{\"k\":{\"S\":\"s0\"},\"owner\":{\"N\":\"1\"}}"};
    assert_non_null(strstr(write_one(wrong), "IndexName: by-owner"));
    (void)write_one((struct one){.kind = WRITE_PUT, .item = with});
    script_restart(&script);
    assert_string_equal(all_of(1), with);
    assert_int_equal(db_table_find(script.db, leases)->items, 1);
    assert_int_equal(db_table_find(script.db, leases)->bytes, 9);
    assert_string_equal(control(WEIR__TABLE_CONTROL__ACTION__DROP_INDEX, &table, by_owner), "OK");
    assert_string_equal(all_of(1), "");
    table.n_indexes = 0;
    table.is_protected = true;
    assert_string_equal(control(WEIR__TABLE_CONTROL__ACTION__SETTINGS, &table, NULL), "OK");
    assert_non_null(
        strstr(control(WEIR__TABLE_CONTROL__ACTION__DELETE, &table, NULL), "protected"));
    table.is_protected = false;
    (void)control(WEIR__TABLE_CONTROL__ACTION__SETTINGS, &table, NULL);
    assert_string_equal(control(WEIR__TABLE_CONTROL__ACTION__DELETE, &table, NULL), "OK");
    assert_null(db_table_find(script.db, leases));
    make_table();
    assert_string_equal(all_of(0), "");
}
