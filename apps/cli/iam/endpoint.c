/* weirctl endpoint: doors, which are what VPC endpoints are at AWS, and what may pass them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/cli/cluster/processes.h"
#include "apps/cli/common/print.h"
#include "apps/cli/iam/iam.h"
#include "apps/status/prom.h"
#include "base/array.h"

enum { ANSWER_MS = 5000 };

struct entrance {
    char id[PROM_LABEL_BYTES], network[PROM_LABEL_BYTES];
    char brokers[256]; /* "broker-1 broker-2" */
    double connections;
    bool has_policy;
};

struct entrances {
    struct entrance *entrance;
    size_t count, capacity;
    bool is_incomplete; /* a broker did not answer */
};

/* NULL: out of memory. */
static struct entrance *find(struct entrances *all, const char *id)
{
    for (size_t i = 0; i < all->count; i++) {
        if (strcmp(all->entrance[i].id, id) == 0) {
            return &all->entrance[i];
        }
    }
    if (!ARRAY_ROOM(all->entrance, all->count, all->capacity)) {
        return NULL;
    }
    struct entrance *made = &all->entrance[all->count++];
    *made = (struct entrance){0};
    (void)snprintf(made->id, sizeof(made->id), "%s", id);
    return made;
}

static bool add_answer(struct entrances *all, const char *broker, const char *text)
{
    static const char metric[] = "weir_endpoint_connections";
    char id[PROM_LABEL_BYTES], network[PROM_LABEL_BYTES];
    double value;
    const char *at = text, *again = text;
    while (prom_next(&at, metric, "endpoint", id, &value) &&
           prom_next(&again, metric, "network", network, &value)) {
        struct entrance *one = find(all, id);
        if (one == NULL) {
            return false;
        }
        size_t size = strlen(one->brokers);
        (void)snprintf(one->brokers + size, sizeof(one->brokers) - size, "%s%s",
                       size > 0 ? " " : "", broker);
        memcpy(one->network, network, sizeof(network));
        one->connections += value;
    }
    return true;
}

static int ask_brokers(struct program *program, struct entrances *all)
{
    struct processes processes;
    struct weir_error error;
    int code = EXIT_CODE_OK;
    if (processes_ask(program, WEIR_PROCESS_METRICS, NULL, NULL, ANSWER_MS, &processes, &error) !=
        WEIR_OK) {
        return program_error(program, &error);
    }
    for (size_t i = 0; i < processes.count && code == EXIT_CODE_OK; i++) {
        const struct weir_process_answer *answer = &processes.answers[i];
        if (answer->error.status != WEIR_OK) {
            (void)fprintf(stderr, "weirctl: %s\n", answer->error.text);
            all->is_incomplete =
                all->is_incomplete || strncmp(processes.asks[i].name, "broker", 6) == 0;
        } else if (answer->text != NULL && !add_answer(all, processes.asks[i].name, answer->text)) {
            code = program_fail(program, WEIR_NO_MEMORY, "out of memory");
        }
    }
    processes_release(&processes);
    return code;
}

/* The list of policies; what is asked for is not printed. */
static int ask_policies(struct program *program, struct arena *arena, const struct node **out)
{
    const struct node *root = NULL;
    struct form_text form = {0};
    bool json = program->json;
    form_add(&form, "Action", "ListEndpointPolicies");
    program->json = false;
    int code = iam_ask(program, &form, arena, &root);
    program->json = json;
    *out = code == EXIT_CODE_OK ? node_get(root, "EndpointPolicies") : NULL;
    return code;
}

static int print_list(struct program *program, const struct entrances *all)
{
    static const char *const headings[] = {"ENDPOINT", "NETWORK", "BROKERS", ">CONNECTIONS",
                                           "POLICY"};
    struct json json = {0};
    struct table table;
    table_init(&table, headings, 5);
    json_object_begin(&json, NULL);
    json_array_begin(&json, "endpoints");
    for (size_t i = 0; i < all->count; i++) {
        const struct entrance *one = &all->entrance[i];
        table_add(&table, TABLE_PLAIN, "%s", one->id);
        table_add(&table, TABLE_PLAIN, "%s", one->network[0] == '\0' ? "-" : one->network);
        table_add(&table, one->brokers[0] == '\0' ? TABLE_FAINT : TABLE_PLAIN, "%s",
                  one->brokers[0] != '\0' ? one->brokers
                  : all->is_incomplete    ? "?"
                                          : "no broker has it");
        table_add(&table, TABLE_PLAIN, "%.0f", one->connections);
        table_add(&table, TABLE_PLAIN, "%s", one->has_policy ? "yes" : "everything may pass");
        json_object_begin(&json, NULL);
        json_string(&json, "endpoint", one->id);
        json_string(&json, "network", one->network);
        json_string(&json, "brokers", one->brokers);
        json_number(&json, "connections", (uint64_t)one->connections);
        json_bool(&json, "has_policy", one->has_policy);
        json_object_end(&json);
    }
    json_array_end(&json);
    json_object_end(&json);
    return program_print_either(program, &json, &table);
}

int run_endpoint_list(struct program *program, const char *const *words)
{
    struct entrances all = {0};
    struct arena arena = {0};
    const struct node *policies;
    (void)words;
    int code = ask_brokers(program, &all);
    code = code == EXIT_CODE_OK ? ask_policies(program, &arena, &policies) : code;
    NODE_FOR_EACH(policy, code == EXIT_CODE_OK ? policies : NULL)
    {
        struct entrance *one = find(&all, iam_member(&arena, policy, "EndpointId"));
        if (one != NULL) {
            one->has_policy = true;
        }
    }
    code = code == EXIT_CODE_OK ? print_list(program, &all) : code;
    arena_release(&arena);
    free(all.entrance);
    return code;
}

int run_endpoint_policy(struct program *program, const char *const *words)
{
    struct arena arena = {0};
    const struct node *policies;
    int code = ask_policies(program, &arena, &policies);
    const char *text = NULL;
    NODE_FOR_EACH(policy, code == EXIT_CODE_OK ? policies : NULL)
    {
        if (strcmp(iam_member(&arena, policy, "EndpointId"), words[0]) == 0) {
            text = iam_member(&arena, policy, "PolicyDocument");
        }
    }
    if (text != NULL) {
        size_t size = strlen(text); /* as it was in its file */
        (void)print_data(bytes_of(text, size));
        (void)fputs(size > 0 && text[size - 1] == '\n' ? "" : "\n", stdout);
    } else if (code == EXIT_CODE_OK) {
        code = program_fail(program, WEIR_NOT_FOUND, "%s has no policy: it allows all requests",
                            words[0]);
    }
    arena_release(&arena);
    return code;
}

int run_endpoint_put_policy(struct program *program, const char *const *words)
{
    struct arena arena = {0};
    struct form_text form = {0};
    struct buf file = {0};
    struct error error;
    const struct node *root;
    int code = EXIT_CODE_OK;
    bool is_none = strcmp(words[1], "none") == 0;
    if (!is_none && (iam_read_file(program, words[1], &file, &error) != STATUS_OK ||
                     buf_append(&file, "", 1) != STATUS_OK)) {
        code = program_fail(program, WEIR_IO, "%s", error.text);
    } else {
        form_add(&form, "Action", "PutEndpointPolicy");
        form_add(&form, "EndpointId", words[0]);
        form_add(&form, "PolicyDocument", is_none ? "" : (const char *)file.data);
        code = iam_ask(program, &form, &arena, &root);
    }
    buf_release(&file);
    arena_release(&arena);
    return code;
}
