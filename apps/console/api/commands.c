/* The routes that run a command, so that its checks and messages are those of the command line. */
#include "apps/console/api/shared.h"
#include "apps/console/core/subprocess.h"
#include "base/json_reader.h"

enum {
    COMMANDS_MAX = 16,
    USER_COMMANDS_MAX = 8,
    TURN_POLL_MS = 20,
    GRACE_MS = 5000, /* beyond its own timeout, which may apply to each of several requests */
    OUTPUT_BYTES_MAX = 16 << 20,
    ITEM_BYTES_MAX = 4 << 20,
};

static bool take_turn(struct call *call)
{
    if (!sessions_take_quota(&call->console->sessions, call->session, QUOTA_COMMANDS,
                             USER_COMMANDS_MAX, USER_COMMANDS_MAX)) {
        return false;
    }
    bool is_taken = quota_take(&call->console->commands, COMMANDS_MAX);
    call->session->quotas[QUOTA_COMMANDS] -= !is_taken;
    return is_taken;
}

/* What is between the braces if `text` is one JSON object; else data is NULL. */
static struct bytes members_of(struct bytes text)
{
    AUTO(arena_release) struct arena arena = {0};
    if (text.size == 0 || text.data[0] != '{') {
        return (struct bytes){0};
    }
    struct json_reader reader = {.at = text.data,
                                 .end = text.data + text.size,
                                 .arena = &arena,
                                 .depth_max = JSON_DEPTH_MAX};
    if (json_skip(&reader) != STATUS_OK) {
        return (struct bytes){0};
    }
    struct bytes members = bytes_of(text.data + 1, (size_t)(reader.at - text.data) - 2);
    return json_peek(&reader) == 0 ? members : (struct bytes){0};
}

static void take_items(struct call *call, struct buf *output, uint64_t *total)
{
    struct bytes rest = buf_bytes(output), line;
    while (line_take(&rest, &line)) {
        if (++*total <= PAGE_MAX && call->json.out.size < ITEM_BYTES_MAX &&
            members_of(line).data != NULL) {
            json_raw(&call->json, NULL, line);
        }
    }
    buf_consume(output, output->size - rest.size);
}

/* With `total`, each line of output is an item. False: the call has failed. */
static bool wait_for_end(struct call *call, struct subprocess *child, uint64_t *total)
{
    bool changes = call->route->access == API_CHANGE;
    while (subprocess_read(child)) {
        if (total != NULL) {
            take_items(call, &child->out, total);
        }
        if (child->out.size + child->err.size > OUTPUT_BYTES_MAX) {
            call_fail(call, FAULT_FAILED,
                      "the result is too large for the console: use the command line");
            return false;
        }
        /* A change is not interrupted by a closed tab. */
        if (clock_steady_ms() > call->deadline_ms + GRACE_MS ||
            (!changes && call_is_cancelled(call))) {
            call_fail(call, changes ? FAULT_UNCERTAIN : FAULT_UNAVAILABLE,
                      "the cluster did not finish this in time");
            return false;
        }
    }
    return true;
}

static void write_change(struct call *call, struct subprocess *child, const char *command)
{
    bool has_result = members_of(buf_bytes(&child->out)).data != NULL;
    /* A command that asks has failed, so that it changes nothing (apps/cli/common/confirm.h). */
    if (!has_result ||
        strncmp(call_copy(call, buf_bytes(&child->out)), "{\"question\":", 12) != 0) {
        subprocess_finish(child, call);
    }
    json_string(&call->json, "command", command);
    json_raw(&call->json, "result", has_result ? buf_bytes(&child->out) : bytes_of_string("null"));
    json_string(&call->json, "output",
                call_format(call, "%s%s", has_result ? "" : call_copy(call, buf_bytes(&child->out)),
                            call_copy(call, buf_bytes(&child->err))));
}

/* A result counts even with an exit code that says it is incomplete: `missing` says the same. */
static void write_result(struct call *call, struct subprocess *child)
{
    struct bytes members = members_of(buf_bytes(&child->out));
    if (members.size > 0) {
        json_raw(&call->json, NULL, members);
    } else {
        subprocess_finish(child, call);
        call_fail(call, FAULT_FAILED, "the command printed no result");
    }
}

static void run(struct call *call, const struct command_line *line)
{
    AUTO(subprocess_release) struct subprocess child = {0};
    if (!subprocess_start(&child, call, line, call_left_ms(call))) {
        return;
    }
    if (strchr(call->route->reply, '[') != NULL) {
        uint64_t total = 0;
        json_array_begin(&call->json, "items");
        if (wait_for_end(call, &child, &total)) {
            subprocess_finish(&child, call);
        }
        json_array_end(&call->json);
        json_number(&call->json, "total", total);
    } else if (wait_for_end(call, &child, NULL)) {
        if (call->route->access == API_CHANGE) {
            write_change(call, &child, line->shown);
        } else {
            write_result(call, &child);
        }
    }
}

void command_run(struct call *call, const char *command)
{
    struct command_line line;
    struct error error;
    if (command_line_build(command, &call->params, &call->arena, &line, &error) != STATUS_OK) {
        call_fail(call, FAULT_INVALID, "%s", error.text);
        return;
    }
    if (!call_require_controller(call)) {
        return;
    }
    while (!take_turn(call)) {
        if (clock_steady_ms() > call->deadline_ms) {
            call_fail(
                call, FAULT_TOO_MANY,
                "the console is running %d commands, or %d of this user: try again in a moment",
                COMMANDS_MAX, USER_COMMANDS_MAX);
            return;
        }
        clock_sleep_ms(TURN_POLL_MS);
    }
    run(call, &line);
    call->console->commands--;
    call->session->quotas[QUOTA_COMMANDS]--;
}

void handle_command(struct call *call)
{
    command_run(call, call->route->command);
}
