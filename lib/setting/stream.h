/* The rows of stream.def, and their values in a stream and in a change of it. Pure; any thread. */
#pragma once

#include "base/arena.h"
#include "lib/access/access.h"
#include "lib/setting/setting.h"
#include "lib/setting/stream.def"
#include "proto/schema/metadata.pb-c.h"

struct stream_setting {
    struct setting row;
    /* Its field in StreamAttributes, where 0 or "" is the default. NULL: the retention's hours. */
    const char *stored;
    const char *sent;                       /* its field in StreamControl: "kind.field" */
    enum access_rule needs, needs_to_lower; /* the second is optional */
    bool deletes;                           /* a lower value deletes records; 0 is the highest */
    bool is_limit;                          /* its events have the topic "limits" */
};

#define X(...) +1 /* NOLINT(bugprone-macro-parentheses) */
enum { STREAM_SETTING_COUNT = 0 STREAM_SETTINGS(X) };
#undef X
extern const struct stream_setting stream_settings[STREAM_SETTING_COUNT];

/* NULL: there is none. */
const struct stream_setting *stream_setting_find(const char *name);
/* The first row that a change of this kind sets. The six limits have one kind. NULL: none. */
const struct stream_setting *stream_setting_of(Weir__StreamControl__KindCase kind);
Weir__StreamControl__KindCase stream_setting_kind(const struct stream_setting *setting);

/* ---- as text, which compares with strcmp() ---- */

void stream_setting_text(const struct stream_setting *setting, uint32_t retention_hours,
                         const Weir__StreamAttributes *stream, char out[SETTING_TEXT_BYTES]);
/* Of what somebody has typed. INVALID with a sentence. */
NODISCARD enum status stream_setting_canonical(const struct stream_setting *setting,
                                               const char *text, char out[SETTING_TEXT_BYTES],
                                               struct error *error);
/* Whether that change may delete records. `wanted` must be valid. */
bool stream_setting_deletes(const struct stream_setting *setting, const char *now,
                            const char *wanted);

/* ---- as numbers; not for SETTING_TEXT ---- */

uint64_t stream_setting_value(const struct stream_setting *setting, uint32_t retention_hours,
                              const Weir__StreamAttributes *stream);
/* `change` must be of the row's kind. */
uint64_t stream_setting_sent(const struct stream_setting *setting,
                             const Weir__StreamControl *change);
/* Only for a field of StreamAttributes itself. */
void stream_setting_store(const struct stream_setting *setting, uint64_t value,
                          Weir__StreamAttributes *stream);

/* ---- changes ---- */

/* Whether stream_setting_put() needs the stream as it is now. */
bool stream_setting_needs_stream(const struct stream_setting *setting);

/* Makes *change set this valid text, which it borrows. *change has no kind yet, or the row's. What it
 * points to is in the arena or in `now`, which may be NULL unless it is needed. NO_MEMORY. */
NODISCARD enum status stream_setting_put(const struct stream_setting *setting, const char *text,
                                         const Weir__StreamAttributes *now, struct arena *arena,
                                         Weir__StreamControl *change);
