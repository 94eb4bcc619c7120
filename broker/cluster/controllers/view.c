#include "broker/cluster/controllers/view.h"

#include "base/check.h"
#include "lib/iam/rights/accounts.h"

enum status cluster_view_open(struct cluster_view *view, const uint8_t cluster[CLUSTER_ID_BYTES])
{
    *view = (struct cluster_view){route_new(cluster), keys_new(), rights_new(), catalog_new()};
    if (view->route == NULL || view->keys == NULL || view->rights == NULL ||
        view->catalog == NULL) {
        return STATUS_NO_MEMORY;
    }
    rights_set_cluster(view->rights, cluster);
    rights_set_version(view->rights, RIGHTS_UNKNOWN);
    return STATUS_OK;
}

void cluster_view_release(struct cluster_view *view)
{
    catalog_free(view->catalog);
    keys_free(view->keys);
    rights_free(view->rights);
    route_free(view->route);
}

/* A reply ends with all keys, or has none. The key ring never becomes empty. */
static bool has_keys(const Weir__RightsRows *last)
{
    return last->n_rows > 0 && last->rows[last->n_rows - 1]->kind == WEIR__RIGHTS_ROW__KIND__KEY;
}

/* What fails in the middle leaves nothing, and nobody may do anything until it is here. */
static enum status apply_rights(struct rights *rights, Weir__RightsRows *const *parts, size_t count)
{
    enum status status = STATUS_OK;
    if (count > 0 && parts[0]->full) {
        rights_clear(rights);
    }
    if (count == 0 || has_keys(parts[count - 1])) {
        rights_clear_keys(rights);
    }
    for (size_t i = 0; i < count; i++) {
        for (size_t k = 0; k < parts[i]->n_rows && status == STATUS_OK; k++) {
            status = rights_take(rights, parts[i]->rows[k]);
        }
    }
    uint64_t version = count > 0 ? parts[0]->version : 0;
    if (status != STATUS_OK) {
        rights_clear(rights);
        version = RIGHTS_UNKNOWN;
    }
    rights_set_version(rights, version);
    return status;
}

enum status cluster_view_apply(const struct cluster_view *view, const struct view_update *update,
                               struct error *error)
{
    switch (update->kind) {
    case VIEW_METADATA:
        return route_apply(view->route, update->metadata, error);
    case VIEW_KEYS:
        if (update->keys != NULL) {
            return keys_take(view->keys, update->keys);
        }
        keys_take_none(view->keys);
        return STATUS_OK;
    case VIEW_VERIFIERS:
        keys_take_verifiers(view->keys, update->verifiers);
        return STATUS_OK;
    case VIEW_RIGHTS:
        return apply_rights(view->rights, update->rights, update->rights_count);
    case VIEW_QUEUES:
        return catalog_apply(view->catalog, update->queues);
    }
    UNREACHABLE();
}

enum status cluster_view_write(const struct view_writer *writer, struct view_update update)
{
    struct error error;
    return writer->write(writer->context, &update, &error);
}
