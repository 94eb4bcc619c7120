/* The keys that a client needs for a message: the one that stores it, and its foreign key, which is
 * the one that it was sent under if it has since been moved to another key or queue.
 *
 * A foreign key is a label and a zero byte in field 2047 of the metadata. That field comes first, and
 * its length always takes two bytes. Brokers that do not know it pass it on. */
#include <stdio.h>

#include "base/array.h"
#include "broker/queue/core/leader.h"

enum { TAG_LOW = 0xfa, TAG_HIGH = 0x7f, HEAD_BYTES = 4 };

void keys_split(struct content *content)
{
    const uint8_t *at = content->metadata.data;
    content->foreign_key = NULL;
    content->data_key = 0;
    if (content->metadata.size <= HEAD_BYTES || at[0] != TAG_LOW || at[1] != TAG_HIGH) {
        return;
    }
    size_t size = (at[2] & 0x7fU) | (size_t)at[3] << 7, end = HEAD_BYTES + size;
    if (size > 0 && size <= KEY_LABEL_BYTES && end <= content->metadata.size && at[end - 1] == 0) {
        content->foreign_key = (const char *)at + HEAD_BYTES;
        content->metadata = bytes_of(at + end, content->metadata.size - end);
    }
}

static const char *stored_label(const struct ledger *ledger, uint64_t part, uint32_t data_key,
                                char out[KEY_LABEL_BYTES])
{
    out[0] = '\0';
    if (ledger->hooks.key_label != NULL) {
        ledger->hooks.key_label(ledger->hooks.context, part, data_key, out);
    }
    return out;
}

/* ---- receives and looks ---- */

/* A bare ID was decided with this queue as the context, so it covers no foreign label. */
static bool allow_label(struct key_check *check, const char *label, bool is_foreign)
{
    if (check->keys == NULL || label[0] == '\0') {
        return true;
    }
    for (size_t i = 0; i < check->keys->n_allowed; i++) {
        const char *allowed = check->keys->allowed[i];
        if (!is_foreign && strchr(allowed, ' ') == NULL ? key_labels_share_key(allowed, label)
                                                        : strcmp(allowed, label) == 0) {
            return true;
        }
    }
    if (check->needed == NULL) {
        check->needed = arena_text_of(check->run->call->arena, bytes_of_string(label));
    }
    return false;
}

bool keys_allow_foreign(struct key_check *check, const char *label)
{
    return allow_label(check, label, true);
}

bool keys_allow_stored(struct key_check *check, uint32_t data_key)
{
    char label[KEY_LABEL_BYTES];
    const struct run *run = check->run;
    check->allowed_data_key = data_key;
    check->has_allowed =
        check->keys == NULL ||
        allow_label(check, stored_label(run->ledger, run->part->node.key, data_key, label), false);
    return check->has_allowed;
}

/* ---- transfers ---- */

/* Whether whoever started the part's redrive was allowed this key. */
static bool is_released(const struct part *part, const char *label)
{
    const struct ledger_hooks *hooks = &part->ledger->hooks;
    const Weir__QueueRow *row = hooks->row(hooks->context, part->queue);
    const Weir__QueueForeignKey *key =
        row == NULL ? NULL : queue_foreign_key(row, part->node.key, label);
    return key != NULL && strcmp(key->label, label) == 0 && row->n_tasks > 0 &&
           row->tasks[0]->id == part->extras->redrive.task &&
           key->version <= row->tasks[0]->keys_version;
}

static const char *queue_of_label(const char *label)
{
    const char *space = strrchr(label, ' ');
    return space == NULL ? "" : space + 1;
}

/* What a message keeps of its label in a part whose own is `target`. It may be in `room`. */
static const char *label_at_target(const char *label, const char *target,
                                   char room[KEY_LABEL_BYTES])
{
    if (!key_labels_share_key(label, target)) {
        return label;
    }
    const char *queue = queue_of_label(label), *space = strchr(target, ' ');
    if (queue[0] == '\0' || space == NULL || strcmp(queue, queue_of_label(target)) == 0) {
        return "";
    }
    int size = snprintf(room, KEY_LABEL_BYTES, "%.*s =%.*s %s", (int)(space - target), target,
                        (int)strcspn(space + 1, " "), space + 1, queue);
    return size < KEY_LABEL_BYTES ? room : label;
}

ProtobufCBinaryData keys_transfer_metadata(const struct part *part, const struct aim *aim,
                                           const struct content *content, struct arena *arena)
{
    char own[KEY_LABEL_BYTES], target[KEY_LABEL_BYTES], kept[KEY_LABEL_BYTES];
    const char *label = content->foreign_key;
    if (label != NULL && !aim->redrive && key_label_is_context(label) &&
        !key_labels_share_key(label, stored_label(part->ledger, aim->part, 0, target))) {
        label = NULL; /* it leaves its key here, so it needs this queue's Allow */
    }
    if (aim->redrive && (label == NULL || is_released(part, label))) {
        label = ""; /* it is sent anew */
    } else if (label == NULL) {
        label = stored_label(part->ledger, part->node.key, 0, own);
    }
    if (label[0] != '\0') {
        label = label_at_target(label, stored_label(part->ledger, aim->part, 0, target), kept);
    }
    if (label[0] == '\0') {
        return arena_binary_of(arena, content->metadata);
    }
    size_t size = strlen(label) + 1, total = HEAD_BYTES + size + content->metadata.size;
    const uint8_t head[HEAD_BYTES] = {TAG_LOW, TAG_HIGH, (uint8_t)(size | 0x80),
                                      (uint8_t)(size >> 7)};
    uint8_t *out = arena_take_bytes(arena, total);
    if (out == NULL) {
        return (ProtobufCBinaryData){0};
    }
    memcpy(out, head, HEAD_BYTES);
    memcpy(out + HEAD_BYTES, label, size);
    if (content->metadata.size > 0) {
        memcpy(out + HEAD_BYTES + size, content->metadata.data, content->metadata.size);
    }
    return (ProtobufCBinaryData){.len = total, .data = out};
}

/* ---- a part's foreign keys, for its row ---- */

void keys_on_transfer(struct part *part, struct bytes encoded)
{
    struct reader from = reader_of(encoded);
    struct content content;
    content_decode(&from, &content);
    keys_split(&content);
    if (content.foreign_key == NULL || !part_extend(part)) {
        return;
    }
    struct extras *extras = part->extras;
    bool is_context = key_label_is_context(content.foreign_key);
    for (uint32_t i = 0, alike = 0; i < extras->foreign_key_count; i++) {
        alike += key_label_is_context(extras->foreign_keys[i]) == is_context;
        /* One more than a row takes makes it list ANY_KEY. Further context labels are not listed. */
        if (alike > FOREIGN_KEYS_MAX || strcmp(extras->foreign_keys[i], content.foreign_key) == 0) {
            return;
        }
    }
    char *copy =
        ARRAY_ROOM(extras->foreign_keys, extras->foreign_key_count, extras->foreign_key_capacity)
            ? strdup(content.foreign_key)
            : NULL;
    if (copy != NULL) {
        extras->foreign_keys[extras->foreign_key_count++] = copy;
    }
    (void)allocated(part->ledger, copy != NULL);
}

void keys_forget(struct extras *extras)
{
    while (extras->foreign_key_count > 0) {
        free(extras->foreign_keys[--extras->foreign_key_count]);
    }
    free(extras->foreign_keys);
    extras->foreign_keys = NULL;
    extras->foreign_key_capacity = 0;
}
