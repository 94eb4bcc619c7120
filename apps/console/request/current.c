#include "apps/console/request/current.h"

void current_release(struct current *current)
{
    for (size_t i = 0; i < current->count; i++) {
        buf_release(&current->rows[i].text);
    }
}

void current_add(struct current *current, uint64_t id, struct bytes text)
{
    size_t at = current->rows[current->freed].text.size == 0 ? current->freed : 0;
    while (at < current->count && current->rows[at].text.size > 0) {
        at++;
    }
    if (at == CURRENT_ROWS_MAX || current->bytes + text.size > CURRENT_BYTES_MAX ||
        buf_append(&current->rows[at].text, text.data, text.size) != STATUS_OK) {
        current->left_out++;
        return;
    }
    current->rows[at].id = id;
    current->count += at == current->count;
    current->bytes += text.size;
}

bool current_remove(struct current *current, uint64_t id)
{
    for (size_t i = 0; i < current->count; i++) {
        struct current_row *row = &current->rows[i];
        if (row->id == id && row->text.size > 0) {
            current->bytes -= row->text.size;
            current->freed = i;
            buf_release(&row->text);
            return true;
        }
    }
    return false;
}
