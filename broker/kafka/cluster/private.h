/* The handlers of this folder that are not in cluster.c. Private. */
#pragma once

#include "broker/kafka/access/authorize.h"

kafka_step serve_describe_log_dirs;
kafka_step refuse_describe_acls, refuse_create_acls, refuse_delete_acls;
