/* Does the first work of a task on another thread: makes rows of records, and leaves out those that the
 * query's condition rejects. The task then only copies cells, and its results are the same.
 *
 * Whatever depends on the order of records is left to the task, which reads such a record itself: errors,
 * the first number of a time column, and the first field without a column. Pure. */
#pragma once

#include "lib/sql/task/task.h"

struct scanner;
struct scanned;

/* Whether scanners read this input. They do not if it has schemas, a topic's parts or gzip. */
bool scanner_reads(const struct plan *plan, size_t input);

/* On the task's thread, before its first record. Afterwards it belongs to one thread at a time, and borrows
 * the plan. NULL: out of memory. */
struct scanner *scanner_new(const struct plan *plan, const struct task *task);
void scanner_free(struct scanner *scanner); /* after all that it has made; NULL is fine */

/* Reads `count` records, which `get` gives by their index. The result borrows their text, and takes about
 * 16 MiB at most: further records are left to the task. NULL, for lack of memory, leaves them all. */
struct scanned *scanner_run(struct scanner *scanner, size_t input, size_t count,
                            struct task_record (*get)(const void *context, size_t index),
                            const void *context);

/* Before task_put() of the record with this index. It borrows from `scanned`, which may be NULL. */
void scanned_attach(const struct scanned *scanned, size_t index, struct task_record *record);
void scanned_free(struct scanned *scanned); /* NULL is fine */
