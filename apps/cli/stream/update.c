#include "apps/cli/stream/update.h"

#include <stdio.h>
#include <string.h>

#include "base/cleanup.h"
#include "client/admin/stream_details.h"

static void free_described(struct weir_stream **stream)
{
    weir_stream_free(*stream);
}

static int take_setting(const struct program *program, const struct stream_setting *setting,
                        const char *text, struct stream_update *out)
{
    struct error bad;
    out->count++;
    return stream_setting_canonical(setting, text, out->texts[setting - stream_settings], &bad) ==
                   STATUS_OK
               ? EXIT_CODE_OK
               : program_fail(program, WEIR_INVALID, "%s", bad.text);
}

int stream_update_read(const struct program *program, struct stream_update *out)
{
    const struct args *args = &program->args;
    int code = EXIT_CODE_OK;
    *out = (struct stream_update){0};
    for (size_t i = 0; i < args->given_count && code == EXIT_CODE_OK; i++) {
        const struct stream_setting *setting = stream_setting_find(args->given[i] + 2);
        code = setting == NULL ? code : take_setting(program, setting, args->values[i], out);
    }
    return code;
}

static void text_now(const struct stream_setting *setting, const struct weir_stream *stream,
                     char out[SETTING_TEXT_BYTES])
{
    stream_setting_text(setting, stream->retention_hours, admin_stream_attributes(stream), out);
}

/* `stream` is NULL if it could not be read. */
static bool confirm_update(struct program *program, const char *name,
                           const struct weir_stream *stream, const struct stream_update *update)
{
    for (size_t i = 0; i < STREAM_SETTING_COUNT; i++) {
        const struct stream_setting *setting = &stream_settings[i];
        char now[SETTING_TEXT_BYTES] = "?";
        if (stream != NULL) {
            text_now(setting, stream, now);
        }
        if (update->texts[i][0] != '\0' && setting->deletes &&
            (stream == NULL || stream_setting_deletes(setting, now, update->texts[i])) &&
            !program_confirm(
                program,
                "Shorten the %s of stream %s from %s to %s, and permanently delete older records?",
                setting->row.name, name, now, update->texts[i])) {
            return false;
        }
    }
    return true;
}

/* Takes the rows from *at on that go into one change. With `stream`, it skips those that have their
 * value; *change then may get no kind. */
static enum status next_change(const struct stream_update *update, size_t *at,
                               const struct weir_stream *stream, struct arena *arena,
                               Weir__StreamControl *change)
{
    enum status status = STATUS_OK;
    for (; *at < STREAM_SETTING_COUNT && status == STATUS_OK; ++*at) {
        const struct stream_setting *setting = &stream_settings[*at];
        const char *wanted = update->texts[*at];
        char now[SETTING_TEXT_BYTES] = "";
        if (stream != NULL) {
            text_now(setting, stream, now);
        }
        if (wanted[0] == '\0' || (!update->sends_all && strcmp(wanted, now) == 0)) {
            continue;
        }
        if (change->kind_case != WEIR__STREAM_CONTROL__KIND__NOT_SET &&
            change->kind_case != stream_setting_kind(setting)) {
            break;
        }
        status = stream_setting_put(setting, wanted,
                                    stream == NULL ? NULL : admin_stream_attributes(stream), arena,
                                    change);
    }
    return status;
}

/* Without `reads`, it needs no permission to describe the stream. */
static int send_update(struct program *program, const char *name,
                       const struct stream_update *update, bool reads)
{
    struct weir_error error;
    for (size_t at = 0; at < STREAM_SETTING_COUNT;) {
        AUTO(free_described) struct weir_stream *stream = NULL;
        AUTO(arena_release) struct arena arena = {0};
        Weir__StreamControl change = WEIR__STREAM_CONTROL__INIT;
        bool is_first = at == 0;
        /* Again each time: a change of the mode also resets what depends on it. */
        enum weir_status status = reads || program_asks(program)
                                      ? weir_stream_describe(program->client, name, false,
                                                             program->timeout_ms, &stream, &error)
                                      : WEIR_OK;
        if (status != WEIR_OK && (reads || status == WEIR_NOT_FOUND)) {
            return program_error(program, &error);
        }
        if (is_first && !confirm_update(program, name, stream, update)) {
            return EXIT_CODE_FAILED;
        }
        if (next_change(update, &at, reads ? stream : NULL, &arena, &change) != STATUS_OK) {
            return program_fail(program, WEIR_NO_MEMORY, "out of memory");
        }
        if (change.kind_case != WEIR__STREAM_CONTROL__KIND__NOT_SET &&
            admin_stream_set(program->client, name, &change,
                             program->no_wait && at == STREAM_SETTING_COUNT, program->timeout_ms,
                             &error) != WEIR_OK) {
            return program_error(program, &error);
        }
    }
    return EXIT_CODE_OK;
}

int stream_update_run(struct program *program, const char *name, const struct stream_update *update)
{
    return send_update(program, name, update, true);
}

int run_stream_update(struct program *program, const char *const *words)
{
    struct stream_update update;
    int code = stream_update_read(program, &update);
    if (code == EXIT_CODE_OK && update.count == 0) {
        return program_fail(program, WEIR_INVALID,
                            "stream update needs a setting, such as --retention 7d");
    }
    code = code == EXIT_CODE_OK ? stream_update_run(program, words[0], &update) : code;
    return code == EXIT_CODE_OK ? program_changed(program, words[0], !program->no_wait) : code;
}

/* "stream retention orders 7d": the command's second word is the row's name. */
int run_stream_setting(struct program *program, const char *const *words)
{
    const struct stream_setting *setting = stream_setting_find(program->args.words[1]);
    struct stream_update update = {0};
    int code = take_setting(program, setting, words[1], &update);
    code = code == EXIT_CODE_OK
               ? send_update(program, words[0], &update, stream_setting_needs_stream(setting))
               : code;
    return code == EXIT_CODE_OK ? program_changed(program, words[0], !program->no_wait) : code;
}
