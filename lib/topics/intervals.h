/* An intrusive interval tree: a treap in the order of lower bounds. A NULL root is empty. Pure. */
#pragma once

#include <stdbool.h>

struct interval {
    double low, high; /* both included; set by the caller */
    double highest;   /* in its subtree */
    struct interval *left, *right;
};

/* These return the new root. */
struct interval *intervals_add(struct interval *root, struct interval *node);
struct interval *intervals_remove(struct interval *root, const struct interval *node);

/* Visits those that overlap [low, high] until `visit` returns false, and then returns false too. */
bool intervals_visit(struct interval *root, double low, double high,
                     bool (*visit)(void *context, struct interval *node), void *context);
