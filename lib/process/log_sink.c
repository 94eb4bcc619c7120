#include "lib/process/log_sink.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/date.h"
#include "base/trace.h"

enum { LINE_BYTES = 8192, ESCAPE_BYTES = 6 };

struct line {
    size_t size;
    char text[LINE_BYTES];
};

static void line_add(struct line *line, const char *text)
{
    size_t room = LINE_BYTES - 1 - line->size; /* the last byte is the line's end */
    size_t size = strnlen(text, room);
    memcpy(line->text + line->size, text, size);
    line->size += size;
}

/* Of the character that begins there, in UTF-8; 0: none does. */
static size_t character_bytes(const unsigned char *at)
{
    unsigned char first = at[0];
    size_t size = first < 0x80                    ? 1
                  : first >= 0xc2 && first < 0xe0 ? 2
                  : first >= 0xe0 && first < 0xf0 ? 3
                  : first >= 0xf0 && first < 0xf5 ? 4
                                                  : 0;
    for (size_t i = 1; i < size; i++) {
        if ((at[i] & 0xc0) != 0x80) {
            return 0;
        }
    }
    /* Longer than needed, half of a pair, or beyond the last one. */
    bool is_none = (first == 0xe0 && at[1] < 0xa0) || (first == 0xed && at[1] >= 0xa0) ||
                   (first == 0xf0 && at[1] < 0x90) || (first == 0xf4 && at[1] >= 0x90);
    return is_none ? 0 : size;
}

/* Escaped as JSON has it, in both formats; quotes only need it there. Others send us some of the
 * texts: what is no character would make the line none that a collector reads. */
static void line_add_escaped(struct line *line, const char *text, bool quotes)
{
    const unsigned char *at = (const unsigned char *)text;
    while (*at != '\0') {
        char escape[ESCAPE_BYTES + 1] = "\\ufffd";
        size_t size = character_bytes(at);
        if (*at < 0x20 || *at == 0x7f) {
            (void)snprintf(escape, sizeof(escape), "\\u%04x", (unsigned)*at);
        } else if (*at == 0xc2 && size == 2 && at[1] < 0xa0) { /* terminals obey these, too */
            (void)snprintf(escape, sizeof(escape), "\\u%04x", (unsigned)at[1]);
        } else if (*at == '\\' || (quotes && *at == '"')) {
            (void)snprintf(escape, sizeof(escape), "\\%c", *at);
        } else if (size > 0) {
            memcpy(escape, at, size);
            escape[size] = '\0';
        }
        line_add(line, escape);
        at += size > 0 ? size : 1;
    }
}

/* The newest lines, for whoever asks from afar: a circle, beside what was written out. */
static struct {
    pthread_mutex_t lock;
    uint64_t end; /* bytes ever put in */
    char text[LOG_KEPT_BYTES];
} kept = {.lock = PTHREAD_MUTEX_INITIALIZER};

static void keep(const char *text, size_t size)
{
    (void)pthread_mutex_lock(&kept.lock);
    while (size > 0) {
        size_t at = (size_t)(kept.end % LOG_KEPT_BYTES);
        size_t fits = size < LOG_KEPT_BYTES - at ? size : LOG_KEPT_BYTES - at;
        memcpy(kept.text + at, text, fits);
        text += fits;
        size -= fits;
        kept.end += fits;
    }
    (void)pthread_mutex_unlock(&kept.lock);
}

enum status log_recent(struct buf *out)
{
    enum status status = buf_reserve(out, LOG_KEPT_BYTES);
    if (status != STATUS_OK) {
        return status;
    }
    (void)pthread_mutex_lock(&kept.lock);
    uint64_t from = kept.end > LOG_KEPT_BYTES ? kept.end - LOG_KEPT_BYTES : 0;
    bool cut = from > 0; /* the first line is not whole any more */
    for (; from < kept.end; from++) {
        char c = kept.text[from % LOG_KEPT_BYTES];
        if (!cut) {
            out->data[out->size++] = (uint8_t)c;
        }
        cut = cut && c != '\n';
    }
    (void)pthread_mutex_unlock(&kept.lock);
    return STATUS_OK;
}

static void line_write(struct line *line)
{
    line->text[line->size++] = '\n';
    keep(line->text, line->size);
    ssize_t written = write(STDERR_FILENO, line->text, line->size);
    (void)written; /* nowhere to tell */
}

static void write_text(enum trace_level level, const char *part, const char *text)
{
    char time_text[DATE_ISO_BYTES];
    struct line line;
    line.size = 0;
    date_write(time_text, sizeof(time_text), DATE_ISO_MS, clock_unix_ms());
    line_add(&line, time_text);
    line_add(&line, " ");
    line_add(&line, trace_level_name(level));
    line_add(&line, " ");
    line_add_escaped(&line, part, false);
    line_add(&line, ": ");
    line_add_escaped(&line, text, false);
    line_write(&line);
}

static void write_json(enum trace_level level, const char *part, const char *text)
{
    char time_text[DATE_ISO_BYTES];
    struct line line;
    line.size = 0;
    date_write(time_text, sizeof(time_text), DATE_ISO_MS, clock_unix_ms());
    line_add(&line, "{\"time\": \"");
    line_add(&line, time_text);
    line_add(&line, "\", \"level\": \"");
    line_add(&line, trace_level_name(level));
    line_add(&line, "\", \"part\": \"");
    line_add_escaped(&line, part, true);
    line_add(&line, "\", \"text\": \"");
    line_add_escaped(&line, text, true);
    line_add(&line, "\"}");
    line_write(&line);
}

void log_sink_install(enum log_format format)
{
    trace_set_sink(format == LOG_JSON ? write_json : write_text);
}

enum status log_format_parse(const char *name, enum log_format *out)
{
    if (strcmp(name, "text") == 0) {
        *out = LOG_TEXT;
    } else if (strcmp(name, "json") == 0) {
        *out = LOG_JSON;
    } else {
        return STATUS_INVALID;
    }
    return STATUS_OK;
}

enum status log_level_parse(const char *name, enum trace_level *out)
{
    for (int level = TRACE_ERROR; level <= TRACE_DEBUG; level++) {
        if (strcmp(trace_level_name((enum trace_level)level), name) == 0) {
            *out = (enum trace_level)level;
            return STATUS_OK;
        }
    }
    return STATUS_INVALID;
}

enum status log_level_set(const char *name)
{
    enum trace_level level = TRACE_INFO;
    enum status status = log_level_parse(name, &level);
    if (status == STATUS_OK) {
        trace_set_level(level);
    }
    return status;
}
