/* weirctl console link. */
#include <stdlib.h>

#include "apps/cli/common/profile.h"
#include "apps/cli/common/program.h"
#include "apps/cli/console/link.h"

/* NULL if neither is there. */
static const char *given_or(const char *given, const char *variable)
{
    const char *value = given != NULL ? given : getenv(variable);
    return value != NULL && value[0] != '\0' ? value : NULL;
}

int run_console_link(struct program *program, const char *const *words)
{
    (void)words;
    struct error error;
    if (profile_apply(program, &error) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", error.text);
    }
    const struct console_site site = {
        .url = given_or(args_given(&program->args, "--url", 0), "WEIR_CONSOLE_URL"),
        .ca_file = given_or(program->connection.ca_file, "WEIR_CA"),
        .timeout_ms = program->timeout_ms};
    bool is_own = given_or(NULL, "WEIR_ACCESS_KEY_ID") != NULL;
    const struct weir_credentials credentials = {
        .access_key_id = given_or(NULL, is_own ? "WEIR_ACCESS_KEY_ID" : "AWS_ACCESS_KEY_ID"),
        .secret_access_key =
            given_or(NULL, is_own ? "WEIR_SECRET_ACCESS_KEY" : "AWS_SECRET_ACCESS_KEY"),
        .session_token = getenv(is_own ? "WEIR_SESSION_TOKEN" : "AWS_SESSION_TOKEN")};
    if (site.url == NULL) {
        return program_fail(
            program, WEIR_INVALID,
            "give the console's address with --url or WEIR_CONSOLE_URL (for a local cluster, run 'weir dev console' or 'weir-local console')");
    }
    if (credentials.access_key_id == NULL || credentials.secret_access_key == NULL) {
        return program_fail(
            program, WEIR_INVALID,
            "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to the key to sign in with");
    }
    char link[CONSOLE_LINK_BYTES];
    if (console_link(&site, &credentials, link, &error) != STATUS_OK) {
        return program_fail(program, (enum weir_status)error.status, "%s", error.text);
    }
    return program_print_text(program, "link", bytes_of_string(link));
}
