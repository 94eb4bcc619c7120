#include "lib/topics/intervals.h"

#include "base/check.h"
#include "base/idmap.h"

static uint64_t priority(const struct interval *node)
{
    return idmap_mix((uintptr_t)node);
}

static bool is_before(const struct interval *a, const struct interval *b)
{
    return a->low < b->low || (a->low <= b->low && (uintptr_t)a < (uintptr_t)b);
}

static struct interval *update(struct interval *node)
{
    node->highest = node->high;
    if (node->left != NULL && node->left->highest > node->highest) {
        node->highest = node->left->highest;
    }
    if (node->right != NULL && node->right->highest > node->highest) {
        node->highest = node->right->highest;
    }
    return node;
}

static void split(struct interval *root, const struct interval *at, struct interval **before,
                  struct interval **after)
{
    if (root == NULL) {
        *before = *after = NULL;
    } else if (is_before(root, at)) {
        split(root->right, at, &root->right, after);
        *before = update(root);
    } else {
        split(root->left, at, before, &root->left);
        *after = update(root);
    }
}

static struct interval *join(struct interval *before, struct interval *after)
{
    if (before == NULL || after == NULL) {
        return before == NULL ? after : before;
    }
    if (priority(before) > priority(after)) {
        before->right = join(before->right, after);
        return update(before);
    }
    after->left = join(before, after->left);
    return update(after);
}

struct interval *intervals_add(struct interval *root, struct interval *node)
{
    struct interval *before, *after;
    split(root, node, &before, &after);
    node->left = node->right = NULL;
    return join(join(before, update(node)), after);
}

struct interval *intervals_remove(struct interval *root, const struct interval *node)
{
    CHECK(root != NULL);
    if (root == node) {
        return join(root->left, root->right);
    }
    struct interval **side = is_before(node, root) ? &root->left : &root->right;
    *side = intervals_remove(*side, node);
    return update(root);
}

bool intervals_visit(struct interval *root, double low, double high,
                     bool (*visit)(void *context, struct interval *node), void *context)
{
    for (; root != NULL && root->highest >= low; root = root->right) {
        if (!intervals_visit(root->left, low, high, visit, context)) {
            return false;
        }
        if (root->low > high) {
            break;
        }
        if (root->high >= low && !visit(context, root)) {
            return false;
        }
    }
    return true;
}
