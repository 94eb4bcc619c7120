/* weirctl queue: where queues are stored. */
#include <string.h>

#include "apps/cli/common/text.h"
#include "apps/cli/queue/queue.h"

static void add_json(struct json *json, const struct weir_queue_ledger *ledger)
{
    json_object_begin(json, NULL);
    json_number(json, "id", ledger->id);
    json_string(json, "name", ledger->name);
    queue_json_leader(json, ledger->leader);
    json_string(json, "queue", ledger->queue);
    json_string(json, "key", ledger->key);
    json_number(json, "keep_s", ledger->keep_s);
    json_number(json, "parts", ledger->parts);
    json_bool(json, "reported", ledger->reported);
    json_number(json, "bytes", ledger->bytes);
    json_number(json, "live_bytes", ledger->live_bytes);
    json_number(json, "orphans", ledger->orphans);
    json_string(json, "error", ledger->error);
    json_object_end(json);
}

static void add_row(struct table *table, const struct weir_queue_ledger *ledger)
{
    char keep[TEXT_DURATION_BYTES], size[TEXT_SIZE_BYTES] = "?", live[TEXT_SIZE_BYTES] = "?";
    text_duration((uint64_t)ledger->keep_s * 1000, keep);
    if (ledger->reported) {
        text_size(ledger->bytes, size);
        text_size(ledger->live_bytes, live);
    }
    table_add(table, TABLE_PLAIN, "%s", ledger->name);
    table_add(table, ledger->leader == 0 ? TABLE_BAD : TABLE_PLAIN, "%s%.0u",
              ledger->leader == 0 ? "none" : "broker-", ledger->leader);
    table_add(table, TABLE_PLAIN, "%s", ledger->queue[0] != '\0' ? ledger->queue : "(shared)");
    table_add(table, TABLE_PLAIN, "%u", ledger->parts);
    table_add(table, TABLE_PLAIN, "%s", keep);
    table_add(table, TABLE_PLAIN, "%s", size);
    table_add(table, TABLE_PLAIN, "%s", live);
    table_add(table, TABLE_BAD, "%s",
              ledger->error[0] == '\0' && ledger->orphans > 0 ? "has unknown queues"
                                                              : ledger->error);
}

int run_queue_ledgers(struct program *program, const char *const *words)
{
    static const char *const headings[] = {"LEDGER", "LEADER", "QUEUE", ">PARTS",
                                           ">KEEP",  ">SIZE",  ">LIVE", "PROBLEM"};
    struct weir_queues *all = NULL;
    (void)words;
    int code =
        queue_admin(program, &(struct weir_queue_request){.action = WEIR_QUEUE_LEDGERS}, &all);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    struct json json = {0};
    struct table table;
    table_init(&table, headings, sizeof(headings) / sizeof(headings[0]));
    json_object_begin(&json, NULL);
    json_array_begin(&json, "ledgers");
    for (size_t i = 0; i < all->ledger_count; i++) {
        add_json(&json, &all->ledgers[i]);
        add_row(&table, &all->ledgers[i]);
    }
    json_array_end(&json);
    json_object_end(&json);
    weir_queues_free(all);
    return program_print_either(program, &json, &table);
}

int run_queue_parts(struct program *program, const char *const *words)
{
    uint64_t parts = 0;
    struct error bad;
    if (strcmp(words[1], "auto") != 0 &&
        args_number(words[1], "N", 1, 32, &parts, &bad) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID,
                            "the number of parts must be 1, 2, 4, 8, 16, 32 or auto");
    }
    const struct weir_queue_request request = {
        .action = WEIR_QUEUE_PARTS, .name = words[0], .parts = (uint32_t)parts};
    int code = queue_admin(program, &request, NULL);
    return code == EXIT_CODE_OK ? queue_print_outcome(program, words[0], "fixed_parts", parts)
                                : code;
}

int run_queue_adopt(struct program *program, const char *const *words)
{
    struct weir_queues *adopted = NULL;
    (void)words;
    int code =
        queue_admin(program, &(struct weir_queue_request){.action = WEIR_QUEUE_ADOPT}, &adopted);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        json_array_begin(&json, "adopted");
        for (size_t i = 0; i < adopted->count; i++) {
            json_string(&json, NULL, adopted->queues[i].name);
        }
        json_array_end(&json);
        json_object_end(&json);
        code = program_print_json(program, &json);
    } else {
        for (size_t i = 0; i < adopted->count; i++) {
            (void)printf("adopted %s\n", adopted->queues[i].name);
        }
        (void)fputs(adopted->count == 0 ? "nothing to adopt\n" : "", stdout);
    }
    weir_queues_free(adopted);
    return code;
}
