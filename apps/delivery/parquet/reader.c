/* The numbers of Thrift's fields are those in Parquet's parquet.thrift. */
#include "apps/delivery/parquet/reader.h"

#include <stdlib.h>

#include "apps/delivery/parquet/decode.h"
#include "base/minmax.h"
#include "lib/record/names.h"

enum {
    TAIL_BYTES = 128 * 1024, /* one request reads most footers, and all of a small file */
    WHOLE_TAIL_BYTES = 16 * 1024 * 1024,
    FETCH_BYTES = 4 * 1024 * 1024,
    PAGE_HEADER_BYTES_MAX = 64 * 1024,
    SCHEMA_DEPTH_MAX = 4 * COLUMN_DEPTH_MAX,
    TRAILER_BYTES = 8, /* the footer's size, and "PAR1" */
};

struct column_reader {
    const struct column *column;
    bool is_present;            /* the file has it */
    struct levels levels;       /* in the file, where it is not null */
    struct column_reader *lead; /* the first leaf at or below it that the file has, or NULL */
    /* Of a leaf. */
    int64_t position, codec; /* the former among the file's leaves */
    uint64_t next, end;      /* what is not fetched yet of its chunk */
    struct buf fetched;
    size_t used; /* of that */
    struct page_decoder decoder;
};

struct parquet_reader {
    const struct parquet_source *source;
    const struct columns *wanted;
    struct buf tail;
    uint64_t tail_from;
    struct reader groups; /* the row groups that follow */
    uint64_t rows_left;   /* in this one */
    bool is_explained;    /* the source has failed */
    struct arena cells;
    struct cell *row;
    struct column_reader **leaves; /* that the file has, in its order */
    size_t leaf_count;
    struct column_reader columns[]; /* by their numbers */
};

static enum status explain_unreadable(const struct parquet_reader *r, enum status status,
                                      struct error *error)
{
    if (r->is_explained || status == STATUS_OK) {
        return status;
    }
    return status == STATUS_NO_MEMORY
               ? error_set(error, status, "out of memory")
               : error_set(error, status, "the file %.100s %s", r->source->name,
                           status == STATUS_CORRUPT
                               ? "is damaged, or is not Parquet"
                               : "has a codec, encoding or type that Weir cannot read");
}

/* The range lies in the file. */
static enum status fetch_range(struct parquet_reader *r, uint64_t from, size_t size,
                               struct buf *out, struct error *error)
{
    if (out != &r->tail && from >= r->tail_from) {
        return buf_append(out, r->tail.data + (from - r->tail_from), size);
    }
    size_t before = out->size;
    enum status status = r->source->read(r->source->context, from, size, out, error);
    r->is_explained = status != STATUS_OK;
    return status == STATUS_OK && out->size != before + size ? STATUS_CORRUPT : status;
}

/* ---- the footer ---- */

static enum status fetch_footer(struct parquet_reader *r, struct thrift_fields *out,
                                struct error *error)
{
    uint64_t bytes = r->source->bytes, size = 0;
    uint64_t wanted = min_u64(bytes, r->source->is_read_whole ? WHOLE_TAIL_BYTES : TAIL_BYTES);
    while (r->tail.size < wanted && wanted >= TRAILER_BYTES) {
        r->tail.size = 0;
        r->tail_from = bytes - wanted;
        enum status status = fetch_range(r, r->tail_from, wanted, &r->tail, error);
        if (status != STATUS_OK) {
            return status;
        }
        size = get_u32(r->tail.data + wanted - TRAILER_BYTES);
        if (memcmp(r->tail.data + wanted - 4, "PAR1", 4) != 0 || size > PARQUET_PART_BYTES_MAX ||
            size + TRAILER_BYTES > bytes) {
            return STATUS_CORRUPT;
        }
        wanted = size + TRAILER_BYTES;
    }
    if (size == 0) {
        return STATUS_CORRUPT;
    }
    struct reader in = reader_of(bytes_of(r->tail.data + r->tail.size - wanted, size));
    thrift_read_struct(&in, out);
    return in.failed ? STATUS_CORRUPT : STATUS_OK;
}

static bool has_microseconds(const struct thrift_fields *element)
{
    enum { TIME_MICROS = 8, TIMESTAMP_MICROS = 10, TIME = 7, TIMESTAMP = 8, UNIT = 2, MICROS = 2 };
    const struct thrift_fields logical = thrift_open(element->at[10]);
    const struct thrift_fields time =
        thrift_open(logical.at[logical.at[TIME].is_set ? TIME : TIMESTAMP]);
    return thrift_open(time.at[UNIT]).at[MICROS].is_set || element->at[6].number == TIME_MICROS ||
           element->at[6].number == TIMESTAMP_MICROS;
}

/* An int may have become a long, a float a double, and a decimal may have gained digits. */
static bool can_fill(const struct column *column, const struct thrift_fields *element)
{
    int64_t type = element->at[1].number, length = element->at[2].number;
    bool is_integer = type == PHYSICAL_INT32 || type == PHYSICAL_INT64;
    bool is_text = type == PHYSICAL_BYTES || (type == PHYSICAL_FIXED && length > 0);
    if (physical_is_fixed_binary(column)) {
        return type == PHYSICAL_FIXED && length == column->length;
    }
    if (column->type == COLUMN_TIMESTAMP || column->variant == COLUMN_TIME) {
        return is_integer && has_microseconds(element);
    }
    if (column->type == COLUMN_DECIMAL) {
        return is_integer || is_text;
    }
    enum physical usual = physical_type(column);
    return type == usual || (usual == PHYSICAL_BYTES && is_text) ||
           (usual == PHYSICAL_INT64 && is_integer) ||
           (usual == PHYSICAL_DOUBLE && type == PHYSICAL_FLOAT);
}

static enum status adopt_leaf(struct parquet_reader *r, struct column_reader *c,
                              const struct thrift_fields *element)
{
    if (!can_fill(c->column, element)) {
        return STATUS_UNSUPPORTED;
    }
    enum physical type = (enum physical)element->at[1].number;
    c->decoder =
        (struct page_decoder){.type = type,
                              .width = type == PHYSICAL_FIXED   ? (size_t)element->at[2].number
                                       : type == PHYSICAL_BYTES ? 0
                                       : type == PHYSICAL_INT32 || type == PHYSICAL_FLOAT ? 4
                                                                                          : 8,
                              .most = c->levels};
    r->leaves[r->leaf_count++] = c;
    for (const struct column *at = c->column; at != NULL && r->columns[at->number].lead == NULL;
         at = at->parent) {
        r->columns[at->number].lead = c;
    }
    return STATUS_OK;
}

/* The elements of a schema, in the order of a walk through its tree. */
struct schema_walk {
    struct reader in;
    int64_t leaves;
    bool has_ids;
};

/* NULL: it is not wanted. `hint` is its likely position. */
static const struct column *find_wanted(const struct column *parent, size_t hint,
                                        const struct thrift_fields *element, bool has_ids)
{
    for (size_t i = 0; parent != NULL && i < parent->child_count; i++) {
        const struct column *child = &parent->children[(hint + i) % parent->child_count];
        if (has_ids ? element->at[9].is_set && element->at[9].number == child->field_id
                    : names_match(element->at[4].bytes, bytes_of_string(child->name))) {
            return child;
        }
    }
    return NULL;
}

/* Takes the children of an element, which belongs to `parent` unless that is NULL. */
/* NOLINTNEXTLINE(misc-no-recursion): at most SCHEMA_DEPTH_MAX deep */
static enum status walk_schema(struct parquet_reader *r, struct schema_walk *walk, int64_t count,
                               const struct column *parent, struct levels above, unsigned depth)
{
    enum status status = depth < SCHEMA_DEPTH_MAX ? STATUS_OK : STATUS_UNSUPPORTED;
    for (int64_t i = 0; i < count && status == STATUS_OK && !walk->in.failed; i++) {
        struct thrift_fields element;
        thrift_read_struct(&walk->in, &element);
        walk->has_ids |= element.at[9].is_set;
        int64_t children = element.at[5].number;
        bool repeats = element.at[3].number == 2;
        const struct levels levels = {(uint8_t)(above.repetition + repeats),
                                      (uint8_t)(above.definition + (element.at[3].number != 0))};
        const struct column *column =
            repeats ? NULL : find_wanted(parent, (size_t)i, &element, walk->has_ids);
        if (column != NULL) {
            struct column_reader *c = &r->columns[column->number];
            if (c->is_present || column_is_nested(column) != (children > 0)) {
                return STATUS_UNSUPPORTED;
            }
            c->is_present = true;
            c->levels = levels;
            c->position = walk->leaves;
            status = children > 0 ? STATUS_OK : adopt_leaf(r, c, &element);
        } else if (repeats && parent != NULL && parent->type != COLUMN_STRUCT) {
            column = parent; /* the group between a list or map and its children */
        }
        walk->leaves += children <= 0;
        status = status == STATUS_OK ? walk_schema(r, walk, children, column, levels, depth + 1)
                                     : status;
    }
    return walk->in.failed ? STATUS_CORRUPT : status;
}

static enum status find_leaves(struct parquet_reader *r, struct thrift_value schema)
{
    struct schema_walk walk = {.in = reader_of(schema.bytes)};
    struct thrift_fields root;
    thrift_read_struct(&walk.in, &root);
    enum status status =
        walk_schema(r, &walk, root.at[5].number, r->wanted->all[0], (struct levels){0}, 0);
    for (size_t i = 1; i < r->wanted->total && status == STATUS_OK; i++) {
        /* Without IDs it may have been renamed. Without a leaf nothing tells where it is null. */
        if (r->columns[i].lead == NULL && (!walk.has_ids || r->columns[i].is_present)) {
            status = STATUS_UNSUPPORTED;
        }
    }
    return status;
}

enum status parquet_reader_open(const struct parquet_source *source, const struct columns *wanted,
                                struct parquet_reader **out, struct error *error)
{
    struct parquet_reader *r = calloc(1, sizeof(*r) + wanted->total * sizeof(r->columns[0]));
    struct thrift_fields footer = {0};
    *out = r;
    if (r == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    r->source = source;
    r->wanted = wanted;
    r->cells.limit = PARQUET_PART_BYTES_MAX;
    r->row = calloc(wanted->count, sizeof(*r->row));
    r->leaves = (struct column_reader **)calloc(wanted->total, sizeof(struct column_reader *));
    for (size_t i = 0; i < wanted->total; i++) {
        r->columns[i].column = wanted->all[i];
    }
    enum status status =
        r->row == NULL || r->leaves == NULL ? STATUS_NO_MEMORY : fetch_footer(r, &footer, error);
    r->groups = reader_of(footer.at[4].bytes);
    return explain_unreadable(r, status == STATUS_OK ? find_leaves(r, footer.at[2]) : status,
                              error);
}

void parquet_reader_free(struct parquet_reader *r)
{
    for (size_t i = 0; r != NULL && i < r->leaf_count; i++) {
        buf_release(&r->leaves[i]->fetched);
        page_decoder_release(&r->leaves[i]->decoder);
    }
    if (r != NULL) {
        buf_release(&r->tail);
        arena_release(&r->cells);
        free((void *)r->leaves);
        free(r->row);
        free(r);
    }
}

/* ---- pages ---- */

static enum status begin_group(struct parquet_reader *r)
{
    struct thrift_fields group = {0}, chunk = {0};
    while (group.at[3].number <= 0 && !r->groups.failed) {
        thrift_read_struct(&r->groups, &group);
    }
    r->rows_left = (uint64_t)group.at[3].number;
    struct reader in = reader_of(group.at[1].bytes);
    int64_t taken = 0;
    for (size_t i = 0; i < r->leaf_count; i++) {
        struct column_reader *c = r->leaves[i];
        for (; taken <= c->position; taken++) {
            thrift_read_struct(&in, &chunk);
        }
        const struct thrift_fields about = thrift_open(chunk.at[3]);
        uint64_t data = (uint64_t)about.at[9].number, words = (uint64_t)about.at[11].number;
        c->codec = about.at[4].number;
        c->next = words > 0 && words < data ? words : data;
        c->end = c->next + (uint64_t)about.at[7].number;
        c->fetched.size = c->used = 0;
        c->decoder.left = c->decoder.words.size = 0;
        in.failed |= c->next > c->end || c->end > r->source->bytes;
    }
    return in.failed || r->groups.failed ? STATUS_CORRUPT : STATUS_OK;
}

/* Sets *out to at least `size` unused bytes, or to all that the chunk has left. */
static enum status look_ahead(struct parquet_reader *r, struct column_reader *c, size_t size,
                              struct reader *out, struct error *error)
{
    enum status status = STATUS_OK;
    if (c->fetched.size - c->used < size && c->next < c->end) {
        buf_consume(&c->fetched, c->used);
        c->used = 0;
        size_t more = min_u64(max_u64(size - c->fetched.size, FETCH_BYTES), c->end - c->next);
        status = fetch_range(r, c->next, more, &c->fetched, error);
        c->next += more;
    }
    size_t left = c->fetched.size - c->used;
    *out = reader_of(left == 0 ? (struct bytes){0} : bytes_of(c->fetched.data + c->used, left));
    return status;
}

static enum status begin_page(struct parquet_reader *r, struct column_reader *c,
                              struct error *error)
{
    struct reader in;
    struct thrift_fields header;
    enum status status = look_ahead(r, c, PAGE_HEADER_BYTES_MAX, &in, error);
    size_t before = in.rest.size;
    thrift_read_struct(&in, &header);
    uint64_t head = before - in.rest.size, size = (uint64_t)header.at[3].number;
    if (status != STATUS_OK || in.failed || size > PARQUET_PART_BYTES_MAX) {
        return status == STATUS_OK ? STATUS_CORRUPT : status;
    }
    status = look_ahead(r, c, head + size, &in, error);
    thrift_read_struct(&in, &header); /* its bytes may have moved */
    struct bytes packed = reader_take(&in, size);
    if (status != STATUS_OK || in.failed) {
        return status == STATUS_OK ? STATUS_CORRUPT : status;
    }
    c->used += head + size;
    return page_decoder_begin(&c->decoder, &header, c->codec, packed);
}

/* ---- rows ---- */

/* From an integer, or from bytes with the most significant first. */
static enum status convert_decimal(enum physical type, struct cell *cell)
{
    uint128 bits = (uint128)(int128)cell->number;
    for (size_t i = 0; type >= PHYSICAL_BYTES && i < cell->text.size; i++) {
        bits =
            (i == 0 && cell->text.data[0] >= 0x80 ? ~(uint128)0 : bits) << 8 | cell->text.data[i];
    }
    cell->decimal = (int128)bits;
    return cell->text.size > sizeof(bits) ? STATUS_UNSUPPORTED : STATUS_OK;
}

/* NOLINTBEGIN(misc-no-recursion): at most COLUMN_DEPTH_MAX deep */

/* Where a nested value is null or empty, each leaf below it has one entry. */
static enum status skip_entries(struct parquet_reader *r, const struct column *column)
{
    struct column_reader *c = &r->columns[column->number];
    enum status status =
        c->lead == c ? page_decoder_next(&c->decoder, &(struct cell){0}) : STATUS_OK;
    for (size_t i = 0; i < column->child_count && status == STATUS_OK; i++) {
        status = skip_entries(r, &column->children[i]);
    }
    return status;
}

static enum status take_cell(struct parquet_reader *r, const struct column *column,
                             struct cell *out);

static enum status take_children(struct parquet_reader *r, const struct column *column,
                                 struct cell *out)
{
    enum status status = out == NULL ? STATUS_UNSUPPORTED : STATUS_OK; /* the row is too large */
    for (size_t i = 0; i < column->child_count && status == STATUS_OK; i++) {
        status = take_cell(r, &column->children[i], &out[i]);
    }
    return status;
}

static enum status take_cell(struct parquet_reader *r, const struct column *column,
                             struct cell *out)
{
    struct column_reader *c = &r->columns[column->number];
    if (c->lead == c) {
        enum status status = page_decoder_next(&c->decoder, out);
        return status == STATUS_OK && column->type == COLUMN_DECIMAL
                   ? convert_decimal(c->decoder.type, out)
                   : status;
    }
    *out = (struct cell){0};
    if (c->lead == NULL) {
        return STATUS_OK;
    }
    const struct page_decoder *lead = &c->lead->decoder;
    bool is_struct = column->type == COLUMN_STRUCT;
    out->is_set = lead->next.definition >= c->levels.definition;
    if (lead->next.definition < c->levels.definition + !is_struct) {
        return skip_entries(r, column);
    }
    struct cell **link = &out->first;
    do {
        struct cell *parts = arena_take(&r->cells, column->child_count * sizeof(*parts));
        enum status status = take_children(r, column, parts);
        if (status != STATUS_OK || (column->type == COLUMN_MAP && !parts[0].is_set)) {
            return status == STATUS_OK ? STATUS_CORRUPT : status;
        }
        for (size_t i = 0; i < column->child_count; i++) {
            *link = &parts[i];
            link = &parts[i].next;
        }
        out->count += is_struct ? column->child_count : 1;
    } while (!is_struct && lead->left > 0 && lead->next.repetition > c->levels.repetition);
    return STATUS_OK;
}

/* NOLINTEND(misc-no-recursion) */

enum status parquet_reader_next(struct parquet_reader *r, const struct cell **out,
                                struct error *error)
{
    enum status status = r->rows_left == 0 ? begin_group(r) : STATUS_OK;
    r->rows_left--;
    for (size_t i = 0; i < r->leaf_count; i++) {
        while (r->leaves[i]->decoder.left == 0 && status == STATUS_OK) {
            status = begin_page(r, r->leaves[i], error);
        }
    }
    if (r->wanted->total > r->wanted->count + 1) {
        arena_reuse(&r->cells);
    }
    *out = r->row;
    status = status == STATUS_OK ? take_children(r, r->wanted->all[0], r->row) : status;
    return explain_unreadable(r, status, error);
}
