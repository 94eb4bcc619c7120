/* GET_RIGHTS: users, policies and keys, for brokers. */
#include <stdlib.h>

#include "base/cleanup.h"
#include "controller/context/rights.h"
#include "controller/gateway/requests.h"
#include "controller/gateway/rights.h"
#include "lib/iam/rights/size.h"

enum { PART_BYTES = 1024 * 1024, PART_ROWS = 4096 };
_Static_assert((int)RIGHTS_BYTES_MAX < (int)SESSION_QUEUE_MAX, "all parts are queued at once");

struct part {
    struct session_call *call;
    Weir__RightsRows message;
    Weir__RightsRow *row[PART_ROWS];
    size_t bytes;
    enum status status; /* not OK: a row is missing, which may be one that denies */
};

static void send_part(struct part *part, bool is_last)
{
    struct session_payload payload = {.body = &part->message.base};
    part->message.partial = !is_last;
    if (!is_last) {
        part->status = session_reply_more(part->call, payload);
    } else if (part->status == STATUS_OK) {
        session_reply(part->call, payload);
    } else {
        session_reply_error(part->call, part->status, NULL, "%s",
                            part->status == STATUS_BUSY
                                ? "they exceed the 64 MiB that a connection buffers"
                                : status_text(part->status));
    }
    part->message.n_rows = 0;
    part->message.full = false;
    part->bytes = 0;
}

/* Only what is in force: of a policy its first version. */
static Weir__RightsRow *copy_for_brokers(const Weir__RightsRow *row, size_t *out_bytes)
{
    Weir__RightsRow shorter = *row;
    if (row->kind == WEIR__RIGHTS_ROW__KIND__POLICY && row->n_documents > 1) {
        shorter.n_documents = 1;
    }
    AUTO(free_pointer) uint8_t *packed = malloc(weir__rights_row__get_packed_size(&shorter) + 1);
    *out_bytes = packed == NULL ? 0 : weir__rights_row__pack(&shorter, packed);
    return packed == NULL ? NULL : weir__rights_row__unpack(NULL, *out_bytes, packed);
}

static void add_to_part(const Weir__RightsRow *row, void *context)
{
    struct part *part = context;
    size_t bytes = 0;
    if (part->status != STATUS_OK || !rights_row_is_for_brokers(row)) {
        return;
    }
    Weir__RightsRow *copy = copy_for_brokers(row, &bytes);
    if (copy == NULL) {
        part->status = STATUS_NO_MEMORY;
        return;
    }
    if (part->bytes + bytes > PART_BYTES || part->message.n_rows == PART_ROWS) {
        Weir__RightsRow **rows = part->message.rows;
        size_t count = part->message.n_rows;
        send_part(part, false);
        for (size_t i = 0; i < count; i++) {
            weir__rights_row__free_unpacked(rows[i], NULL);
        }
    }
    part->row[part->message.n_rows++] = copy;
    part->bytes += bytes;
}

void handle_get_rights(struct controller *c, struct session_call *call, Weir__GetRights *in)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    bool is_full = in->version > settings->rights_version || in->version < settings->rights_since;
    const struct rights *rights = rights_now(c);
    AUTO(free_pointer) struct part *part = calloc(1, sizeof(*part));
    if (part == NULL || rights_version(rights) == RIGHTS_UNKNOWN) {
        reply_no_memory(call);
        return;
    }
    part->call = call;
    weir__rights_rows__init(&part->message);
    part->message.version = settings->rights_version;
    part->message.full = is_full || in->version == 0;
    part->message.rows = part->row;
    /* A broker that starts over loses its keys too, even if it did not expect to. And it will
     * confirm our version, which may include a change of a key that it has not heard of. */
    bool lacks_keys = part->message.full || in->version < rights_keys_since(c);
    bool with_keys = in->with_keys || lacks_keys;
    db_rights_each(c->db, is_full ? 0 : in->version, add_to_part, part);
    for (size_t i = 0; with_keys && i < rights_count(rights, WEIR__RIGHTS_ROW__KIND__KEY); i++) {
        add_to_part(rights_at(rights, WEIR__RIGHTS_ROW__KIND__KEY, i), part);
    }
    size_t count = part->message.n_rows;
    send_part(part, true);
    for (size_t i = 0; i < count; i++) {
        weir__rights_row__free_unpacked(part->row[i], NULL);
    }
}
