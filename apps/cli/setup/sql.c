/* SQL applications. Whichever way the file gives them, they become `code` and `tables`. */
#include "apps/cli/sql/sql.h"

#include <string.h>

#include "apps/analytics/definition/given.h"
#include "apps/analytics/definition/streams.h"
#include "apps/analytics/prepare/prepare.h"
#include "apps/analytics/tables/tables.h"
#include "apps/cli/setup/kinds.h"
#include "base/crc32c.h"
#include "base/split.h"
#include "base/stream_name.h"

static enum weir_status list_applications(struct setup *setup, const struct setup_resource *parent,
                                          struct weir_error *error)
{
    (void)parent;
    return setup_list_definitions(setup, SETUP_SQL, DEFINITION_KIND, NULL, error);
}

static bool read_body(struct setup *setup, const struct setup_resource *found,
                      struct definition_body *out)
{
    const struct weir_definition *row = found->row;
    return definition_read(bytes_of(row->body, row->body_size), &setup->arena, out) == STATUS_OK;
}

static const char *tasks_text(struct setup *setup, struct parallelism given)
{
    return given.tasks == 0 ? "auto"
           : given.compute == 0
               ? setup_format(setup, "%u", given.tasks)
               : setup_format(setup, "%u+%u", given.tasks - given.compute, given.compute);
}

/* A plan does not read a table that lies in a stream: it compares this. */
static const char *table_digest(struct setup *setup, size_t size, uint32_t checksum)
{
    return setup_format(setup, "%zu bytes with the checksum %08x", size, checksum);
}

static const char *stored_table_text(struct setup *setup, const struct setup_resource *found,
                                     const struct stored_table *table)
{
    AUTO(buf_release) struct buf text = {0};
    struct weir_error error;
    if (setup->path != NULL) {
        return table_digest(setup, table->size, table->checksum);
    }
    if (table_stream_get(setup->program->client, table, setup->program->timeout_ms,
                         (struct table_cancel){0}, &text, &error) != WEIR_OK) {
        setup_fail(setup, found, &error);
    }
    return setup_text(setup, buf_bytes(&text));
}

static void show_application(struct setup *setup, struct setup_resource *found)
{
    struct definition_body body = {0};
    if (!read_body(setup, found, &body)) {
        setup_fail(setup, found,
                   &(struct weir_error){WEIR_UNSUPPORTED, "a newer weirctl has written it"});
        return;
    }
    setup_put(setup, found, "from",
              body.from == DEFINITION_FROM_TRIM_HORIZON ? "trim-horizon" : NULL, NULL);
    setup_put(setup, found, "tasks", tasks_text(setup, body.parallelism), "auto");
    setup_put(setup, found, "code", setup_text(setup, body.sql), NULL);
    const struct plan_given given = definition_given(&body);
    struct plan *plan =
        body.table_count == 0 ? NULL : plan_new(body.sql, &given, &(struct sql_errors){0});
    for (size_t i = 0; plan != NULL && i < plan->table_count && i < body.table_count; i++) {
        (void)setup_put_member(setup, found, "tables", setup_text(setup, plan->tables[i].file),
                               body.stored[i].stream[0] != '\0'
                                   ? stored_table_text(setup, found, &body.stored[i])
                                   : setup_text(setup, body.tables[i]));
    }
    plan_free(plan);
}

/* Where the command looks for a table of the SQL at `path`. */
static const char *table_path(struct setup *setup, const char *path, const char *file)
{
    const char *slash = strrchr(path, '/');
    return file[0] == '/' || slash == NULL
               ? file
               : setup_format(setup, "%.*s/%s", (int)(slash - path), path, file);
}

/* Git gives a file other line ends on Windows, and that is no change. `text` and `stored` may be NULL. */
static const char *stored_if_same(const char *text, const char *stored)
{
    for (const char *a = text, *b = stored; a != NULL && b != NULL; a++, b++) {
        a += a[0] == '\r' && a[1] == '\n';
        b += b[0] == '\r' && b[1] == '\n';
        if (*a != *b || *a == '\0') {
            return *a == *b ? stored : text;
        }
    }
    return text;
}

static void read_application_table(struct setup *setup, struct setup_resource *wanted,
                                   const char *file)
{
    const struct setup_entry *given = setup_entry(wanted, "tables", file);
    const char *text = given != NULL ? given->value
                                     : setup_read_file(setup, wanted, "file",
                                                       table_path(setup, wanted->row, file));
    struct setup_entry *stored = setup_entry(wanted->found, "tables", file);
    struct setup_entry *entry = setup_put_member(
        setup, wanted, "tables", file, stored_if_same(text, stored == NULL ? NULL : stored->value));
    entry->reference = ""; /* the SQL reads it */
    if (text != NULL && stored != NULL &&
        strcmp(stored->value, table_digest(setup, strlen(text), crc32c(0, text, strlen(text)))) ==
            0) {
        stored->value = entry->value;
    }
}

static void require_streams(struct setup *setup, struct setup_resource *wanted,
                            const struct definition_body *body)
{
    struct bytes lists[] = {body->reads, body->writes};
    for (size_t i = 0; i < 2; i++) {
        while (lists[i].size > 0) {
            const char *name = setup_text(setup, bytes_split(&lists[i], ','));
            if (!stream_is_internal(name) &&
                strncmp(name, FIREHOSE_STREAM, strlen(FIREHOSE_STREAM)) != 0) {
                setup_require(setup, wanted, "file", SETUP_STREAMS, name);
            }
        }
    }
}

/* Plans the code as `sql create` or `sql update` would, for its mistakes and the names of its tables. */
static void check_code(struct setup *setup, struct setup_resource *wanted,
                       const struct setup_entry *code)
{
    struct definition_body old = {0};
    struct sql_errors errors = {0};
    if (wanted->found != NULL) {
        (void)read_body(setup, wanted->found, &old);
    }
    const struct plan_given given = definition_next_given(&old, false, &setup->arena);
    struct plan *plan = plan_new(bytes_of_string(code->value), &given, &errors);
    for (size_t i = 0; plan != NULL && i < plan->table_count; i++) {
        read_application_table(setup, wanted, setup_text(setup, plan->tables[i].file));
    }
    for (size_t i = 0; plan == NULL && i < errors.count; i++) {
        bool is_inline = code->line != 0 && code->reference == NULL;
        (void)fprintf(stderr, "%s:%u: %s: %s\n",
                      is_inline ? setup->path : (const char *)wanted->row,
                      errors.list[i].place.line + (is_inline ? code->line - 1 : 0),
                      setup_label(setup, wanted), errors.list[i].text);
    }
    if (plan == NULL) {
        wanted->has_mistake = true;
        setup->mistakes++;
    } else if (plan->output_count == 0 && plan->select == SIZE_MAX) {
        setup_mistake(setup, wanted, NULL,
                      "its SQL has no output: INSERT INTO a table, or CREATE OUTPUT");
    } else {
        struct definition_body declared = {0};
        if (definition_declare_streams(&declared, plan)) {
            require_streams(setup, wanted, &declared);
        }
    }
    plan_free(plan);
}

static void check_application(struct setup *setup, struct setup_resource *wanted)
{
    const char *file = setup_get(wanted, "file"), *tasks = setup_get(wanted, "tasks");
    struct setup_entry *code = setup_entry(wanted, "code", "");
    struct parallelism parallelism = {0};
    struct program program;
    if ((file == NULL) == (code == NULL)) {
        setup_mistake(setup, wanted, NULL, "it needs either file or code");
        return;
    }
    /* Its row is the path beside which its tables are. */
    file = file == NULL && code->reference != NULL && code->reference[0] == 'f'
               ? strchr(code->reference, ':') + 1
               : file;
    wanted->row =
        setup_path(setup, file != NULL ? file : setup_format(setup, "%s.sql", wanted->name));
    if (code == NULL) {
        code = setup_put_member(setup, wanted, "code", "",
                                setup_read_file(setup, wanted, "file", wanted->row));
        setup_put(setup, wanted, "file", NULL, NULL);
    }
    if (tasks != NULL && setup_parse(setup, wanted, &(struct setup_step){0}, &program) &&
        sql_read_parallelism(&program, tasks, &parallelism) != EXIT_CODE_OK) {
        wanted->has_mistake = true;
        setup->mistakes++;
    }
    setup_put(setup, wanted, "tasks", tasks == NULL ? NULL : tasks_text(setup, parallelism),
              "auto");
    const char *stored = setup_get(wanted->found, "code");
    code->value = stored_if_same(code->value, stored);
    if (stored != NULL && code->value == stored) {
        /* It may be valid only by the rules of an earlier release. */
        struct definition_body body = {0};
        if (setup->prunes && read_body(setup, wanted->found, &body)) {
            require_streams(setup, wanted, &body);
        }
        SETUP_EACH(const struct setup_entry, entry, wanted->found->entries)
        {
            if (strcmp(entry->key, "tables") == 0) {
                read_application_table(setup, wanted, entry->member);
            }
        }
    } else if (code->value != NULL) {
        check_code(setup, wanted, code);
    }
    SETUP_EACH(const struct setup_entry, entry, wanted->has_mistake ? NULL : wanted->entries)
    {
        if (strcmp(entry->key, "tables") == 0 &&
            (entry->reference == NULL || entry->reference[0] != '\0')) {
            setup_mistake(setup, wanted, "tables", "its SQL reads no file %s", entry->member);
        }
    }
}

static bool creates_streams(const struct setup *setup)
{
    for (const struct setup_resource *r = setup->planned; r != NULL; r = r->next_planned) {
        if ((r->kind == SETUP_STREAMS || r->kind == SETUP_TARGETS) && r->found == NULL) {
            return true;
        }
    }
    return false;
}

/* By a dry run of the update. That is not possible while streams that it may need are missing. */
static void foresee_update(struct setup *setup, struct setup_resource *wanted,
                           const struct setup_step *step)
{
    struct setup_step dry = *step;
    struct program program;
    struct sql_consents needs = {0};
    if (creates_streams(setup)) {
        wanted->note =
            "whether it keeps its state shows once the new resources exist; if not, apply stops there without --accept-loss";
        return;
    }
    dry.options = NULL;
    dry.option_count = 0;
    setup_option(setup, &dry, "dry-run", NULL);
    if (setup_parse(setup, wanted, &dry, &program) &&
        sql_foresee(&program, dry.words, &needs) != EXIT_CODE_OK) {
        setup->mistakes++;
    }
    wanted->loss = needs.loss;
    if (needs.repeats) {
        wanted->note = "the update could write results again, which needs --accept-repeats";
    }
    if (needs.repeats && setup->is_applied &&
        args_given(&setup->program->args, "--accept-repeats", 0) == NULL) {
        setup_mistake(setup, wanted, NULL, "%s", wanted->note);
    }
}

static void change_application(struct setup *setup, struct setup_resource *wanted)
{
    if (wanted->found == NULL || setup_changed(wanted, "code") != NULL ||
        setup_changed(wanted, "tables") != NULL) {
        struct setup_step *step =
            setup_step(setup, wanted, wanted->found == NULL ? "sql create" : "sql update",
                       wanted->name, (const char *)wanted->row, NULL);
        setup_give(setup, step, wanted->row, setup_get(wanted, "code"));
        SETUP_EACH(const struct setup_entry, entry, wanted->entries)
        {
            if (strcmp(entry->key, "tables") == 0) {
                setup_give(setup, step, table_path(setup, wanted->row, entry->member),
                           entry->value);
            }
        }
        if (wanted->found == NULL) {
            setup_add_options(setup, step, wanted, false);
        } else {
            foresee_update(setup, wanted, step);
        }
        if (wanted->found == NULL
                ? setup_get(wanted, "accept-loss") != NULL
                : setup->program->accept_loss && (wanted->loss != NULL || creates_streams(setup))) {
            setup_option(setup, step, "accept-loss", NULL);
        }
        if (wanted->found != NULL &&
            args_given(&setup->program->args, "--accept-repeats", 0) != NULL) {
            setup_option(setup, step, "accept-repeats", NULL);
        }
    }
    if (wanted->found != NULL && setup_changed(wanted, "tasks") != NULL) {
        (void)setup_step(setup, wanted, "sql scale", wanted->name, setup_get(wanted, "tasks"),
                         NULL);
    }
}

const struct setup_kind setup_sql = {
    "sql",
    "SQL application",
    "sql create",
    "sql update",
    "sql delete",
    "its state",
    (const struct setup_key[]){{"file", .shape = SHAPE_TEXT},
                               {"code", .shape = SHAPE_CONTENT},
                               {"tables", .shape = SHAPE_CONTENT_MAP},
                               {"from", .use = USE_AT_CREATION},
                               {"tasks", .use = USE_IF_GIVEN},
                               {"accept-loss", SHAPE_FLAG, .use = USE_AT_CREATION},
                               {0}},
    .list = list_applications,
    .show = show_application,
    .check_name = setup_check_name,
    .check = check_application,
    .change = change_application};
