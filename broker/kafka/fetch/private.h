/* The requests of Kafka's readers. Private. */
#pragma once

#include "broker/kafka/access/authorize.h"

/* Of one request. The further ones get INVALID_REQUEST: no broker leads so many. */
enum { FETCH_PARTITIONS_MAX = 1 << 16 };

/* One for each loop. */
struct kafka_readers {
    struct list fetches; /* that have not been responded to */
};

void kafka_serve_fetch(struct kafka_request *r);
void kafka_hurry_fetches(struct kafka *k);
void kafka_serve_list_offsets(struct kafka_request *r);
void kafka_serve_epoch_ends(struct kafka_request *r);

/* Of what a leader says (broker/stream/api/partition.h). */
enum kafka_error kafka_read_error(enum status status);
