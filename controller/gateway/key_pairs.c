#include "controller/gateway/key_pairs.h"

#include <stdlib.h>

#include <uv.h>

#include "controller/context/engine.h"

/* At most one of each spec. Only the first can be unfinished. */
struct key_pair {
    struct key_pair *next;
    uv_work_t work;
    const struct kms_spec *spec;
    struct arena arena;
    struct bytes der;
    bool is_finished;
};

static void generate(uv_work_t *work)
{
    struct key_pair *pair = CONTAINER_OF(work, struct key_pair, work);
    pair->der = kms_pair_generate(&pair->arena, pair->spec);
}

static void generated(uv_work_t *work, int code)
{
    (void)code;
    CONTAINER_OF(work, struct key_pair, work)->is_finished = true;
}

static void drop(struct key_pair **link)
{
    struct key_pair *pair = *link;
    *link = pair->next;
    kms_wipe(&pair->der);
    arena_release(&pair->arena);
    free(pair);
}

bool key_pairs_are_busy(const struct controller *c)
{
    return c->engine->key_pairs != NULL && !c->engine->key_pairs->is_finished;
}

struct bytes key_pairs_take(struct controller *c, const struct kms_spec *spec, struct arena *arena)
{
    struct key_pair **first = &c->engine->key_pairs;
    for (struct key_pair **link = first; *link != NULL; link = &(*link)->next) {
        if ((*link)->spec == spec && (*link)->is_finished) {
            struct bytes der = arena_copy(arena, (*link)->der);
            drop(link);
            return der;
        }
    }
    struct key_pair *pair = key_pairs_are_busy(c) ? NULL : malloc(sizeof(*pair));
    if (pair != NULL) {
        *pair = (struct key_pair){.next = *first, .spec = spec};
        *first = pair;
        if (uv_queue_work(net_loop_uv(c->options.loop), &pair->work, generate, generated) != 0) {
            drop(first);
        }
    }
    return (struct bytes){0};
}

void key_pairs_release(struct controller *c)
{
    while (c->engine->key_pairs != NULL) {
        drop(&c->engine->key_pairs);
    }
}
