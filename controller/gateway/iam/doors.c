/* What may pass each door. At AWS these policies belong to EC2's API; here they are one operation
 * more. */
#include "controller/gateway/iam/internal.h"

void put_endpoint_policy(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const char *id = parameter(call, "EndpointId"), *text = parameter(call, "PolicyDocument");
    const Weir__RightsRow *old = rights_find(call->rights, of, id);
    Weir__RightsRow blank = WEIR__RIGHTS_ROW__INIT;
    if (!door_name_is_good(bytes_of_string(id))) {
        (void)refuse(call, 400, "ValidationError",
                     "An endpoint's id has 1 to 64 letters, digits, '-', '_' and '.'.");
    } else if (text[0] == '\0' && old != NULL) {
        remove_row(call, old);
    } else if (text[0] != '\0' && old == NULL &&
               rights_count(call->rights, of) >= kind_facts[of].rows_max) {
        (void)refuse(call, 409, "LimitExceeded", "Cannot exceed quota for endpoint policies: %zu",
                     kind_facts[of].rows_max);
    } else if (text[0] != '\0' && read_document(call, "PolicyDocument", IAM_ENDPOINT, &text)) {
        blank.kind = of;
        blank.name = (char *)(uintptr_t)id;
        blank.created_ms = blank.updated_ms = call->by.now_ms;
        Weir__RightsRow *row = change_row(call, &blank);
        if (row != NULL) {
            document_put(call, row, "policy", text);
        }
    }
}

void list_endpoint_policies(struct iam_call *call, Weir__RightsRow__Kind of)
{
    const Weir__RightsRow *row;
    answer_list(&call->answer, "EndpointPolicies");
    for (size_t i = 0; (row = rights_at(call->rights, of, i)) != NULL; i++) {
        answer_object(&call->answer, NULL);
        answer_text(&call->answer, "EndpointId", row->name);
        answer_text(&call->answer, "PolicyDocument",
                    row->n_documents == 0 ? "" : row->documents[0]->text);
        answer_end(&call->answer);
    }
    answer_end(&call->answer);
}
