#include "controller/active/breaks.h"

#include "base/stream_name.h"
#include "lib/iam/github.h"
#include "lib/iam/rights/rights.h"

static char *text_copy(struct arena *arena, const char *text)
{
    return (char *)(uintptr_t)arena_copy(arena, bytes_of_string(text)).data;
}

void breaks_add(struct breaks *found, const char *kind, const char *name, const char *format, ...)
{
    found->count++;
    if (found->listed == BREAKS_LISTED_MAX || found->arena->failed) {
        return;
    }
    Weir__UpgradeBreak entry = WEIR__UPGRADE_BREAK__INIT;
    entry.code = text_copy(found->arena, found->code);
    entry.kind = text_copy(found->arena, kind);
    entry.name = text_copy(found->arena, name);
    va_list arguments;
    va_start(arguments, format);
    entry.text = (char *)(uintptr_t)arena_format_list(found->arena, format, arguments).data;
    va_end(arguments);
    Weir__UpgradeBreak *stored = arena_take(found->arena, sizeof(*stored));
    if (!found->arena->failed) {
        *stored = entry;
        found->list[found->listed++] = stored;
    }
}

struct breaks breaks_find(struct controller *c, struct arena *arena)
{
    struct breaks found = {.arena = arena};
    found.list = arena_take(arena, BREAKS_LISTED_MAX * sizeof(Weir__UpgradeBreak *));
#define BREAK(name)     \
    found.code = #name; \
    name##_breaks(c, &found);
#include "controller/active/breaks.def"
#undef BREAK
    return found;
}

void compressed_encryption_breaks(struct controller *c, struct breaks *found)
{
    size_t count = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        const Weir__StreamAttributes *a = watch_attributes(c->watch, streams[i]->id);
        if (a != NULL && a->encrypted && streams[i]->state != DB_STREAM_DELETING &&
            !stream_is_internal(streams[i]->name)) {
            breaks_add(
                found, "stream", streams[i]->name,
                "unlike newly encrypted streams it stays compressed, so its sizes can reveal "
                "something of its records. If the disks have room for it uncompressed, "
                "set kinesis-compression = unencrypted on the brokers");
        }
    }
}

void github_trust_breaks(struct controller *c, struct breaks *found)
{
    const Weir__RightsRow *role;
    for (size_t i = 0; (role = rights_at(rights_now(c), WEIR__RIGHTS_ROW__KIND__ROLE, i)) != NULL;
         i++) {
        if (iam_trusts_all_of_github(role->trust)) {
            breaks_add(
                found, "role", role->name, "%s",
                "everybody on GitHub can assume it, so it will refuse GitHub's tokens; " IAM_GITHUB_ADVICE);
        }
    }
}
