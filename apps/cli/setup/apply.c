/* weirctl plan and apply. */
#include <fcntl.h>
#include <string.h>

#include "apps/cli/setup/plan.h"
#include "base/cleanup.h"
#include "base/sha256.h"
#include "base/url.h"

enum action { ACTION_CREATE, ACTION_UPDATE, ACTION_DELETE, ACTIONS };
enum { PLAN_ID_BYTES = 6, CODE_LINES_SHOWN = 20 };

static const struct {
    const char *sign, *verb, *done;
} action_words[ACTIONS] = {{"+", "create", "created"},
                           {"~", "update", "updated"},
                           {"-", "delete", "deleted"}};

struct plan_summary {
    size_t counts[ACTIONS], total, losses;
    char id[2 * PLAN_ID_BYTES + 1];
};

static enum action action_of(const struct setup_resource *resource)
{
    return resource->line == 0       ? ACTION_DELETE
           : resource->found == NULL ? ACTION_CREATE
                                     : ACTION_UPDATE;
}

static void hash_text(struct sha256 *hash, const char *text)
{
    sha256_add(hash, text == NULL ? bytes_of("\xff", 1) : bytes_of(text, strlen(text) + 1));
}

static struct plan_summary summarize(struct setup *setup)
{
    struct plan_summary summary = {0};
    struct sha256 hash = sha256_begin();
    uint8_t digest[SHA256_BYTES];
    for (const struct setup_resource *r = setup->planned; r != NULL; r = r->next_planned) {
        summary.counts[action_of(r)]++;
        summary.total++;
        summary.losses += r->loss != NULL;
        hash_text(&hash, action_words[action_of(r)].verb);
        hash_text(&hash, setup_label(setup, r));
        hash_text(&hash, r->loss);
        SETUP_EACH(const struct setup_change, change, r->changes)
        {
            bool is_secret = strcmp(change->key, "secret") == 0; /* which the ID must not betray */
            const char *const parts[] = {change->key, change->member, change->before,
                                         is_secret ? NULL : change->after};
            for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
                hash_text(&hash, parts[i]);
            }
        }
    }
    sha256_end(&hash, digest);
    for (size_t i = 0; i < PLAN_ID_BYTES; i++) {
        (void)snprintf(summary.id + 2 * i, 3, "%02x", digest[i]);
    }
    return summary;
}

/* ---- showing a plan ---- */

static const char *shown_value(struct setup *setup, enum setup_shape shape, const char *value)
{
    size_t lines = 0;
    if (value == NULL || shape == SHAPE_SECRET) {
        return value == NULL ? NULL : "(secret)";
    }
    if (shape != SHAPE_CONTENT && shape != SHAPE_CONTENT_MAP) {
        return strstr(value, "://") != NULL && shape == SHAPE_TEXT
                   ? setup_text(setup, bytes_of_string(url_shown(value).text))
                   : value;
    }
    for (const char *at = value; *at != '\0'; at++) {
        lines += *at == '\n' || at[1] == '\0';
    }
    return setup_format(setup, "(%zu %s, %zu bytes)", lines, lines == 1 ? "line" : "lines",
                        strlen(value));
}

static void print_code_lines(const char *sign, const char *from, const char *end)
{
    for (unsigned count = 0; from < end; count++) {
        if (count == CODE_LINES_SHOWN) {
            (void)printf("        %s ...\n", sign);
            return;
        }
        (void)printf("        %s ", sign);
        for (const char *at = from; strchr("\r\n", *at) == NULL;) {
            int length = (int)strcspn(at, "\t\r\n"); /* a tab would be printed as \u0009 */
            bool has_tab = at[length] == '\t';
            (void)printf("%.*s%s", length, at, has_tab ? "    " : "");
            at += length + has_tab;
        }
        (void)printf("\n");
        from += strcspn(from, "\n") + 1;
    }
}

/* From the first line that differs to the last one. */
static void print_code_change(const char *before, const char *after)
{
    size_t start = 0, old_end = strlen(before), new_end = strlen(after);
    for (size_t i = 0; before[i] == after[i] && before[i] != '\0'; i++) {
        start = before[i] == '\n' ? i + 1 : start;
    }
    while (old_end > start && new_end > start && before[old_end - 1] == after[new_end - 1]) {
        old_end--;
        new_end--;
    }
    bool is_whole = (old_end == start || before[old_end - 1] == '\n') &&
                    (new_end == start || after[new_end - 1] == '\n');
    size_t rest = is_whole ? 0 : strcspn(before + old_end, "\n");
    print_code_lines("-", before + start, before + old_end + rest);
    print_code_lines("+", after + start, after + new_end + rest);
}

/* Prints it, or with --json writes it. */
static void show_change(struct setup *setup, const struct setup_resource *resource,
                        const struct setup_change *change, struct json *json)
{
    struct setup_key key;
    (void)setup_key_find(resource->kind, change->key, &key);
    const char *before = shown_value(setup, key.shape, change->before);
    const char *after = shown_value(setup, key.shape, change->after);
    const char *name = change->member[0] == '\0' || key.shape == SHAPE_LIST
                           ? change->key
                           : setup_format(setup, "%s.%s", change->key, change->member);
    if (key.shape == SHAPE_LIST) {
        before = before == NULL ? NULL : change->member;
        after = after == NULL ? NULL : change->member;
    }
    if (setup->program->json) {
        json_object_begin(json, NULL);
        json_string(json, "key", name);
        before == NULL ? json_null(json, "from") : json_string(json, "from", before);
        after == NULL ? json_null(json, "to") : json_string(json, "to", after);
        json_object_end(json);
    } else if (before != NULL && after != NULL) {
        (void)printf("    ~ %s: %s -> %s\n", name, before, after);
        if (strcmp(change->key, "code") == 0) {
            print_code_change(change->before, change->after);
        }
    } else {
        (void)printf("    %s %s: %s\n", after != NULL ? "+" : "-", name,
                     after != NULL ? after : before);
    }
}

static void show_resource(struct setup *setup, const struct setup_resource *r, struct json *json)
{
    const struct setup_kind *kind = setup_kinds[r->kind];
    const char *loss = action_of(r) == ACTION_DELETE ? kind->deletion_loses : r->loss;
    bool is_text = !setup->program->json;
    if (is_text) {
        (void)printf("%s %s\n", action_words[action_of(r)].sign, setup_label(setup, r));
    }
    json_object_begin(json, NULL);
    json_string(json, "action", action_words[action_of(r)].verb);
    json_string(json, "section", kind->section);
    json_string(json, "name", url_shown(r->name).text);
    r->parent[0] == '\0' ? json_null(json, "of") : json_string(json, "of", r->parent);
    r->line == 0 ? json_null(json, "line") : json_number(json, "line", r->line);
    loss == NULL ? json_null(json, "loses") : json_string(json, "loses", loss);
    r->note == NULL ? json_null(json, "note") : json_string(json, "note", r->note);
    json_array_begin(json, "settings");
    SETUP_EACH(const struct setup_change, change, r->changes)
    {
        show_change(setup, r, change, json);
    }
    json_array_end(json);
    json_object_end(json);
    if (is_text && loss != NULL) {
        (void)printf("    ! loses %s%s\n", loss, r->loss != NULL ? "; needs --accept-loss" : "");
    }
    if (is_text && r->note != NULL) {
        (void)printf("    ! %s\n", r->note);
    }
}

static bool has_secrets(const struct setup *setup)
{
    const struct setup_list *targets = &setup->wanted[SETUP_TARGETS];
    for (size_t i = 0; i < targets->count; i++) {
        if (targets->all[i]->steps == NULL && setup_get(targets->all[i], "secret") != NULL) {
            return true;
        }
    }
    return false;
}

/* Leaves the JSON object open. */
static void show_plan(struct setup *setup, const struct plan_summary *summary, struct json *json)
{
    const struct setup_others others =
        setup->prunes ? (struct setup_others){0} : setup_others(setup);
    json_object_begin(json, NULL);
    json_string(json, "id", summary->id);
    json_number(json, "not_in_file", others.count);
    json_array_begin(json, "changes");
    for (const struct setup_resource *r = setup->planned; r != NULL; r = r->next_planned) {
        show_resource(setup, r, json);
    }
    json_array_end(json);
    if (setup->program->json) {
        return;
    }
    if (summary->total == 0) {
        (void)printf("No changes.\n");
    } else {
        (void)printf("\nPlan %s: %zu to create, %zu to update, %zu to delete.\n", summary->id,
                     summary->counts[ACTION_CREATE], summary->counts[ACTION_UPDATE],
                     summary->counts[ACTION_DELETE]);
    }
    if (others.count > 0) {
        (void)printf("Not in the file, and deleted only by --prune:\n");
    }
    for (size_t i = 0; i < others.count && i < SETUP_OTHERS_NAMED; i++) {
        (void)printf("    %s\n", setup_label(setup, others.first[i]));
    }
    if (others.count > SETUP_OTHERS_NAMED) {
        (void)printf("    and %zu more\n", others.count - SETUP_OTHERS_NAMED);
    }
    if (has_secrets(setup)) {
        (void)printf("Stored secrets cannot be compared: --update-secrets sends them again.\n");
    }
}

/* ---- applying it ---- */

/* What the commands print for whoever types them would only repeat the plan. */
static int run_steps(struct setup *setup, struct setup_resource *resource)
{
    (void)fflush(stdout);
    AUTO(close_fd) int output = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);
    AUTO(close_fd) int nowhere = open("/dev/null", O_WRONLY | O_CLOEXEC);
    bool is_quiet = output >= 0 && nowhere >= 0 && dup2(nowhere, STDOUT_FILENO) >= 0;
    int code = EXIT_CODE_OK;
    for (const struct setup_step *step = resource->steps; step != NULL && code == EXIT_CODE_OK;
         step = step->next) {
        code = setup_run(setup, resource, step);
    }
    (void)fflush(stdout);
    if (is_quiet) {
        (void)dup2(output, STDOUT_FILENO);
    }
    return code;
}

static int apply_plan(struct setup *setup, const struct plan_summary *summary, size_t *out_done)
{
    struct program *program = setup->program;
    const char *expected = args_given(&program->args, "--plan", 0);
    if (summary->total == 0) {
        return EXIT_CODE_OK;
    }
    if (expected != NULL && strcmp(expected, summary->id) != 0) {
        return program_fail(program, WEIR_STALE,
                            "this is not plan %.40s: the file or the cluster has changed since. "
                            "Nothing was changed",
                            expected);
    }
    if (summary->losses > 0 && !program->accept_loss) {
        return program_fail(program, WEIR_INVALID,
                            "nothing was changed, because the plan loses records or state: change "
                            "the file, or add --accept-loss");
    }
    if (!program_confirm(program, "Apply this plan?")) {
        return EXIT_CODE_FAILED;
    }
    for (struct setup_resource *r = setup->planned; r != NULL; r = r->next_planned) {
        int code = run_steps(setup, r);
        if (code != EXIT_CODE_OK) {
            (void)program_fail(program, WEIR_OK,
                               "%zu of %zu changes were made; apply again to make the others",
                               *out_done, summary->total);
            return code;
        }
        ++*out_done;
        if (!program->json) {
            (void)printf("%s %s\n", action_words[action_of(r)].done, setup_label(setup, r));
        }
    }
    return EXIT_CODE_OK;
}

static int plan_or_apply(struct program *program, const char *path, bool applies)
{
    AUTO(setup_release)
    struct setup setup = {.program = program,
                          .path = path,
                          .prunes = args_given(&program->args, "--prune", 0) != NULL,
                          .updates_secrets =
                              args_given(&program->args, "--update-secrets", 0) != NULL,
                          .is_applied = applies};
    const char *prefix = args_given(&program->args, "--prefix", 0);
    if (prefix != NULL && prefix[0] == '\0') { /* as from a variable that is not set */
        return program_fail(program, WEIR_INVALID, "--prefix is empty");
    }
    int code = setup_plan(&setup);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    const struct plan_summary summary = summarize(&setup);
    struct json json = {0};
    size_t done = 0;
    show_plan(&setup, &summary, &json);
    if (applies) {
        code = apply_plan(&setup, &summary, &done);
        json_number(&json, "applied", done);
    } else if (summary.total > 0) {
        code = EXIT_CODE_DIFFERS;
    }
    json_object_end(&json);
    int printed = program->json ? program_print_json(program, &json) : EXIT_CODE_OK;
    json_release(&json);
    return code != EXIT_CODE_OK ? code : printed;
}

int run_plan(struct program *program, const char *const *words)
{
    return plan_or_apply(program, words[0], false);
}

int run_apply(struct program *program, const char *const *words)
{
    return plan_or_apply(program, words[0], true);
}
