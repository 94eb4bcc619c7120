#include "apps/delivery/window/window.h"

#include <assert.h>
#include <string.h>

#include "apps/delivery/window/mutant.h"
#include "base/check.h"
#include "base/formats.h"

enum { NOTE_FORMAT = 1, MOVED_FORMAT = 2, FUNCTION_FORMAT = 3, NOTE_BYTES = 12, MOVE_BYTES = 8 };
static_assert((int)FUNCTION_FORMAT == (int)FORMAT_WINDOW_NOTE, "it is the newest");
enum { REF_BYTES = sizeof(struct window_results), FUNCTION_BYTES = 4 + 2 * REF_BYTES };
enum { PART_BITS = 2 }; /* a move's checksum is stored above its part */
enum {
    HAS_RESUME = 1 << 8,
    RESUME_BYTES = 24
}; /* a flag beside the format, for a field at the end */

int window_mark_compare(struct window_mark a, struct window_mark b)
{
    if (a.offset != b.offset) {
        return a.offset < b.offset ? -1 : 1;
    }
    return a.sub_sequence == b.sub_sequence ? 0 : a.sub_sequence < b.sub_sequence ? -1 : 1;
}

/* A tag is above every run, so a worker of 1.0 takes it for the run and repeats the same names. Its
 * remainder by a prime is the run's, which shows a restore. */
#define TAG_MIN (UINT32_C(1) << 31)
enum { TAG_MODULUS = 4093, TAG_CHOICES = 1 << 19 };

uint32_t window_tag(uint32_t run, uint32_t noise)
{
    return (TAG_MIN / TAG_MODULUS + 1 + noise % TAG_CHOICES) * TAG_MODULUS + run % TAG_MODULUS;
}

uint32_t window_naming_run(const struct window_note *note)
{
    return note->tag != 0 ? note->tag : note->run;
}

bool window_has_results(const struct window_results *results)
{
    static const struct window_results none;
    return memcmp(results->ref, none.ref, REF_BYTES) != 0;
}

bool window_may_send(const struct window_note *note)
{
    return note->function != WINDOW_SAME_RESULTS || window_has_results(&note->results) ||
           WINDOW_MUTANT(MUTANT_RESULTS_NOT_NOTED);
}

bool window_note_move(struct window_note *note, uint32_t version, enum window_part waiting)
{
    if (note->move_count > 0 && waiting != WINDOW_ERRORS) {
        note->resume = (struct window_resume){0};
        struct window_move *last = &note->moves[note->move_count - 1];
        last->version = version;
        last->first = waiting > last->first ? waiting : last->first;
        note->results = (struct window_results){0};
        return true;
    }
    if (note->move_count == WINDOW_MOVES_MAX) {
        return false;
    }
    note->moves[note->move_count++] = (struct window_move){.version = version, .first = waiting};
    note->resume = (struct window_resume){0};
    if (waiting == WINDOW_ERRORS) {
        note->before_move = note->results;
    }
    note->results = (struct window_results){0};
    return true;
}

static uint32_t note_format(bool has_function, bool has_moves)
{
    return has_function ? FUNCTION_FORMAT : has_moves ? MOVED_FORMAT : NOTE_FORMAT;
}

static size_t write_versions(const struct window_note *note, uint8_t *out)
{
    CHECK(note->move_count <= WINDOW_MOVES_MAX);
    put_u32(out, note_format(note->function != WINDOW_NO_FUNCTION, note->move_count > 0));
    put_u32(out + 4, note->version);
    put_u32(out + 8, window_naming_run(note));
    for (size_t i = 0; i < note->move_count; i++) {
        put_u32(out + NOTE_BYTES + i * MOVE_BYTES, note->moves[i].version);
        put_u32(out + NOTE_BYTES + i * MOVE_BYTES + 4,
                note->moves[i].checksum << PART_BITS | (uint32_t)note->moves[i].first);
    }
    size_t size = NOTE_BYTES + (size_t)note->move_count * MOVE_BYTES;
    if (note->function == WINDOW_NO_FUNCTION) {
        return size;
    }
    put_u32(out + size, (uint32_t)note->function);
    memcpy(out + size + 4, note->results.ref, REF_BYTES);
    memcpy(out + size + 4 + REF_BYTES, note->before_move.ref, REF_BYTES);
    return size + FUNCTION_BYTES;
}

size_t window_note_write(const struct window_note *note, uint8_t out[WINDOW_NOTE_BYTES_MAX])
{
    size_t size = write_versions(note, out);
    if (note->resume.since_ms == 0) {
        return size;
    }
    put_u32(out, get_u32(out) | HAS_RESUME);
    put_u64(out + size, note->resume.since_ms);
    put_u64(out + size + 8, note->resume.index);
    put_u32(out + size + 16, note->resume.sub_sequence);
    put_u32(out + size + 20, note->resume.part);
    return size + RESUME_BYTES;
}

enum status window_note_read(struct bytes bytes, struct window_note *out)
{
    uint32_t format = bytes.size >= NOTE_BYTES ? get_u32(bytes.data) : 0;
    struct window_resume resume = {0};
    if ((format & HAS_RESUME) != 0 && bytes.size >= NOTE_BYTES + RESUME_BYTES) {
        format -= HAS_RESUME;
        bytes.size -= RESUME_BYTES;
        const uint8_t *tail = bytes.data + bytes.size;
        resume = (struct window_resume){get_u64(tail), get_u64(tail + 8), get_u32(tail + 16),
                                        get_u32(tail + 20)};
    }
    bool has_function = bytes.size >= NOTE_BYTES + FUNCTION_BYTES && format == FUNCTION_FORMAT;
    bytes.size -= has_function ? FUNCTION_BYTES : 0;
    if (bytes.size < NOTE_BYTES || bytes.size > NOTE_BYTES + WINDOW_MOVES_MAX * MOVE_BYTES ||
        (bytes.size - NOTE_BYTES) % MOVE_BYTES != 0) {
        return STATUS_INVALID;
    }
    struct window_note note = {
        .version = get_u32(bytes.data + 4), .run = get_u32(bytes.data + 8), .resume = resume};
    if (has_function) {
        const uint8_t *tail = bytes.data + bytes.size;
        if (get_u32(tail) < WINDOW_SAME_RESULTS || get_u32(tail) > WINDOW_OLD_RESULTS) {
            return STATUS_INVALID;
        }
        note.function = (enum window_function)get_u32(tail);
        memcpy(note.results.ref, tail + 4, REF_BYTES);
        memcpy(note.before_move.ref, tail + 4 + REF_BYTES, REF_BYTES);
    }
    if (format != note_format(has_function, bytes.size > NOTE_BYTES)) {
        return STATUS_INVALID;
    }
    if (note.run >= TAG_MIN) {
        note.tag = note.run;
        note.run = 0;
    }
    for (size_t at = NOTE_BYTES; at < bytes.size; at += MOVE_BYTES) {
        uint32_t word = get_u32(bytes.data + at + 4);
        uint32_t first = word % (1U << PART_BITS), checksum = word >> PART_BITS;
        if (first > WINDOW_ERRORS ||
            ((note.move_count > 0 || checksum != 0) && first != WINDOW_ERRORS)) {
            return STATUS_INVALID;
        }
        note.moves[note.move_count++] = (struct window_move){.version = get_u32(bytes.data + at),
                                                             .first = (enum window_part)first,
                                                             .checksum = checksum};
    }
    *out = note;
    return STATUS_OK;
}

/* ---- what is gathered ---- */

static void begin(struct window *w, const struct window_input *in)
{
    *w = (struct window){.limits = w->limits, .newest = w->newest, .leased = true};
    w->open = (struct window_span){.from = in->at, .to = in->at, .note = w->newest};
    if (in->pending && window_mark_compare(in->end, in->at) > 0 &&
        !WINDOW_MUTANT(MUTANT_PREPARED_FORGOTTEN)) {
        w->open.again = true;
        w->open.end = in->end;
        w->open.note = WINDOW_MUTANT(MUTANT_NEWEST_VERSION) ? w->newest : in->note;
        if (WINDOW_MUTANT(MUTANT_RESULTS_FORGOTTEN)) {
            w->open.note.results = (struct window_results){0};
        }
        /* After a restore it may have lost records, and is named by the new run (W10). */
        if (w->open.note.tag % TAG_MODULUS != w->newest.run % TAG_MODULUS) {
            w->open.note.tag = 0;
            w->open.note.resume = (struct window_resume){0};
        }
        if (w->open.note.run < w->newest.run) {
            w->open.note.run = w->newest.run;
        }
    }
}

static bool is_full(const struct window *w)
{
    return w->open.records > 0 &&
           (w->open.bytes >= w->limits.bytes || w->open.records >= w->limits.records);
}

/* False: it belongs to the next window, which begins when this one is on its way. */
static bool take_record(struct window *w, uint64_t now_ms, const struct window_input *in)
{
    struct window_span *open = &w->open;
    if (open->again && window_mark_compare(in->at, open->end) > 0) {
        open->cut = true; /* what was left of it is gone: retention has passed it */
    }
    if (open->cut || (!open->again && is_full(w))) {
        return false;
    }
    if (open->records == 0) {
        open->since_ms = now_ms;
        open->latest_ms = in->latest_ms;
        open->note = open->again ? open->note : w->newest;
    }
    open->records++;
    open->bytes += in->bytes;
    open->to = in->at;
    open->cut = open->again && window_mark_compare(in->at, open->end) == 0;
    return true;
}

static void update(struct window *w, const struct window_input *in)
{
    bool another = in->note.version != w->newest.version || in->note.run != w->newest.run;
    w->newest = in->note;
    w->limits = in->limits;
    w->open.cut |= another && !w->open.again && w->open.records > 0; /* under the old one */
}

static uint64_t due_ms(const struct window *w)
{
    uint64_t end_ms = w->open.since_ms + w->limits.interval_ms;
    return w->open.latest_ms != 0 && w->open.latest_ms < end_ms ? w->open.latest_ms : end_ms;
}

static bool is_due(const struct window *w, uint64_t now_ms)
{
    const struct window_span *open = &w->open;
    if (open->again) {
        return open->cut || w->ended;
    }
    return open->records > 0 && (open->cut || w->ended || is_full(w) || now_ms >= due_ms(w));
}

/* ---- what is on its way ---- */

static void send_open(struct window *w)
{
    w->sent = w->open;
    if (w->sent.again) {
        w->sent.is_short = window_mark_compare(w->sent.to, w->sent.end) != 0;
        w->sent.to = w->sent.end;
    }
    w->open = (struct window_span){.from = w->sent.to, .to = w->sent.to, .note = w->newest};
}

static enum window_order next(struct window *w, uint64_t now_ms)
{
    if (w->stopping) {
        return WINDOW_WAIT;
    }
    if (is_due(w, now_ms)) {
        send_open(w);
        return w->sent.again || WINDOW_MUTANT(MUTANT_NOT_PREPARED) ? WINDOW_DELIVER
                                                                   : WINDOW_PREPARE;
    }
    return w->ended && w->open.records == 0 ? WINDOW_FINISH : WINDOW_WAIT;
}

static enum window_order delivered(struct window *w, uint64_t now_ms)
{
    w->done = w->sent;
    bool next_is_due = !w->stopping && is_due(w, now_ms);
    if (!next_is_due || WINDOW_MUTANT(MUTANT_NOT_PREPARED)) {
        return WINDOW_COMMIT;
    }
    send_open(w);
    return WINDOW_ADVANCE;
}

static enum window_order carried_out(struct window *w, uint64_t now_ms)
{
    enum window_order was = w->under_way;
    w->under_way = WINDOW_WAIT;
    switch (was) {
    case WINDOW_PREPARE:
    case WINDOW_ADVANCE:
        return WINDOW_DELIVER;
    case WINDOW_DELIVER:
        return delivered(w, now_ms);
    case WINDOW_COMMIT:
        return next(w, now_ms);
    case WINDOW_FINISH:
        w->leased = false;
        return WINDOW_WAIT;
    case WINDOW_WAIT:
    default:
        UNREACHABLE();
    }
}

struct window_effect window_step(struct window *w, uint64_t now_ms, const struct window_input *in)
{
    struct window_effect effect = {.order = WINDOW_WAIT};
    if (!w->leased && in->type != WINDOW_BEGIN && in->type != WINDOW_UPDATE) {
        effect.refused = in->type == WINDOW_RECORD;
        return effect;
    }
    switch (in->type) {
    case WINDOW_BEGIN:
        begin(w, in);
        break;
    case WINDOW_RECORD:
        effect.refused = !take_record(w, now_ms, in);
        break;
    case WINDOW_UPDATE:
        update(w, in);
        break;
    case WINDOW_CUT:
        w->open.cut |= !w->open.again && w->open.records > 0;
        break;
    case WINDOW_ENDED:
        w->ended = true;
        break;
    case WINDOW_STOP:
    case WINDOW_RESUME:
        w->stopping = in->type == WINDOW_STOP;
        break;
    case WINDOW_LOST:
        w->leased = false;
        break;
    case WINDOW_TICK:
        effect.order = w->under_way == WINDOW_WAIT ? next(w, now_ms) : WINDOW_WAIT;
        break;
    case WINDOW_DONE:
        effect.order = carried_out(w, now_ms);
        break;
    default:
        UNREACHABLE();
    }
    if (effect.order != WINDOW_WAIT) {
        w->under_way = effect.order;
    }
    return effect;
}

uint64_t window_deadline(const struct window *w)
{
    bool waits = w->leased && !w->stopping && w->under_way == WINDOW_WAIT && w->open.records > 0;
    return waits && !w->open.again ? due_ms(w) : UINT64_MAX;
}
