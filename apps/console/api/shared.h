/* What several handlers share. Functions that return false or NULL have failed the call. */
#pragma once

#include "apps/console/api/api.h"
#include "apps/console/core/view.h"

enum { PAGE_DEFAULT = 50, PAGE_MAX = 200, HOUR_MS = 3600 * 1000 };

/* ---- lists ---- */

/* The part of a list that the parameters q, limit and cursor ask for. */
struct list_page {
    const char *query;
    uint64_t first, limit, total;
};

bool page_open(struct list_page *page, struct call *call);
/* Offers the next item by its name. True: it matches, and is on the page. */
bool page_takes(struct list_page *page, const char *name);
/* The members of Paged. */
void page_write(const struct list_page *page, struct call *call);

enum { ROW_FIGURES_MAX = 12 };

/* An item of a list that can be sorted by its name or by a figure. */
struct list_row {
    const char *name;
    const void *item;
    double figures[ROW_FIGURES_MAX];
};

/* `columns` names the name, then the figures, and ends with NULL. `by` is one of them, with '-' for
 * descending order, or NULL. Unknown figures come last. */
bool rows_sort(struct call *call, struct list_row *rows, size_t count, const char *const *columns,
               const char *by);
void row_write(const struct list_row *row, const char *const *columns, struct json *json);
/* `series` may be NULL. */
void spark_write(const struct series *series, uint64_t step, struct json *json);

/* ---- parts of replies ---- */

/* The caller frees it; NULL: out of memory. Blocks. */
struct own_findings *own_findings_get(struct call *call);
/* The members of a Health. */
void health_write(struct call *call, const struct view *view, const struct own_findings *own,
                  struct json *json);
/* The caller holds the collector's lock. */
void features_write(const struct collector *collector, struct json *json);
/* Of the cluster with weir:DescribeCluster, otherwise of the user's streams. */
double total_rate(const struct call *call, const struct view *view, enum rate rate, uint64_t step);
/* Asks the brokers. */
void limits_write(struct call *call, const struct weir_stream *stream);
/* The whole reply, from a command in the notation of api.def. */
void command_run(struct call *call, const char *command);

/* ---- AWS's query protocol ---- */

/* Appends NAME=VALUE. The form stays zero-terminated. */
void query_put(struct call *call, struct buf *form, const char *name, struct bytes value);
/* The result of an IAM or STS operation, in the call's arena. */
const struct node *iam_request(struct call *call, struct weir_client *client,
                               const struct buf *form);
/* The ARN of a "User", "Group" or "Role", with its path. NULL: unknown, which does not fail the call. */
const char *iam_find_arn(struct call *call, struct weir_client *client, const char *kind,
                         const char *name);
/* "" if there is no such member. */
const char *member_text(struct call *call, const struct node *object, const char *name);

/* ---- signing in ---- */

/* `role` is an ARN, NAME or PATH/NAME. */
const char *role_arn(struct call *call, const char *account, const char *role);
/* STS's Credentials for the provider's code, and when the session ends, in Unix time. The collector
 * must know the account. */
const struct node *sso_credentials(struct call *call, uint64_t *out_expires_ms);

/* ---- lists of the controllers, page by page; errors are left in call->error ---- */

enum weir_status queues_each(struct call *call,
                             void (*visit)(const struct weir_queue *queue, void *context),
                             void *context);
enum weir_status topics_each(struct call *call,
                             void (*visit)(const struct weir_topics *page, void *context),
                             void *context);
