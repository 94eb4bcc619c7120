/* Two producers that go on with one id and the same numbers, as processes do that were restored from
 * one snapshot, for tests/integration/producer.py. The cluster is that of the environment.
 *
 * usage: weir-clone-producer STREAM COUNT
 *
 * Each puts COUNT records, ours-1 ... and clone-1 ..., one after the other. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <weir/weir.h>

#include "client/producer/producer.h"

static struct weir_producer *open_one(const char *stream)
{
    struct weir_error error;
    struct weir_options connection;
    struct weir_client *client = NULL;
    struct weir_producer *producer = NULL;
    if (weir_options_from_env(&connection, &error) != WEIR_OK ||
        weir_client_open(&connection, &client, &error) != WEIR_OK ||
        weir_producer_open(client, stream, NULL, 0, &producer, &error) != WEIR_OK) {
        (void)fprintf(stderr, "weir-clone-producer: %s\n", error.text);
        exit(1);
    }
    return producer;
}

static unsigned failed;

static void on_ack(const struct weir_ack *ack, void *context)
{
    (void)context;
    if (ack->status != WEIR_OK) {
        (void)fprintf(stderr, "weir-clone-producer: %s\n", ack->text);
        failed++;
    }
}

static void put(struct weir_producer *producer, const char *name, int number)
{
    char text[64];
    (void)snprintf(text, sizeof(text), "%s-%d", name, number);
    const struct weir_record record = {
        .key = "k", .key_size = 1, .data = text, .data_size = strlen(text)};
    if (weir_put(producer, &record, on_ack) != WEIR_OK) {
        failed++;
    }
}

int main(int argc, char **argv)
{
    struct weir_error error;
    long count = argc == 3 ? strtol(argv[2], NULL, 10) : 0;
    if (count <= 0) {
        (void)fprintf(stderr, "usage: weir-clone-producer STREAM COUNT\n");
        return 2;
    }
    struct weir_producer *ours = open_one(argv[1]), *clone = open_one(argv[1]);
    clone->id = ours->id;
    for (uint32_t i = 0; i < clone->lane_count; i++) {
        clone->lanes[i]->id = ours->id;
    }
    for (int i = 1; i <= (int)count; i++) {
        put(ours, "ours", i);
        put(clone, "clone", i);
        if (weir_producer_flush(ours, &error) != WEIR_OK ||
            weir_producer_flush(clone, &error) != WEIR_OK) {
            failed++;
        }
        (void)printf("%d\n", i);
        (void)fflush(stdout);
    }
    struct weir_client *clients[] = {ours->client, clone->client};
    weir_producer_close(ours);
    weir_producer_close(clone);
    weir_client_close(clients[0]);
    weir_client_close(clients[1]);
    return failed == 0 ? 0 : 1;
}
