/* weirctl team. */
#include <inttypes.h>
#include <string.h>
#include <strings.h>

#include "apps/cli/common/text.h"
#include "apps/cli/common/values.h"
#include "base/cleanup.h"
#include "client/admin/admin.h"
#include "proto/schema/team.pb-c.h"

#define QUOTA_MAX (UINT64_C(1) << 53) /* what JSON's readers keep exact */

enum { STORED_BYTES, SHARDS, WRITE_BYTES, QUOTAS };

struct figure {
    const char *key, *option;
    uint64_t used, quota;
    bool is_size;
};

static struct figure figure_of(const Weir__Teams__Use *use, size_t which)
{
    const struct figure all[QUOTAS] = {
        [STORED_BYTES] = {"stored_bytes", "stored-bytes",
                          use->stream_bytes + use->queue_bytes + use->topic_bytes +
                              (use->team->counts_all ? use->derived_bytes : 0),
                          use->team->stored_bytes, true},
        [SHARDS] = {"shards", "shards", use->shards, use->team->shards, false},
        [WRITE_BYTES] = {"write_bytes", "write-bytes", use->write_bytes, use->team->write_bytes,
                         true},
    };
    return all[which];
}

/* ---- output ---- */

static void write_team(struct json *json, const Weir__Teams__Use *use)
{
    const Weir__Team *team = use->team;
    json_object_begin(json, NULL);
    json_string(json, "name", team->name);
    json_array_begin(json, "prefixes");
    for (size_t i = 0; i < team->n_prefixes; i++) {
        json_string(json, NULL, team->prefixes[i]);
    }
    json_array_end(json);
    json_array_begin(json, "tags");
    for (size_t i = 0; i < team->n_tags; i++) {
        json_object_begin(json, NULL);
        json_string(json, "key", team->tags[i]->key);
        json_string(json, "value", team->tags[i]->value);
        json_object_end(json);
    }
    json_array_end(json);
    for (size_t i = 0; i < QUOTAS; i++) {
        const struct figure figure = figure_of(use, i);
        json_object_begin(json, figure.key);
        json_number(json, "used", figure.used);
        if (figure.quota == 0) {
            json_null(json, "quota");
        } else {
            json_number(json, "quota", figure.quota);
        }
        if (i == STORED_BYTES) {
            json_number(json, "streams", use->stream_bytes);
            json_number(json, "queues", use->queue_bytes);
            json_number(json, "topics", use->topic_bytes);
            json_number(json, "internal", use->derived_bytes);
            json_bool(json, "known", !use->is_incomplete);
        }
        json_object_end(json);
    }
    json_bool(json, "counts_all", team->counts_all);
    json_number(json, "rejected_writes", use->rejected_writes);
    json_object_end(json);
}

struct amount {
    char text[24];
};

static struct amount amount_of(uint64_t value, bool is_size)
{
    struct amount amount;
    if (is_size) {
        text_size(value, amount.text);
    } else {
        (void)snprintf(amount.text, sizeof(amount.text), "%" PRIu64, value);
    }
    return amount;
}

static enum table_colour colour_of(struct figure figure)
{
    return figure.quota != 0 && figure.used >= figure.quota ? TABLE_BAD : TABLE_PLAIN;
}

static void add_list_row(struct table *table, const Weir__Teams__Use *use)
{
    table_add(table, TABLE_PLAIN, "%s", use->team->name);
    for (size_t i = 0; i < QUOTAS; i++) {
        const struct figure figure = figure_of(use, i);
        table_add(table, colour_of(figure), "%s%s%s%s",
                  i == STORED_BYTES && use->is_incomplete ? "at least " : "",
                  amount_of(figure.used, figure.is_size).text, figure.quota == 0 ? "" : " of ",
                  figure.quota == 0 ? "" : amount_of(figure.quota, figure.is_size).text);
    }
}

static int print_team(const struct program *program, const Weir__Teams__Use *use)
{
    static const char *const headings[] = {"QUOTA", ">USED", ">OF", ">%"};
    const Weir__Team *team = use->team;
    if (program->json) {
        struct json json = {0};
        write_team(&json, use);
        return program_print_json(program, &json);
    }
    (void)printf("team      %s\n", team->name);
    for (size_t i = 0; i < team->n_prefixes; i++) {
        (void)printf("prefix    %s*\n", team->prefixes[i]);
    }
    for (size_t i = 0; i < team->n_tags; i++) {
        (void)printf("tag       %s=%s\n", team->tags[i]->key, team->tags[i]->value);
    }
    (void)printf("stored    %s in streams, %s in queues", amount_of(use->stream_bytes, true).text,
                 amount_of(use->queue_bytes, true).text);
    if (team->stored_bytes != 0 || use->topic_bytes != 0) {
        (void)printf(", %s in topics", amount_of(use->topic_bytes, true).text);
    }
    if (use->derived_bytes != 0) {
        (void)printf(", %s in SQL applications and deliveries%s",
                     amount_of(use->derived_bytes, true).text,
                     team->counts_all ? "" : " (not counted until a quota is changed)");
    }
    (void)printf("%s\nrejected  %" PRIu64 " writes\n\n",
                 use->is_incomplete ? " (some sizes are not reported yet)" : "",
                 use->rejected_writes);
    struct table table;
    table_init(&table, headings, sizeof(headings) / sizeof(headings[0]));
    for (size_t i = 0; i < QUOTAS; i++) {
        const struct figure figure = figure_of(use, i);
        table_add(&table, TABLE_PLAIN, "%s", figure.option);
        table_add(&table, colour_of(figure), "%s", amount_of(figure.used, figure.is_size).text);
        if (figure.quota == 0) {
            table_add(&table, TABLE_FAINT, "none");
            table_add(&table, TABLE_FAINT, "-");
        } else {
            table_add(&table, TABLE_PLAIN, "%s", amount_of(figure.quota, figure.is_size).text);
            table_add(&table, colour_of(figure), "%" PRIu64, figure.used * 100 / figure.quota);
        }
    }
    return program_print_table(program, &table);
}

/* ---- commands ---- */

static int get_teams(const struct program *program, struct arena *arena, const Weir__Teams **out)
{
    Weir__Empty request = WEIR__EMPTY__INIT;
    struct admin_read read = {RPC_TEAMS, &request.base, &weir__teams__descriptor, arena, NULL};
    struct weir_error error;
    enum weir_status status = admin_read(program->client, &read, program->timeout_ms, &error);
    *out = status == WEIR_OK ? read.reply : NULL;
    return status == WEIR_OK ? EXIT_CODE_OK : program_error(program, &error);
}

int run_team_list(struct program *program, const char *const *words)
{
    static const char *const headings[] = {"TEAM", ">STORED", ">SHARDS", ">WRITTEN/S"};
    AUTO(arena_release) struct arena arena = {0};
    const Weir__Teams *all = NULL;
    int code = get_teams(program, &arena, &all);
    (void)words;
    if (all == NULL) {
        return code;
    }
    struct json json = {0};
    struct table table;
    table_init(&table, headings, sizeof(headings) / sizeof(headings[0]));
    json_object_begin(&json, NULL);
    json_array_begin(&json, "teams");
    for (size_t i = 0; i < all->n_teams; i++) {
        write_team(&json, all->teams[i]);
        add_list_row(&table, all->teams[i]);
    }
    json_array_end(&json);
    json_object_end(&json);
    return program_print_either(program, &json, &table);
}

int run_team_describe(struct program *program, const char *const *words)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__Teams *all = NULL;
    int code = get_teams(program, &arena, &all);
    for (size_t i = 0; all != NULL && i < all->n_teams; i++) {
        if (strcmp(all->teams[i]->team->name, words[0]) == 0) {
            return print_team(program, all->teams[i]);
        }
    }
    return all == NULL ? code
                       : program_fail(program, WEIR_NOT_FOUND, "there is no team %s", words[0]);
}

static int change(const struct program *program, Weir__Team *team, bool deletes)
{
    Weir__TeamControl body = WEIR__TEAM_CONTROL__INIT;
    body.team = team;
    body.deletes = deletes;
    const struct admin_question question = {
        .method = RPC_TEAM_CONTROL, .body = &body.base, .changes = true};
    struct weir_error error;
    return admin_ask(program->client, &question, ADMIN_WAIT(program->timeout_ms, NULL, &error)) ==
                   WEIR_OK
               ? EXIT_CODE_OK
               : program_error(program, &error);
}

/* As TeamControl has it. */
static uint64_t read_quota(struct values *values, const char *option, bool is_size)
{
    const char *text = values_text(values, option);
    if (text != NULL && strcmp(text, "none") == 0) {
        return UINT64_MAX;
    }
    return (is_size ? values_bytes : values_number)(values, option, 1, QUOTA_MAX, 0);
}

static char *copy_text(struct arena *arena, const char *text, size_t length)
{
    return admin_text((const char *)arena_copy(arena, bytes_of(text, length)).data);
}

/* NULL: it is new, or the caller may not see it. */
static const Weir__Team *find_former(const struct program *program, struct arena *arena,
                                     const char *name)
{
    Weir__Empty request = WEIR__EMPTY__INIT;
    struct admin_read read = {RPC_TEAMS, &request.base, &weir__teams__descriptor, arena, NULL};
    struct weir_error error;
    if (admin_read(program->client, &read, program->timeout_ms, &error) != WEIR_OK) {
        return NULL;
    }
    const Weir__Teams *all = read.reply;
    for (size_t i = 0; i < all->n_teams; i++) {
        if (strcmp(all->teams[i]->team->name, name) == 0) {
            return all->teams[i]->team;
        }
    }
    return NULL;
}

/* Whoever meant to add a prefix has taken the other resources out of the team's quotas and bill. */
static void warn_of_dropped(const struct program *program, const Weir__Team *former,
                            const Weir__Team *team)
{
    for (size_t i = 0; i < former->n_prefixes; i++) {
        bool stays = false;
        for (size_t k = 0; k < team->n_prefixes; k++) {
            stays |= strcmp(team->prefixes[k], former->prefixes[i]) == 0;
        }
        if (!stays) {
            (void)fprintf(
                stderr,
                "%s: warning: team %s no longer has the prefix %s*\n"
                "    Its people keep their permissions until you repeat weirctl iam allow.\n",
                program->name, team->name, former->prefixes[i]);
        }
    }
    for (size_t i = 0; i < former->n_tags; i++) {
        bool stays = false;
        for (size_t k = 0; k < team->n_tags; k++) {
            stays |= strcasecmp(team->tags[k]->key, former->tags[i]->key) == 0 &&
                     strcmp(team->tags[k]->value, former->tags[i]->value) == 0;
        }
        if (!stays) {
            (void)fprintf(stderr, "%s: warning: team %s no longer has the tag %s=%s\n",
                          program->name, team->name, former->tags[i]->key, former->tags[i]->value);
        }
    }
}

int run_team_set(struct program *program, const char *const *words)
{
    AUTO(arena_release) struct arena arena = {0};
    struct values values = {.program = program};
    char *prefixes[ARGS_GIVEN_MAX];
    Weir__Tag tags[ARGS_GIVEN_MAX], *tag_pointers[ARGS_GIVEN_MAX];
    Weir__Team team = WEIR__TEAM__INIT;
    team.name = admin_text(words[0]);
    team.prefixes = prefixes;
    team.tags = tag_pointers;
    for (const char *text; (text = args_given(&program->args, "--prefix", team.n_prefixes));) {
        size_t length = strlen(text);
        values_require(&values, length > 0, "--prefix is empty: '*' stands for all names");
        length -= length > 0 && text[length - 1] == '*'; /* as a policy has it */
        prefixes[team.n_prefixes++] = copy_text(&arena, text, length);
    }
    for (const char *text; (text = args_given(&program->args, "--tag", team.n_tags));) {
        size_t length = strcspn(text, "=");
        values_require(&values, text[length] == '=', "--tag takes KEY=VALUE, not %.60s", text);
        Weir__Tag *tag = tag_pointers[team.n_tags] = &tags[team.n_tags];
        weir__tag__init(tag);
        tag->key = copy_text(&arena, text, length);
        tag->value = admin_text(text + length + (text[length] == '='));
        team.n_tags++;
    }
    team.stored_bytes = read_quota(&values, "--stored-bytes", true);
    team.shards = read_quota(&values, "--shards", false);
    team.write_bytes = read_quota(&values, "--write-bytes", true);
    values_require(&values, !arena.failed, "out of memory");
    int code = values_finish(&values);
    const Weir__Team *former = code == EXIT_CODE_OK && team.n_prefixes + team.n_tags > 0
                                   ? find_former(program, &arena, team.name)
                                   : NULL;
    code = code == EXIT_CODE_OK ? change(program, &team, false) : code;
    if (code == EXIT_CODE_OK && former != NULL) {
        warn_of_dropped(program, former, &team);
    }
    return code == EXIT_CODE_OK ? run_team_describe(program, words) : code;
}

int run_team_delete(struct program *program, const char *const *words)
{
    Weir__Team team = WEIR__TEAM__INIT;
    team.name = admin_text(words[0]);
    int code = change(program, &team, true);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (!program->json) {
        (void)printf("team %s is deleted; its resources stay\n", team.name);
        return EXIT_CODE_OK;
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_string(&json, "name", team.name);
    json_object_end(&json);
    return program_print_json(program, &json);
}
