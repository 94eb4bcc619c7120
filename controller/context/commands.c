/* Commands: on behalf of a call, and our own. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/formats.h"
#include "base/trace.h"
#include "controller/context/engine.h"
#include "controller/context/fence.h"

struct command_call {
    struct pipeline_request request;
    struct controller *controller;
    struct session_call *call;
    command_answer *answer;
    command_observer *observe;
};

static void call_done(struct pipeline_request *request, const struct db_result *result)
{
    struct command_call *waiting = CONTAINER_OF(request, struct command_call, request);
    struct session_call *call = waiting->call;
    if (waiting->observe != NULL) {
        waiting->observe(waiting->controller, result);
    }
    if (result->status == STATUS_OK) {
        waiting->answer(waiting->controller, call, buf_bytes(&result->body));
    } else if (result->status == STATUS_NOT_ACTIVE) {
        reply_not_active(waiting->controller, call);
    } else {
        session_reply_error(call, result->status, NULL, "%s",
                            result->text[0] != '\0' ? result->text : status_text(result->status));
    }
    free(waiting);
}

void command_sign(struct controller *c, Weir__Command *command)
{
    command->by = c->engine->by[0] != '\0' ? c->engine->by : c->engine->name;
}

bool controller_awaits_escrow(const struct controller *c)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    return db_is_to_be_renewed(c->db) || (settings != NULL && settings->escrow_above != 0);
}

static bool changes_escrowed_attributes(Weir__StreamControl__KindCase kind)
{
    return kind == WEIR__STREAM_CONTROL__KIND_ENCRYPTION ||
           kind == WEIR__STREAM_CONTROL__KIND_KAFKA || kind == WEIR__STREAM_CONTROL__KIND_POLICY ||
           kind == WEIR__STREAM_CONTROL__KIND_TAGS;
}

static bool changes_archive_rows(const Weir__CmdArchive *in)
{
    return in->change != NULL ||
           (in->control != NULL && in->control->action == WEIR__ARCHIVE_CONTROL__ACTION__STREAM_ON);
}

static bool changes_escrowed_rows(const Weir__Command *command)
{
    Weir__Command__KindCase kind = command->kind_case;
    return kind == WEIR__COMMAND__KIND_RING || kind == WEIR__COMMAND__KIND_DATA_KEY ||
           kind == WEIR__COMMAND__KIND_RESHARD || kind == WEIR__COMMAND__KIND_SCALE ||
           kind == WEIR__COMMAND__KIND_RIGHTS || kind == WEIR__COMMAND__KIND_KEY_CREATE ||
           kind == WEIR__COMMAND__KIND_KEY_ENABLE || kind == WEIR__COMMAND__KIND_KEY_DELETE ||
           (kind == WEIR__COMMAND__KIND_ARCHIVE && changes_archive_rows(command->archive)) ||
           (kind == WEIR__COMMAND__KIND_QUEUE && command->queue->escrow == NULL) ||
           (kind == WEIR__COMMAND__KIND_STREAM_CONTROL &&
            changes_escrowed_attributes(command->stream_control->control->kind_case));
}

enum status command_submit(struct controller *c, Weir__Command *command, uint32_t weight,
                           struct pipeline_request *request,
                           void (*done)(struct pipeline_request *request,
                                        const struct db_result *result))
{
    if ((controller_awaits_escrow(c) && changes_escrowed_rows(command)) ||
        fence_refusal(watch_settings(c->watch), command) != NULL) {
        return STATUS_UNAVAILABLE;
    }
    command->time_ms = controller_clock_ms(c);
    command->history_divisor = c->options.history_divisor > 1 ? c->options.history_divisor : 0;
    enum status status = pipeline_submit(&c->engine->pipeline, command, weight, request, done);
    if (status == STATUS_OK) {
        controller_wake(c);
    }
    return status;
}

void command_note(struct controller *c, const char *format, ...)
{
    char text[200];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    Weir__CmdNoted noted = WEIR__CMD_NOTED__INIT;
    noted.text = text;
    Weir__Command command = COMMAND(NOTED, noted, &noted);
    if (c->active) {
        command_of_ours(c, &command, 1);
    }
}

void command_for_call(struct controller *c, struct session_call *call, Weir__Command *command,
                      uint32_t weight, command_answer *answer)
{
    command_for_call_observed(c, call, command, weight, answer, NULL);
}

void command_for_call_observed(struct controller *c, struct session_call *call,
                               Weir__Command *command, uint32_t weight, command_answer *answer,
                               command_observer *observe)
{
    if (!c->active) {
        reply_not_active(c, call);
        return;
    }
    struct command_call *waiting = calloc(1, sizeof(*waiting));
    if (waiting == NULL) {
        reply_no_memory(call);
        return;
    }
    command_sign(c, command);
    enum status status = command_submit(c, command, weight, &waiting->request, call_done);
    if (status != STATUS_OK) {
        char why[GATE_TEXT_BYTES];
        free(waiting);
        if (status == STATUS_UNSUPPORTED &&
            command_is_held_back(c, command_version(&command->base), why)) {
            session_reply_error(call, status, NULL, "%s", why);
            return;
        }
        const char *refusal = fence_refusal(watch_settings(c->watch), command);
        session_reply_error(call, status, NULL, "the controller cannot take the request now: %s",
                            refusal != NULL ? refusal : status_text(status));
        return;
    }
    waiting->controller = c;
    waiting->call = call;
    waiting->answer = answer;
    waiting->observe = observe;
}

static void own_done(struct pipeline_request *request, const struct db_result *result)
{
    (void)result;
    free(request);
}

void command_of_ours(struct controller *c, Weir__Command *command, uint32_t weight)
{
    struct pipeline_request *request = calloc(1, sizeof(*request));
    command_sign(c, command);
    enum status status =
        request == NULL ? STATUS_NO_MEMORY : command_submit(c, command, weight, request, own_done);
    if (status != STATUS_OK) {
        char why[GATE_TEXT_BYTES];
        free(request);
        if (status == STATUS_UNSUPPORTED) {
            (void)command_is_held_back(c, command_version(&command->base), why); /* for the log */
        }
    }
}

bool commands_are_under_way(const struct controller *c)
{
    return c->engine->pipeline.in_flight || c->engine->pipeline.waiting_count > 0;
}

bool command_is_held_back(struct controller *c, uint32_t version, char out[GATE_TEXT_BYTES])
{
    const struct gate_member *holder = gate_holder(&c->engine->gate, version);
    if (holder != NULL) {
        gate_text(&c->engine->gate, version, out);
        if (holder->id != c->engine->gate_reported) {
            trace(TRACE_INFO, "upgrade", "what is new since then waits: %s", out);
        }
        c->engine->gate_reported = holder->id;
    } else if (c->engine->gate_reported != 0 &&
               gate_holder(&c->engine->gate, FORMAT_COMMAND) == NULL) {
        trace(TRACE_INFO, "upgrade", "every controller knows all that this one does");
        c->engine->gate_reported = 0;
    }
    return holder != NULL;
}

bool command_version_is_known(const struct controller *c, uint32_t version)
{
    return gate_holder(&c->engine->gate, version) == NULL;
}

void command_version_reach(struct controller *c, uint32_t version)
{
    gate_reach(&c->engine->gate, version);
}

const struct gate *controller_members(const struct controller *c)
{
    return &c->engine->gate;
}
