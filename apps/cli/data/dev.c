/* The command lines of weir dev. */
#include "apps/cli/dev/dev.h"

#include <stdlib.h>
#include <unistd.h>

#include "apps/cli/common/profile.h"
#include "apps/cli/common/program.h"

static size_t all_values(const struct args *args, const char *option, const char **out)
{
    size_t count = 0;
    for (const char *value; (value = args_given(args, option, count)) != NULL; count++) {
        out[count] = value;
    }
    return count;
}

static int finish(const struct program *program, enum status status, const struct error *error)
{
    return status == STATUS_OK ? EXIT_CODE_OK
                               : program_fail(program, (enum weir_status)status, "%s", error->text);
}

int run_dev(struct program *program, const char *const *words)
{
    (void)words;
    const struct args *args = &program->args;
    const char *streams[ARGS_GIVEN_MAX], *queues[ARGS_GIVEN_MAX], *settings[ARGS_GIVEN_MAX],
        *hooks[ARGS_GIVEN_MAX];
    const struct dev_options options = {
        .port = args_given(args, "--port", 0),
        .host = args_given(args, "--host", 0),
        .console_port = args_given(args, "--console-port", 0),
        .kafka = args_given(args, "--kafka", 0) != NULL,
        .kafka_port = args_given(args, "--kafka-port", 0),
        .kafka_advertised = args_given(args, "--kafka-advertised", 0),
        .dir = args_given(args, "--dir", 0),
        .streams = streams,
        .stream_count = all_values(args, "--stream", streams),
        .queues = queues,
        .queue_count = all_values(args, "--queue", queues),
        .settings = settings,
        .setting_count = all_values(args, "--set", settings),
        .buckets = args_given(args, "--buckets", 0),
        .forward = args_given(args, "--forward", 0),
        .setup_file = args_given(args, "--apply", 0),
        .hooks = hooks,
        .hook_count = all_values(args, "--hooks", hooks),
        .verbose = args_given(args, "--verbose", 0) != NULL,
        .json = program->json,
    };
    struct error error;
    char profile[PROFILE_NAME_BYTES];
    if (profile_current(profile) && isatty(STDERR_FILENO) != 0) {
        (void)fprintf(stderr,
                      "weir: note: commands use the profile %s, and not this cluster, "
                      "until you run: eval \"$(weir dev env)\"\n",
                      profile);
    }
    return finish(program, dev_run(&options, &error), &error);
}

int run_dev_env(struct program *program, const char *const *words)
{
    (void)words;
    struct error error;
    const char *port = args_given(&program->args, "--port", 0);
    struct dev_cluster cluster = {0};
    enum status status = dev_wait(port, program->timeout_ms, &cluster, &error);
    if (status != STATUS_OK) {
        return finish(program, status, &error);
    }
    if (!program->json) {
        dev_print_env(&cluster, NULL);
        return EXIT_CODE_OK;
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    dev_print_env(&cluster, &json);
    json_object_end(&json);
    return program_print_json(program, &json);
}

/* After `weir dev env`, the cluster that the other commands use, and not another on the default port. */
static const char *dev_port(const struct program *program)
{
    const char *port = args_given(&program->args, "--port", 0);
    const char *endpoint = getenv("WEIR_KINESIS_ENDPOINT");
    const char *colon = endpoint == NULL ? NULL : strrchr(endpoint, ':');
    return port != NULL || colon == NULL ? port : colon + 1;
}

int run_dev_reset(struct program *program, const char *const *words)
{
    enum { RESET_MS = 10 * 60 * 1000 }; /* it runs the user's hooks */
    (void)words;
    struct error error;
    struct dev_cluster cluster;
    if (args_given(&program->args, "--profile", 0) != NULL ||
        args_given(&program->args, "--bootstrap", 0) != NULL) {
        return program_fail(program, WEIR_INVALID,
                            "only a weir dev can be emptied: choose it with --port, and not with "
                            "--profile or --bootstrap");
    }
    enum status status = dev_wait(dev_port(program), program->timeout_ms, &cluster, &error);
    if (status == STATUS_OK) {
        status = dev_reset(&cluster, program->timeout != NULL ? program_left_ms(program) : RESET_MS,
                           &error);
    }
    return status == STATUS_OK && program->json
               ? program_print_text(program, "endpoint", bytes_of_string(cluster.endpoint))
               : finish(program, status, &error);
}

int run_dev_console(struct program *program, const char *const *words)
{
    (void)words;
    struct error error;
    const char *port = args_given(&program->args, "--port", 0);
    struct dev_cluster cluster;
    char link[CONSOLE_LINK_BYTES];
    enum status status = dev_wait(port, program->timeout_ms, &cluster, &error);
    if (status == STATUS_OK) {
        status = dev_console_link(&cluster, program->timeout_ms, link, &error);
    }
    return status == STATUS_OK ? program_print_text(program, "link", bytes_of_string(link))
                               : finish(program, status, &error);
}

bool program_find_dev(struct weir_options *out)
{
    static struct dev_cluster cluster;
    if (!dev_find(&cluster)) {
        return false;
    }
    *out = (struct weir_options){.bootstrap = cluster.bootstrap,
                                 .ca_file = cluster.ca_file,
                                 .cert_file = cluster.cert_file,
                                 .key_file = cluster.key_file};
    return true;
}
