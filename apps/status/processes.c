#include "apps/status/processes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void add(struct processes *p, const char *name, const char *host, uint16_t port,
                const char *node)
{
    if (node != NULL && strcmp(node, "all") != 0 && strcmp(node, name) != 0) {
        return;
    }
    struct weir_process_ask *ask = &p->asks[p->count++];
    (void)snprintf(ask->name, sizeof(ask->name), "%s", name);
    (void)snprintf(ask->host, sizeof(ask->host), "%s", host);
    ask->port = port;
}

enum weir_status processes_prepare(const struct weir_cluster *cluster,
                                   enum weir_process_question question, const char *node,
                                   const char *text, struct processes *out,
                                   struct weir_error *error)
{
    struct processes p = {0};
    size_t most = cluster->controller_count + cluster->broker_count;
    p.asks = calloc(most + 1, sizeof(*p.asks));
    p.answers = calloc(most + 1, sizeof(*p.answers));
    if (p.asks == NULL || p.answers == NULL) {
        processes_release(&p);
        error->text[0] = '\0';
        return error->status = WEIR_NO_MEMORY;
    }
    for (size_t i = 0; i < cluster->controller_count; i++) {
        const struct weir_controller_status *one = &cluster->controllers[i];
        add(&p, one->name, one->host, one->port, node);
    }
    for (size_t i = 0; i < cluster->broker_count; i++) {
        const struct weir_broker_status *one = &cluster->brokers[i];
        add(&p, one->name, one->host, one->port, node);
    }
    for (size_t i = 0; i < p.count; i++) {
        p.asks[i].question = question;
        bool is_level = question == WEIR_PROCESS_LOG_LEVEL;
        (void)snprintf(is_level ? p.asks[i].level : p.asks[i].about,
                       is_level ? sizeof(p.asks[i].level) : sizeof(p.asks[i].about), "%s",
                       text == NULL ? "" : text);
    }
    if (p.count == 0) {
        (void)snprintf(error->text, sizeof(error->text),
                       "there is no process '%.60s': they are named like broker-3, controller-1",
                       node == NULL ? "" : node);
        processes_release(&p);
        return error->status = WEIR_NOT_FOUND;
    }
    *out = p;
    return WEIR_OK;
}

enum weir_status processes_ask_of(struct weir_client *client, const struct weir_cluster *cluster,
                                  enum weir_process_question question, const char *node,
                                  const char *text, uint32_t timeout_ms, struct processes *out,
                                  struct weir_error *error)
{
    struct processes p = {0};
    enum weir_status status = processes_prepare(cluster, question, node, text, &p, error);
    if (status == WEIR_OK) {
        status = weir_processes_ask(client, p.asks, p.count, timeout_ms, p.answers, error);
    }
    if (status != WEIR_OK) {
        processes_release(&p);
        return status;
    }
    *out = p;
    return WEIR_OK;
}

void processes_release(struct processes *p)
{
    if (p->answers != NULL) {
        weir_process_answers_release(p->answers, p->count);
    }
    weir_cluster_free(p->cluster);
    free(p->asks);
    free(p->answers);
    *p = (struct processes){0};
}

const struct weir_process_answer *processes_answer(const struct processes *p, const char *name)
{
    for (size_t i = 0; i < p->count; i++) {
        if (strcmp(p->asks[i].name, name) == 0) {
            return p->answers[i].error.status == WEIR_OK ? &p->answers[i] : NULL;
        }
    }
    return NULL;
}
