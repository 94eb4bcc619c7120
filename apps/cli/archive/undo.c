/* weirctl archive undo and archive undoable. */
#include <stdio.h>
#include <string.h>

#include "apps/cli/archive/recover.h"
#include "apps/cli/common/table.h"
#include "apps/cli/common/text.h"
#include "apps/cli/common/values.h"
#include "base/cleanup.h"
#include "client/admin/admin.h"
#include "client/admin/undo.h"

/* A stream cannot be deleted before its queues, so these are part of the same mistake. */
enum { QUEUES_BEFORE_MS = 3600 * 1000 };

static bool is_of_queue(const Weir__ArchiveUndos__Item *item)
{
    return item != NULL && item->kind >= WEIR__ARCHIVE_UNDOS__KIND__DELETED_QUEUE;
}

static const char *what_happened(const Weir__ArchiveUndos__Item *item)
{
    return item->kind == WEIR__ARCHIVE_UNDOS__KIND__SHORTENED_RETENTION ? "shortened"
           : item->kind == WEIR__ARCHIVE_UNDOS__KIND__PURGED_QUEUE      ? "purged"
                                                                        : "deleted";
}

static void write_undo(struct json *json, const char *name, const Weir__ArchiveUndos__Item *item)
{
    json_string(json, "name", name);
    json_string(json, "kind", is_of_queue(item) ? "queue" : "stream");
    json_string(json, "what", what_happened(item));
    json_number(json, "time_ms", item->time_ms);
    json_number(json, "until_ms", item->until_ms);
}

/* NULL: *error says why. */
static const Weir__ArchiveUndos *list_undos(struct program *program, const char *prefix,
                                            struct arena *arena, struct weir_error *error)
{
    Weir__ArchiveControl request = WEIR__ARCHIVE_CONTROL__INIT;
    request.action = WEIR__ARCHIVE_CONTROL__ACTION__LIST_UNDOS;
    request.stream = admin_text(prefix);
    struct admin_read call = {RPC_ARCHIVE_CONTROL, &request.base, &weir__archive_undos__descriptor,
                              arena, NULL};
    return admin_read(program->client, &call, program->timeout_ms, error) == WEIR_OK ? call.reply
                                                                                     : NULL;
}

int run_archive_undoable(struct program *program, const char *const *words)
{
    static const char *const headings[] = {"NAME", "KIND", "WHAT", "WHEN", "UNTIL"};
    AUTO(arena_release) struct arena arena = {0};
    struct weir_error error;
    (void)words;
    const Weir__ArchiveUndos *undos =
        list_undos(program, args_given(&program->args, "--prefix", 0), &arena, &error);
    if (undos == NULL) {
        return program_error(program, &error);
    }
    if (program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        json_array_begin(&json, "undoable");
        for (size_t i = 0; i < undos->n_items; i++) {
            json_object_begin(&json, NULL);
            write_undo(&json, undos->items[i]->name, undos->items[i]);
            json_object_end(&json);
        }
        json_array_end(&json);
        json_bool(&json, "has_more", undos->has_more);
        json_object_end(&json);
        return program_print_json(program, &json);
    }
    AUTO(table_release) struct table table;
    table_init(&table, headings, sizeof(headings) / sizeof(headings[0]));
    for (size_t i = 0; i < undos->n_items; i++) {
        const Weir__ArchiveUndos__Item *item = undos->items[i];
        char when[TEXT_TIME_BYTES], until[TEXT_TIME_BYTES];
        text_time(item->time_ms, when);
        text_time(item->until_ms, until);
        table_add(&table, TABLE_PLAIN, "%s", item->name);
        table_add(&table, TABLE_PLAIN, "%s", is_of_queue(item) ? "queue" : "stream");
        table_add(&table, TABLE_PLAIN, "%s", what_happened(item));
        table_add(&table, TABLE_PLAIN, "%s", when);
        table_add(&table, TABLE_PLAIN, "%s", until);
    }
    if (undos->n_items == 0) {
        (void)printf("There is nothing to undo.\n");
    } else {
        table_print(&table, stdout);
    }
    if (undos->has_more) {
        (void)printf("\nThere are older ones: pass --prefix.\n");
    }
    return EXIT_CODE_OK;
}

/* ---- undoing ---- */

struct undo {
    const char *name, *new_name; /* the second may be NULL */
    bool is_stream, is_queue;
    struct weir_archive_recovered result;
    const Weir__ArchiveUndos__Item *item;
    struct weir_error error;
};

static bool ask_undo(struct program *program, struct undo *undo, struct arena *arena)
{
    Weir__ArchiveRecovery recovery = WEIR__ARCHIVE_RECOVERY__INIT;
    Weir__ArchiveControl body = WEIR__ARCHIVE_CONTROL__INIT;
    recovery.new_name = admin_text(undo->new_name);
    recovery.is_stream = undo->is_stream;
    recovery.is_queue = undo->is_queue || strchr(undo->name, '/') != NULL;
    body.action = WEIR__ARCHIVE_CONTROL__ACTION__UNDO;
    body.stream = admin_text(undo->name);
    body.recovery = &recovery;
    unsigned flags = recover_is_dry_run(program) ? WEIR_ARCHIVE_DRY_RUN : 0;
    return admin_archive_undo(program->client, &body, flags, program->timeout_ms, arena,
                              &undo->result, &undo->item, &undo->error) == WEIR_OK;
}

static int print_queue(struct program *program, const char *name,
                       const Weir__ArchiveUndos__Item *item)
{
    if (program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        write_undo(&json, name, item);
        json_bool(&json, "dry_run", recover_is_dry_run(program));
        json_bool(&json, "is_empty", item->is_empty);
        json_number(&json, "retention_s", item->new_retention_s);
        json_object_end(&json);
        return program_print_json(program, &json);
    }
    char when[TEXT_TIME_BYTES], until[TEXT_TIME_BYTES];
    text_time(item->time_ms, when);
    text_time(item->until_ms, until);
    (void)printf("queue      %s\n%-10s %s\n", name, what_happened(item), when);
    (void)printf("messages   %s\n",
                 item->is_empty ? "none: the archive has none of them" : "all that it had then");
    recover_print_raise(item);
    if (recover_is_dry_run(program)) {
        (void)printf("\nNothing was changed. This is possible until %s.\n", until);
    }
    return EXIT_CODE_OK;
}

static bool is_listed_before(const Weir__ArchiveUndos *undos, size_t index)
{
    for (size_t i = 0; i < index; i++) {
        if (strcmp(undos->items[i]->name, undos->items[index]->name) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns their names, separated by spaces. A failure is a warning, since the stream is back. */
static const char *undo_queues_over(struct program *program, const struct undo *stream,
                                    struct arena *arena)
{
    struct weir_error error;
    const char *names = "", *prefix = (const char *)arena_format(arena, "%s/", stream->name).data;
    const Weir__ArchiveUndos *undos = list_undos(program, prefix, arena, &error);
    if (undos == NULL) {
        (void)fprintf(stderr, "%s: warning: queues over the stream stay deleted: %s\n",
                      program->name, error.text);
    }
    for (size_t i = 0; undos != NULL && i < undos->n_items && !arena->failed; i++) {
        const Weir__ArchiveUndos__Item *item = undos->items[i];
        struct undo queue = {.name = item->name, .is_queue = true};
        if (item->stream != stream->item->stream || is_listed_before(undos, i) ||
            item->time_ms + QUEUES_BEFORE_MS < stream->item->time_ms) {
            continue;
        }
        if (stream->new_name != NULL) {
            queue.new_name =
                (const char *)arena_format(arena, "%s%s", stream->new_name, strchr(item->name, '/'))
                    .data;
        }
        const char *name = queue.new_name != NULL ? queue.new_name : queue.name;
        if (recover_is_dry_run(program) || ask_undo(program, &queue, arena)) {
            names = (const char *)arena_format(arena, "%s%s%s", names, names[0] != '\0' ? " " : "",
                                               name)
                        .data;
        } else {
            (void)fprintf(stderr, "%s: warning: queue %s stays deleted: %s\n", program->name,
                          item->name, queue.error.text);
        }
    }
    return arena->failed ? "" : names;
}

int run_archive_undo(struct program *program, const char *const *words)
{
    AUTO(arena_release) struct arena arena = {0};
    struct values values = {.program = program};
    const char *kind = values_text(&values, "--kind");
    struct undo undo = {.name = words[0],
                        .new_name = values_text(&values, "--as"),
                        .is_stream = kind != NULL && strcmp(kind, "stream") == 0,
                        .is_queue = kind != NULL && strcmp(kind, "queue") == 0};
    values_require(&values, kind == NULL || undo.is_stream || undo.is_queue,
                   "--kind is stream or queue");
    int code = values_finish(&values);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (!ask_undo(program, &undo, &arena)) {
        return program_error(program, &undo.error);
    }
    const char *name = undo.new_name != NULL ? undo.new_name : undo.name;
    if (is_of_queue(undo.item)) {
        return print_queue(program, name, undo.item);
    }
    const char *queues = undo.item != NULL && undo.item->has_positions
                             ? undo_queues_over(program, &undo, &arena)
                             : "";
    return recover_print(program, &(struct recovered){name, &undo.result, undo.item, queues});
}
