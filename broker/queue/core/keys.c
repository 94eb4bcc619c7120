/* The keys that a client needs for a message: the one that stores it, and its foreign key, which is
 * the one that it was sent under if it has since been moved to another key or queue.
 *
 * A foreign key is a label and a zero byte in field 2047 of the metadata. That field comes first, and
 * its length always takes two bytes. Brokers that do not know it pass it on. A context label is in
 * such a field too, after the foreign key if there is one: release 1.0 reads only the first. */
#include <stdio.h>

#include "base/array.h"
#include "broker/queue/core/leader.h"

enum { TAG_LOW = 0xfa, TAG_HIGH = 0x7f, HEAD_BYTES = 4 };

/* NULL: the metadata do not begin with one. */
static const char *take_label(struct bytes *metadata)
{
    const uint8_t *at = metadata->data;
    if (metadata->size <= HEAD_BYTES || at[0] != TAG_LOW || at[1] != TAG_HIGH) {
        return NULL;
    }
    size_t size = (at[2] & 0x7fU) | (size_t)at[3] << 7, end = HEAD_BYTES + size;
    if (size == 0 || size > KEY_LABEL_BYTES || end > metadata->size || at[end - 1] != 0) {
        return NULL;
    }
    *metadata = bytes_of(at + end, metadata->size - end);
    return (const char *)at + HEAD_BYTES;
}

/* Returns the size of the field. The empty label has none. */
static size_t put_label(uint8_t *out, const char *label)
{
    size_t size = strlen(label) + 1;
    const uint8_t head[HEAD_BYTES] = {TAG_LOW, TAG_HIGH, (uint8_t)(size | 0x80),
                                      (uint8_t)(size >> 7)};
    memcpy(out, head, HEAD_BYTES);
    memcpy(out + HEAD_BYTES, label, size);
    return size == 1 ? 0 : HEAD_BYTES + size;
}

void keys_split(struct content *content)
{
    const char *first = take_label(&content->metadata);
    bool is_foreign = first != NULL && !key_label_is_context(first);
    content->foreign_key = is_foreign ? first : NULL;
    content->context_key = is_foreign ? take_label(&content->metadata) : first;
    content->data_key = 0;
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

static const char *queue_of_label(const char *label)
{
    const char *space = strrchr(label, ' ');
    return space == NULL ? "" : space + 1;
}

/* `label` is one of a part's own. False: it names no key, or the result is too long. */
static bool write_context_label(const char *label, struct bytes queue, char out[KEY_LABEL_BYTES])
{
    const char *space = strchr(label, ' ');
    return space != NULL && queue.size > 0 &&
           snprintf(out, KEY_LABEL_BYTES, "%.*s =%.*s %.*s", (int)(space - label), label,
                    (int)strcspn(space + 1, " "), space + 1, (int)queue.size,
                    (const char *)queue.data) < KEY_LABEL_BYTES;
}

/* A message's context label, or "". Release 1.0 stored none, but a dead letter names its last queue
 * and its first part. The result may be in `room`. */
static const char *context_label(const struct part *part, const struct content *content,
                                 char room[KEY_LABEL_BYTES])
{
    char own[KEY_LABEL_BYTES], first[KEY_LABEL_BYTES];
    if (content->context_key != NULL || content->origin.size == 0) {
        return content->context_key != NULL ? content->context_key : "";
    }
    Weir__QueueOrigin origin;
    struct bytes queue;
    origin_decode(content->origin, &origin, &queue);
    const struct ledger_hooks *hooks = &part->ledger->hooks;
    if (content->foreign_key != NULL ||
        stored_label(part->ledger, part->node.key, 0, own)[0] == '\0') {
        return "";
    }
    const Weir__QueueRow *source = hooks->row(hooks->context, origin.source_queue);
    if (key_labels_share_key(stored_label(part->ledger, origin.part, 0, first), own)) {
        queue = bytes_of_string(queue_of_label(first));
    } else if (first[0] == '\0' && source != NULL && source->settings->key[0] == '\0') {
        return ""; /* it was sent without a key */
    }
    return write_context_label(own, queue, room) ? room : "";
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

bool keys_allow_foreign(struct key_check *check, const struct content *content)
{
    char room[KEY_LABEL_BYTES];
    return (content->foreign_key == NULL || allow_label(check, content->foreign_key, true)) &&
           allow_label(check, context_label(check->run->part, content, room), true);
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

/* What a message keeps of its label in a part whose own is `target`. It may be in `room`. */
static const char *label_at_target(const char *label, const char *target,
                                   char room[KEY_LABEL_BYTES])
{
    if (!key_labels_share_key(label, target)) {
        return label;
    }
    const char *queue = queue_of_label(label);
    if (queue[0] == '\0' || strchr(target, ' ') == NULL ||
        strcmp(queue, queue_of_label(target)) == 0) {
        return "";
    }
    return write_context_label(target, bytes_of_string(queue), room) ? room : label;
}

/* As label_at_target(). A context label that leaves its key here gets the name of this queue. */
static const char *context_at_target(const struct part *part, const char *label, const char *target,
                                     char room[KEY_LABEL_BYTES])
{
    if (label[0] == '\0' || key_labels_share_key(label, target)) {
        return label_at_target(label, target, room);
    }
    const char *queue = queue_of_label(label);
    bool is_leaving =
        strchr(label + strcspn(label, "="), ' ') == strrchr(label, ' ') && queue[0] != '\0';
    return is_leaving && snprintf(room, KEY_LABEL_BYTES, "%.*s%s %s", (int)(queue - label), label,
                                  part->name, queue) < KEY_LABEL_BYTES
               ? room
               : label;
}

ProtobufCBinaryData keys_transfer_metadata(const struct part *part, const struct aim *aim,
                                           const struct content *content, struct arena *arena)
{
    char target[KEY_LABEL_BYTES], room[4][KEY_LABEL_BYTES];
    const char *label = content->foreign_key, *context = context_label(part, content, room[0]);
    if (aim->redrive && (label == NULL || is_released(part, label))) {
        label = ""; /* it is sent anew */
    } else if (label == NULL) {
        label = stored_label(part->ledger, part->node.key, 0, room[1]);
    }
    if (aim->redrive && context[0] != '\0' && is_released(part, context)) {
        context = "";
    }
    if (label[0] == '\0' && context[0] == '\0') {
        return arena_binary_of(arena, content->metadata);
    }
    label = label_at_target(label, stored_label(part->ledger, aim->part, 0, target), room[2]);
    context = context_at_target(part, context, target, room[3]);
    uint8_t fields[2 * (HEAD_BYTES + KEY_LABEL_BYTES)];
    size_t size = context[0] != '\0' && key_label_is_context(label) ? 0 : put_label(fields, label);
    size += put_label(fields + size, context);
    size_t total = size + content->metadata.size;
    uint8_t *out = total == 0 ? NULL : arena_take_bytes(arena, total);
    if (out == NULL) {
        return (ProtobufCBinaryData){0};
    }
    memcpy(out, fields, size);
    if (content->metadata.size > 0) {
        memcpy(out + size, content->metadata.data, content->metadata.size);
    }
    return (ProtobufCBinaryData){.len = total, .data = out};
}

/* ---- a part's foreign keys, for its row ---- */

static bool is_listed(const struct extras *extras, const char *label)
{
    for (uint32_t i = 0; i < extras->foreign_key_count; i++) {
        if (strcmp(extras->foreign_keys[i], label) == 0) {
            return true;
        }
    }
    return false;
}

/* The label, or a wider one if the list has too many of its kind. It may be in `room`. */
static const char *label_within_limit(const struct extras *extras, const char *label,
                                      char room[KEY_LABEL_BYTES])
{
    bool is_context = key_label_is_context(label);
    uint32_t alike = 0;
    for (uint32_t i = 0; i < extras->foreign_key_count; i++) {
        alike += key_label_is_context(extras->foreign_keys[i]) == is_context;
    }
    if (alike < FOREIGN_KEYS_MAX) {
        return label;
    }
    (void)snprintf(room, KEY_LABEL_BYTES, "%s", label);
    key_label_widen(room);
    return is_context && alike < 2 * FOREIGN_KEYS_MAX ? room : ANY_KEY;
}

static void list_label(struct part *part, const char *label)
{
    if (label == NULL || !part_extend(part) || is_listed(part->extras, label)) {
        return;
    }
    struct extras *extras = part->extras;
    char room[KEY_LABEL_BYTES];
    label = label_within_limit(extras, label, room);
    if (is_listed(extras, label)) {
        return;
    }
    char *copy =
        ARRAY_ROOM(extras->foreign_keys, extras->foreign_key_count, extras->foreign_key_capacity)
            ? strdup(label)
            : NULL;
    if (copy != NULL) {
        extras->foreign_keys[extras->foreign_key_count++] = copy;
    }
    (void)allocated(part->ledger, copy != NULL);
}

/* Whether a dead letter's context is that of a current source, and its key the part's own. Callers
 * are checked against those anyway, and the controllers list a source that leaves. */
static bool is_of_current_source(const struct part *part, const struct content *content,
                                 const char *label)
{
    const struct ledger_hooks *hooks = &part->ledger->hooks;
    char own[KEY_LABEL_BYTES], expected[KEY_LABEL_BYTES];
    if (content->origin.size == 0 ||
        stored_label(part->ledger, part->node.key, 0, own)[0] == '\0') {
        return false;
    }
    Weir__QueueOrigin origin;
    struct bytes name;
    origin_decode(content->origin, &origin, &name);
    const Weir__QueueRow *source = hooks->row(hooks->context, origin.source_queue);
    return source != NULL && source->settings->key[0] != '\0' &&
           strcmp(source->settings->dead_letter_queue, queue_of_label(own)) == 0 &&
           write_context_label(own, name, expected) && strcmp(label, expected) == 0;
}

static void list_context(struct part *part, const struct content *content, const char *label)
{
    if (label != NULL && label[0] != '\0' &&
        (part->extras->foreign_key_count < FOREIGN_KEYS_MAX ||
         !is_of_current_source(part, content, label))) {
        list_label(part, label);
    }
}

void keys_list_context(struct part *part, const struct content *content)
{
    char own[KEY_LABEL_BYTES], room[KEY_LABEL_BYTES];
    if (content != NULL) {
        list_context(part, content, context_label(part, content, room));
    } else if (write_context_label(stored_label(part->ledger, part->node.key, 0, own),
                                   bytes_of_string(ANY_QUEUE), room)) {
        list_label(part, room);
    }
}

void keys_on_transfer(struct part *part, struct bytes encoded)
{
    struct reader from = reader_of(encoded);
    struct content content;
    content_decode(&from, &content);
    keys_split(&content);
    list_label(part, content.foreign_key);
    list_context(part, &content, content.context_key);
}

/* A mark of release 1.0 has no time of its source, and the name of a part ends with zeros. */
uint64_t ledger_next_old_source(const struct ledger *ledger, uint64_t part, uint32_t *index)
{
    check_ledger_home(ledger);
    const struct part *found = part_find(ledger, part);
    while (found != NULL && found->messages > 0 && *index < found->extras->mark_count) {
        const struct mark *mark = &found->extras->marks[(*index)++];
        if (mark->newest_ms == 0 && get_u64(mark->from + 8) == 0 &&
            mark->arrived_ms + CLOCK_TOLERANCE_MS >= found->oldest_ms) {
            return get_u64(mark->from);
        }
    }
    return 0;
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
