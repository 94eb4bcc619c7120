/* The kinds of the definitions that hold what a reader knows of its schemas: see apps/registry/history.h. */
#pragma once

#define HISTORY_OF_DELIVERY "delivery-schemas"
#define HISTORY_OF_SQL      "sql-schemas"
