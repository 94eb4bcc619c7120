/* The environment variables that point programs at a weir dev, for `weir dev env` and for hooks. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/cli/dev/internal.h"

#define KINESIS_ENDPOINT "AWS_ENDPOINT_URL_KINESIS"

static const char *variable_or(const char *name, const char *fallback)
{
    const char *value = getenv(name);
    return value != NULL && value[0] != '\0' ? value : fallback;
}

static bool is_set(const char *name)
{
    return variable_or(name, NULL) != NULL;
}

/* As after `weir-local env`. It then changes with the general endpoint. */
static bool kinesis_repeats_endpoint(void)
{
    return is_set(KINESIS_ENDPOINT) &&
           strcmp(variable_or(KINESIS_ENDPOINT, ""), variable_or("AWS_ENDPOINT_URL", "")) == 0;
}

void dev_warn_of_other_servers(const char *endpoint)
{
    static const char *const names[] = {KINESIS_ENDPOINT,
                                        "AWS_ENDPOINT_URL_KINESIS_ANALYTICS_V2",
                                        "AWS_ENDPOINT_URL_FIREHOSE",
                                        "AWS_ENDPOINT_URL_SQS",
                                        "AWS_ENDPOINT_URL_SNS",
                                        "AWS_ENDPOINT_URL_DYNAMODB",
                                        "AWS_ENDPOINT_URL_CLOUDWATCH",
                                        "AWS_ENDPOINT_URL_LAMBDA",
                                        "AWS_ENDPOINT_URL_IAM",
                                        "AWS_ENDPOINT_URL_STS",
                                        "AWS_ENDPOINT_URL_KMS",
                                        NULL};
    for (const char *const *name = names; *name != NULL; name++) {
        bool is_replaced = strcmp(*name, KINESIS_ENDPOINT) == 0 && kinesis_repeats_endpoint();
        if (!is_replaced && strcmp(variable_or(*name, endpoint), endpoint) != 0) {
            (void)fprintf(stderr, "weir: warning: %s is set, and overrides this cluster\n", *name);
        }
    }
}

/* AWS's clients send even requests for loopback to a proxy. */
static void bypass_proxy(const char *endpoint, dev_set_variable *set, void *context)
{
    const char *old = variable_or("no_proxy", variable_or("NO_PROXY", ""));
    if (!(is_set("http_proxy") || is_set("HTTP_PROXY")) || strcmp(old, "*") == 0) {
        return;
    }
    const char *host = endpoint + strlen("http://");
    bool is_ipv6 = host[0] == '[';
    host += is_ipv6;
    char *hosts;
    if (asprintf(&hosts, "%s%s%.*s", old, old[0] == '\0' ? "" : ",",
                 (int)strcspn(host, is_ipv6 ? "]" : ":"), host) >= 0) {
        set(context, "no_proxy", hosts);
        set(context, "NO_PROXY", hosts);
        free(hosts);
    }
}

void dev_variables(const struct dev_cluster *cluster, const char *access_key,
                   const char *secret_key, dev_set_variable *set, void *context)
{
    if (kinesis_repeats_endpoint()) {
        set(context, KINESIS_ENDPOINT, cluster->endpoint);
    }
    set(context, "AWS_ENDPOINT_URL", cluster->endpoint);
    set(context, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "false"); /* overrides ~/.aws/config */
    set(context, "AWS_ACCESS_KEY_ID", access_key);
    set(context, "AWS_SECRET_ACCESS_KEY", secret_key);
    set(context, "WEIR_KINESIS_ENDPOINT", cluster->endpoint);
    set(context, "WEIR_BOOTSTRAP", cluster->bootstrap);
    set(context, "WEIR_CA", cluster->ca_file);
    set(context, "WEIR_CERT", cluster->cert_file);
    set(context, "WEIR_KEY", cluster->key_file);
    if (cluster->kafka[0] != '\0') {
        set(context, "KAFKA_BOOTSTRAP", cluster->kafka);
    }
    static const char *const other_credentials[] = {"AWS_SESSION_TOKEN", "AWS_SECURITY_TOKEN",
                                                    "AWS_CREDENTIAL_EXPIRATION", "WEIR_PROFILE",
                                                    NULL};
    for (const char *const *name = other_credentials; *name != NULL; name++) {
        if (is_set(*name)) {
            set(context, *name, "");
        }
    }
    bypass_proxy(cluster->endpoint, set, context);
}

static void print_export(void *json, const char *name, const char *value)
{
    if (json != NULL) {
        json_string(json, name, value);
        return;
    }
    (void)printf("export %s='", name);
    for (; *value != '\0'; value++) {
        (void)(*value == '\'' ? fputs("'\\''", stdout) : putchar(*value));
    }
    (void)puts("'");
}

void dev_print_env(const struct dev_cluster *cluster, struct json *json)
{
    dev_variables(cluster, "test", "test", print_export, json);
    if (json != NULL) {
        const char *region =
            variable_or("AWS_REGION", variable_or("AWS_DEFAULT_REGION", "us-east-1"));
        json_string(json, "AWS_REGION", region);
        json_string(json, "AWS_DEFAULT_REGION", region);
    } else {
        dev_warn_of_other_servers(cluster->endpoint);
        (void)puts("export AWS_REGION=\"${AWS_REGION:-${AWS_DEFAULT_REGION:-us-east-1}}\"\n"
                   "export AWS_DEFAULT_REGION=\"$AWS_REGION\"");
    }
}
