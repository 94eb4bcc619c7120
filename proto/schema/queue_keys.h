/* The keys of messages in queues' rows and calls.
 *
 * A label is the text "ID ALIAS QUEUE": a customer managed key, the alias by which it was named, and
 * the queue that a message was sent to. The last two may be empty. "ID" alone stands for a queue's own
 * labels of that key, and the empty label for data that needs no permission. Labels are stored in ledgers.
 * "ID =ALIAS QUEUE" is a context label: the message went from QUEUE to a queue with the same key, so
 * only a Deny counts. If it has left that key since, the label is "ID =ALIAS LAST-QUEUE QUEUE". */
#pragma once

#include <stdbool.h>
#include <string.h>

#include "proto/schema/queue_rows.pb-c.h"

enum {
    KEY_LABEL_BYTES = 512,
    FOREIGN_KEYS_MAX = 64, /* of a part, without context labels; ANY_KEY stands for more */
};
#define ANY_KEY "*"
/* As the QUEUE of a context label in a row: sources that the row does not name. */
#define ANY_QUEUE "*"

static inline bool key_labels_share_key(const char *a, const char *b)
{
    size_t size = strcspn(a, " ");
    return strcspn(b, " ") == size && memcmp(a, b, size) == 0;
}

static inline bool key_label_is_context(const char *label)
{
    const char *space = strchr(label, ' ');
    return space != NULL && space[1] == '=';
}

/* Replaces the QUEUE of a context label with ANY_QUEUE. */
static inline void key_label_widen(char *label)
{
    char *space = strrchr(label, ' ');
    if (space != NULL && space[1] != '\0') {
        memcpy(space + 1, ANY_QUEUE, sizeof(ANY_QUEUE));
    }
}

/* Whether a closed part is known to have no message any more. */
static inline bool queue_part_is_emptied(const Weir__QueueLayout *layout, size_t index)
{
    return ((layout->emptied | layout->drained) >> index & 1) != 0;
}

/* The entry that covers a label, or with NULL any entry of the part. NULL: there is none. */
static inline const Weir__QueueForeignKey *queue_foreign_key(const Weir__QueueRow *row,
                                                             uint64_t part, const char *label)
{
    for (size_t i = 0; i < row->n_foreign_keys; i++) {
        const Weir__QueueForeignKey *key = row->foreign_keys[i];
        if (key->part == part &&
            (label == NULL || strcmp(key->label, label) == 0 || strcmp(key->label, ANY_KEY) == 0)) {
            return key;
        }
    }
    return NULL;
}

/* For QueueTask.keys_version, from the row on which the task was authorized. That may be NULL. */
static inline uint64_t queue_keys_version(const Weir__QueueRow *row)
{
    return row == NULL || row->n_foreign_keys == 0
               ? 0
               : row->foreign_keys[row->n_foreign_keys - 1]->version;
}
