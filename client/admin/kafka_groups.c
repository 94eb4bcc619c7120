#include "client/admin/kafka_groups.h"

#include "client/admin/admin.h"
#include "proto/schema/in_arena.h"

struct kafka_groups_answer {
    struct arena *arena;
    const Weir__KafkaGroupReply **out;
};

static void unpack_kafka_groups(struct admin_job *job, struct bytes reply)
{
    const struct kafka_groups_answer *answer = job->question.data;
    *answer->out = weir__kafka_group_reply__unpack(IN_ARENA(answer->arena), reply.size, reply.data);
    admin_finish(job, *answer->out != NULL ? STATUS_OK : STATUS_INTERNAL,
                 "the controller's answer is malformed, or memory ran out", NULL);
}

enum weir_status admin_kafka_groups(struct weir_client *client, Weir__KafkaGroupControl *call,
                                    uint32_t timeout_ms, struct arena *arena,
                                    const Weir__KafkaGroupReply **out, struct weir_error *error)
{
    struct kafka_groups_answer answer = {arena, out};
    const struct admin_question question = {.method = RPC_KAFKA_GROUP_CONTROL,
                                            .body = &call->base,
                                            .changes = !kafka_action_only_reads(call->action),
                                            .then = unpack_kafka_groups,
                                            .data = &answer};
    return admin_ask(client, &question, ADMIN_WAIT(timeout_ms, NULL, error));
}
