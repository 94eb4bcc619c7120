#include <stdio.h>

#include "tests/sim/archive/world.h"

static struct object *object_of(struct idmap_node *node)
{
    return node == NULL ? NULL : CONTAINER_OF(node, struct object, by_name);
}

struct object *store_find(const char *name)
{
    return object_of(idmap_find(&world.objects, archive_worker_hash(name)));
}

static bool reach(struct task *task, struct error *error)
{
    if (!task_send(task, error)) {
        return false;
    }
    (void)error_set(error, STATUS_UNAVAILABLE, "the store is away");
    return task == NULL || world.now_ms >= world.store_away_until_ms;
}

/* ---- writing ---- */

static void carry_out(struct late_request request)
{
    note("%s %s", request.is_put ? "PUT" : "DELETE", request.object->name.text);
    request.object->is_there = request.is_put;
    request.object->is_flipped = request.object->is_cut = false;
    const char *name = request.object->name.text;
    if (request.is_put && request.object->put_ms == 0 && strstr(name, ".piece") != NULL) {
        request.object->is_passed_over = archive_name_line(name) != world.cluster.line;
    }
    *(request.is_put ? &request.object->put_ms : &request.object->deleted_ms) = world.now_ms;
}

void store_deliver_late(void)
{
    if (world.late_count > 0) {
        struct late_request *request = &world.late[rng_below(&world.rng, world.late_count)];
        carry_out(*request);
        *request = world.late[--world.late_count];
        seen[SEEN_LATE_REQUEST]++;
    }
}

static enum status send_request(struct task *task, struct late_request request, struct error *error)
{
    uint64_t line = archive_name_line(request.object->name.text);
    if (line != task->view.line && !task->view.owns_old_lines) {
        fail("A26: %s is changed by a cluster that has not adopted it", request.object->name.text);
    }
    if (!reach(task, error)) {
        return STATUS_UNAVAILABLE;
    }
    if (world.late_count < LATE_MAX && task_is_delayed(task)) {
        world.late[world.late_count++] = request;
        if (once_in(2)) { /* else it is repeated */
            return task_receive(task, STATUS_UNAVAILABLE, error);
        }
    }
    carry_out(request);
    return task_receive(task, STATUS_OK, error);
}

static enum status put(void *context, const char *name, struct bytes body, struct error *error)
{
    struct task *task = context;
    struct object *object = store_find(name);
    if (task->is_killed) {
        return task_receive(task, STATUS_UNAVAILABLE, error);
    }
    if (object == NULL) {
        check_upload(name, body);
        object = calloc(1, sizeof(*object));
        CHECK(object != NULL && buf_append(&object->body, body.data, body.size) == STATUS_OK);
        object->by_name.key = archive_worker_hash(name);
        (void)snprintf(object->name.text, sizeof(object->name.text), "%s", name);
        CHECK(idmap_add(&world.objects, &object->by_name));
    } else if (!bytes_equal(buf_bytes(&object->body), body)) {
        fail("A3: %s is written with a second content", name);
    }
    return send_request(task, (struct late_request){object, true}, error);
}

static enum status remove_object(void *context, const char *name, struct error *error)
{
    struct object *object = store_find(name);
    if (object == NULL) { /* only real workers write markers */
        CHECK(strcmp(name, archive_marker_name(archive_name_line(name)).text) == 0);
        return STATUS_OK;
    }
    check_deletion(name);
    if (world.denies_deletes) {
        return task_receive(context, STATUS_DENIED, error);
    }
    return send_request(context, (struct late_request){object, false}, error);
}

/* ---- reading ---- */

static uint64_t size_of(const struct object *object)
{
    return object->is_cut ? store_weak_byte(object) : object->body.size;
}

static enum status get(void *context, const char *name, uint64_t from, uint64_t size,
                       struct buf *out, struct error *error)
{
    if (!reach(context, error)) {
        return STATUS_UNAVAILABLE;
    }
    const struct object *object = store_find(name);
    if (object == NULL || !object->is_there) {
        return task_receive(context, STATUS_NOT_FOUND, error);
    }
    if (object->is_withheld) {
        return task_receive(context, STATUS_DENIED, error);
    }
    from = min_u64(from, size_of(object));
    size = min_u64(size, size_of(object) - from);
    uint64_t flipped = store_weak_byte(object);
    CHECK(buf_append(out, object->body.data + from, size) == STATUS_OK);
    if (object->is_flipped && flipped >= from && flipped < from + size) {
        out->data[out->size - size + flipped - from] ^= 1;
    }
    return task_receive(context, STATUS_OK, error);
}

static enum status read_block(void *context, const struct archive_block *block, uint64_t at,
                              uint64_t size, struct buf *out, struct error *error)
{
    CHECK(at + size <= block->size);
    size_t end = out->size + size;
    enum status status = get(context, block->name, block->from + at, size, out, error);
    return status == STATUS_OK && out->size < end ? STATUS_CORRUPT : status;
}

static void prefetch(void *context, const struct archive_block *block)
{
    (void)context;
    CHECK(block->size > 0);
}

static void forget(void *context, const char *name)
{
    (void)context;
    CHECK(name[0] != '\0');
}

/* With `is_of_lines` one object of each line, which its name stands for. */
static enum status list_objects(void *context, const char *prefix, bool is_of_lines,
                                archive_visit *visit, void *visitor, struct error *error)
{
    if (!reach(context, error)) {
        return STATUS_UNAVAILABLE;
    }
    const struct object **found = calloc(world.objects.count + 1, sizeof(const struct object *));
    size_t count = 0, prefix_size = strlen(prefix);
    uint64_t lines = 0;
    CHECK(found != NULL);
    IDMAP_FOR_EACH (node, &world.objects) {
        const struct object *object = object_of(node);
        if (object->is_there && strncmp(object->name.text, prefix, prefix_size) == 0) {
            uint64_t line = is_of_lines ? UINT64_C(1) << archive_name_line(object->name.text) : 0;
            found[count] = object;
            count += (lines & line) == 0;
            lines |= line;
        }
    }
    enum status status = task_receive(context, STATUS_OK, error);
    for (size_t i = 0; i < count && status == STATUS_OK; i++) {
        status = visit(visitor, found[i]->name.text, size_of(found[i]));
    }
    free((void *)found);
    return status;
}

static enum status list(void *context, const char *prefix, archive_visit *visit, void *visitor,
                        struct error *error)
{
    return list_objects(context, prefix, false, visit, visitor, error);
}

static enum status list_lines(void *context, archive_visit *visit, void *visitor,
                              struct error *error)
{
    return list_objects(context, "", true, visit, visitor, error);
}

void store_connect(struct archive_io *io)
{
    io->put = put;
    io->get = get;
    io->remove = remove_object;
    io->list = list;
    io->list_lines = list_lines;
    io->read = read_block;
    io->prefetch = prefetch;
    io->forget = forget;
}

/* ---- the world ---- */

bool store_damage(void)
{
    const struct archive_row *row = &world.cluster.rows[0];
    struct object *chosen = NULL;
    struct archive_object name;
    enum archive_kind kind;
    uint64_t count = 0;
    bool wants_recent = once_in(2);
    IDMAP_FOR_EACH (node, &world.objects) {
        struct object *object = object_of(node);
        if (object->is_there && archive_name_parse(object->name.text, row->shard, &kind, &name) &&
            (wants_recent ? name.end == row->head.end : name.end <= row->head.end) &&
            once_in(++count)) {
            chosen = object;
        }
    }
    if (chosen == NULL) {
        return false;
    }
    CHECK(archive_name_parse(chosen->name.text, row->shard, &kind, &name));
    world.damaged_shard = row->shard;
    world.damaged_begin = kind == ARCHIVE_PIECE ? name.begin : 0;
    world.damaged_end = kind == ARCHIVE_PIECE ? name.end : 0;
    chosen->is_there = chosen->is_flipped = once_in(2);
    note("%s is %s", chosen->name.text, chosen->is_there ? "damaged" : "lost");
    return true;
}

void store_release(void)
{
    IDMAP_FOR_EACH (node, &world.objects) {
        idmap_remove(&world.objects, node);
        buf_release(&object_of(node)->body);
        free(object_of(node));
    }
}
