/* DynamoDB's operations at a broker, as far as applications need them for their leases: items are
 * read and judged here, kept and decided about by the controllers (proto/schema/table.proto).
 *
 *     service.c    from a request to its operation
 *     write.c      PutItem, UpdateItem, DeleteItem
 *     legacy.c     Expected and AttributeUpdates
 *     transact.c   TransactWriteItems, BatchWriteItem
 *     read.c       GetItem, Query, Scan, batches of gets
 *     manage.c     tables themselves; describe.c how they are told
 *     writer.c     gathers writes: one call to the controllers is under way at a time
 *
 * One home thread, that of the loop. */
#pragma once

#include "broker/gateway/services.h"

struct tables;

struct tables_options {
    struct net_loop *loop;
    struct services *services;
    struct session *(*controller_session)(void *context); /* as struct services_options has it */
    void *context;
};

/* Registers the service "dynamodb". NULL when out of memory. */
struct tables *tables_new(const struct tables_options *options);

/* Answers whoever waits. */
void tables_close(struct tables *tables);
/* After the loop's sessions are closed. NULL is fine. */
void tables_free(struct tables *tables);
