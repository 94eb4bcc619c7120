/* weirctl sql import: an application from the JSON in which AWS's tools describe it. */
#include <stdio.h>

#include "apps/cli/sql/sql.h"
#include "base/text.h"
#include "lib/analytics/configuration.h"

enum { FILE_BYTES_MAX = 8 * 1024 * 1024 };

static bool has_text(struct bytes text, const char *part)
{
    return text.size > 0 && memmem(text.data, text.size, part, strlen(part)) != NULL;
}

/* What to do with a file that is no JSON object. */
static const char *format_advice(struct bytes text)
{
    if (has_text(text, "Resources:")) {
        return "YAML is not read. Convert it with AWS's cfn-flip, which knows tags such as !Ref, and import the result: pipx run cfn-flip --json template.yaml template.json";
    }
    if (has_text(text, "resource \"aws_")) {
        return "Terraform files are not read. Set kinesisanalytics in the provider's endpoints to Weir's, and run terraform apply.";
    }
    return "It is not a JSON object. The AWS CLI prints one with --output json; for a SQL file, use weirctl sql create.";
}

static enum status read_configuration(struct arena *arena, struct bytes text, struct value **out,
                                      struct error *error)
{
    const struct value *tree = NULL;
    if (text.size >= FILE_BYTES_MAX) {
        return error_set(error, STATUS_TOO_LARGE, "It has more than 8 MiB.");
    }
    if (tree_read(arena, utf8_unmarked(text), &tree) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "%s", format_advice(text));
    }
    if (value_has(tree, "Resources")) {
        return configuration_from_template(arena, tree, out, error);
    }
    *out = configuration_normalize(arena, tree);
    return value_has(*out, "ApplicationCode")
               ? STATUS_OK
               : error_set(
                     error, STATUS_INVALID,
                     "It has no application code. Expected the input of CreateApplication, the output of DescribeApplication, or a CloudFormation template.");
}

int run_sql_import(struct program *program, const char *const *words)
{
    AUTO(buf_release) struct buf file = {0};
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    struct value *configuration = NULL;
    struct configuration_sql sql = {0};
    struct error error;
    int exit_code = sql_read_text(program, words[0], FILE_BYTES_MAX, &file);
    if (exit_code != EXIT_CODE_OK) {
        return exit_code;
    }
    enum status status = read_configuration(&arena, buf_bytes(&file), &configuration, &error);
    value_add_text(&arena, configuration, "ApplicationName",
                   args_given(&program->args, "--name", 0));
    value_remove(configuration, "ApplicationVersionId");
    status = status == STATUS_OK ? configuration_commit(&arena, &configuration, &error) : status;
    status =
        status == STATUS_OK ? configuration_to_sql(&arena, configuration, &sql, &error) : status;
    const struct sql_source source = {
        .path = words[0], .code = sql.text, .api = configuration_save(&arena, configuration, sql)};
    const char *name = value_text(&arena, configuration, "ApplicationName");
    if (status != STATUS_OK || arena.failed) {
        return program_fail(program, WEIR_INVALID, "%s: %s", words[0],
                            arena.failed ? "It is too large." : error.text);
    }
    if (args_given(&program->args, "--dry-run", 0) != NULL) {
        return program_print_text(program, "sql", sql.text);
    }
    struct weir_error unreachable = {0};
    if (program_connect(program, &program->client, &unreachable) != WEIR_OK) {
        return program_error(program, &unreachable);
    }
    exit_code = sql_create(program, name, &source);
    if (exit_code == EXIT_CODE_OK && !program->json) {
        (void)printf("created the application %s\n", name);
    }
    return exit_code;
}
