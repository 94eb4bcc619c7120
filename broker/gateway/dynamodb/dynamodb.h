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

#include "broker/gateway/service.h"

extern const struct gateway_service dynamodb_service;
