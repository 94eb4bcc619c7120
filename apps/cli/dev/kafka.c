/* The options for Kafka's clients. Those connect to every broker, so each has a port. */
#include <stdio.h>
#include <string.h>

#include "apps/cli/common/args.h"
#include "apps/cli/dev/internal.h"

enum { FIRST_PORT_MAX = UINT16_MAX - DEV_BROKERS + 1 };

enum status dev_kafka_check(struct dev *dev)
{
    const struct dev_options *options = dev->options;
    const char *text = options->kafka_advertised;
    struct address *advertised = &dev->kafka_advertised;
    uint64_t port = DEV_KAFKA_PORT;
    dev->has_kafka = options->kafka || options->kafka_port != NULL || text != NULL;
    if (options->kafka_port != NULL &&
        args_number(options->kafka_port, "--kafka-port", 0, FIRST_PORT_MAX, &port, dev->error) !=
            STATUS_OK) {
        return STATUS_INVALID;
    }
    for (unsigned i = 0; i < DEV_BROKERS; i++) {
        dev->kafka[i].number = (uint16_t)(port == 0 ? 0 : port + i);
    }
    text = text != NULL ? text : dev->is_any_host ? "127.0.0.1" : dev->host;
    if (text[0] != '\0' && address_check_host(text, dev->error) == STATUS_OK) {
        (void)snprintf(advertised->host, sizeof(advertised->host), "%s", text);
    } else if (address_next(&text, advertised, dev->error) != STATUS_OK || text[0] != '\0' ||
               advertised->port == 0 || advertised->port > FIRST_PORT_MAX || advertised->id != 0) {
        return error_set(dev->error, STATUS_INVALID,
                         "--kafka-advertised: '%s' is not HOST, or HOST:PORT with the first of "
                         "three ports",
                         options->kafka_advertised);
    }
    return STATUS_OK;
}

void dev_kafka_address(const struct dev *dev, int index, char out[HOST_BYTES + 8])
{
    const struct address *first = &dev->kafka_advertised;
    (void)snprintf(out, HOST_BYTES + 8, strchr(first->host, ':') != NULL ? "[%s]:%u" : "%s:%u",
                   first->host,
                   (uint16_t)(first->port == 0 ? dev->kafka[index].number : first->port + index));
}
