#include "broker/kafka/part.h"

const struct kafka_part kafka_cluster_part = {0};
