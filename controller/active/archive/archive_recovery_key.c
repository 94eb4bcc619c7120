/* A100, A101: that an archive has a recovery key, and the object with the cluster's keys under it. */
#include "base/cleanup.h"
#include "base/dev_cluster.h"
#include "base/hex.h"
#include "controller/active/archive/internal.h"
#include "controller/state/secret/secret.h"
#include "lib/archive_file/recovery_key.h"
#include "proto/net/tls.h"
#include "proto/schema/command_version.h"

static bool has_recovery_key(const Weir__ArchiveSettings *archive)
{
    return archive != NULL && archive->recovery_key[0] != '\0';
}

Weir__ArchiveStatus__Lack archive_recovery_key_lack(const struct controller *c)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    if (!has_recovery_key(archive)) { /* 'weir dev' uploads nothing */
        return watch_settings(c->watch)->command_version >= COMMAND_VERSION_9 &&
                       !is_dev_cluster(db_meta(c->db)->cluster)
                   ? WEIR__ARCHIVE_STATUS__LACK__RECOVERY_KEY
                   : WEIR__ARCHIVE_STATUS__LACK__NOTHING;
    }
    const struct bytes id = bytes_of(archive->recovery_ca_id.data, archive->recovery_ca_id.len);
    return id.size > 0 && !recovery_ca_is_in(c->options.tls->file[TLS_CA], id)
               ? WEIR__ARCHIVE_STATUS__LACK__PRESENT_CA
               : WEIR__ARCHIVE_STATUS__LACK__NOTHING;
}

enum status archive_recovery_key_check(const struct controller *c, const Weir__ArchiveSettings *in,
                                       struct error *error)
{
    if (!has_recovery_key(in)) {
        return archive_settings(c) == NULL &&
                       archive_recovery_key_lack(c) == WEIR__ARCHIVE_STATUS__LACK__RECOVERY_KEY
                   ? error_set(
                         error, STATUS_INVALID,
                         "a new archive needs a recovery key, without which nothing could be restored: run weirctl archive key create recovery.key, and add --recovery-key recovery.key")
                   : STATUS_OK;
    }
    struct recovery_key key;
    AUTO(buf_release) struct buf trial = {0};
    return recovery_public_read(bytes_of_string(in->recovery_key), &key) &&
                   recovery_seal(&key, "", bytes_of_string(""), &trial) &&
                   in->recovery_ca.len <= RECOVERY_CA_BYTES_MAX &&
                   in->recovery_ca_id.len == (in->recovery_ca.len > 0 ? SHA256_BYTES : 0)
               ? STATUS_OK
               : error_set(error, STATUS_INVALID,
                           "that is not the public half of a recovery key, or its CA is too large");
}

/* A103: it stays the same when the cluster key is rotated, however quickly. */
static bool add_mark(const struct controller *c, struct buf *lines)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__ArchiveKeys *all = archive_keys_tell(c, &arena);
    if (arena.failed || all->n_keys == 0) {
        return !arena.failed;
    }
    const Weir__ArchiveKey *oldest = all->keys[all->n_keys > all->derived ? all->derived : 0];
    const struct bytes purpose = bytes_of_string(RECOVERY_FOLDER);
    uint8_t digest[SHA256_BYTES];
    char line[2 * SHA256_BYTES + 1];
    sha256_mac(bytes_of(oldest->value.data, oldest->value.len), &purpose, 1, digest);
    hex_write(digest, sizeof(digest), line);
    line[sizeof(line) - 1] = RECOVERY_MARK_END;
    return buf_append(lines, line, sizeof(line)) == STATUS_OK;
}

static bool make_object(const struct controller *c, struct buf *out)
{
    const Weir__ArchiveSettings *archive = archive_settings(c);
    AUTO(recovery_plain_release) struct buf keys = {0};
    AUTO(buf_release) struct buf box = {0};
    struct recovery_key key;
    char cluster[UUID_TEXT_BYTES], purpose[RECOVERY_PURPOSE_BYTES];
    uuid_write(db_meta(c->db)->cluster, cluster);
    recovery_keys_purpose(cluster, bytes_of(archive->recovery_ca.data, archive->recovery_ca.len),
                          purpose);
    if (!recovery_public_read(bytes_of_string(archive->recovery_key), &key) ||
        (c->options.secrets != NULL && secret_ring_write(c->options.secrets, &keys) != STATUS_OK) ||
        !add_mark(c, &keys) || !recovery_seal(&key, purpose, buf_bytes(&keys), &box)) {
        return false;
    }
    Weir__RecoveryKeys object = WEIR__RECOVERY_KEYS__INIT;
    object.cluster_keys = (ProtobufCBinaryData){box.size, box.data};
    object.ca = archive->recovery_ca;
    if (buf_reserve(out, weir__recovery_keys__get_packed_size(&object)) != STATUS_OK) {
        return false;
    }
    out->size = weir__recovery_keys__pack(&object, out->data);
    return true;
}

bool archive_recovery_key_add(const struct controller *c, const Weir__ArchiveSync *in,
                              Weir__ArchiveSyncReply *reply)
{
    struct archive *a = archive_of(c);
    if (!has_recovery_key(reply->settings)) {
        return true;
    }
    if (a->recovery.size == 0) {
        uint8_t digest[SHA256_BYTES];
        if (!make_object(c, &a->recovery)) {
            return false;
        }
        sha256_of(buf_bytes(&a->recovery), digest);
        a->recovery_digest = get_u64(digest) | 1;
    }
    reply->recovery_digest = a->recovery_digest;
    if (in->recovery_digest != a->recovery_digest) {
        reply->recovery = (ProtobufCBinaryData){a->recovery.size, a->recovery.data};
    }
    return true;
}
