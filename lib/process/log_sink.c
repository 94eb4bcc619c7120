#include "lib/process/log_sink.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/date.h"
#include "base/printable.h"
#include "base/trace.h"

enum { LINE_BYTES = 8192 };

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

/* Escaped as JSON has it, in both formats; quotes only need it there. */
static void line_add_escaped(struct line *line, const char *text, bool quotes)
{
    for (struct bytes rest = bytes_of_string(text); rest.size > 0;) {
        char escape[PRINTABLE_ESCAPE_BYTES];
        const struct bytes piece = printable_next(&rest, escape);
        for (size_t i = 0; i < piece.size; i++) {
            const char one[] = {'\\', (char)piece.data[i], '\0'};
            bool is_special = one[1] == '\\' || (quotes && one[1] == '"');
            line_add(line, is_special && piece.data != (const uint8_t *)escape ? one : one + 1);
        }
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
