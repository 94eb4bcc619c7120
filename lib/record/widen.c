#include "lib/record/widen.h"

#include "base/minmax.h"

enum { WIDE_SCALE = 18 };

bool column_is_integer(const struct column *column)
{
    return column->type >= COLUMN_TINYINT && column->type <= COLUMN_BIGINT &&
           column->variant == COLUMN_PLAIN;
}

static bool is_real(const struct column *column)
{
    return column->type == COLUMN_FLOAT || column->type == COLUMN_DOUBLE;
}

bool column_is_number(const struct column *column)
{
    return column_is_integer(column) || is_real(column) || column->type == COLUMN_DECIMAL;
}

struct column widen_to_decimal(void)
{
    return (struct column){
        .type = COLUMN_DECIMAL, .precision = COLUMN_DECIMAL_DIGITS_MAX, .scale = WIDE_SCALE};
}

bool widen_for_stated(struct column *type, const struct column *stated)
{
    if ((column_is_integer(type) && column_is_integer(stated)) ||
        (is_real(type) && is_real(stated))) {
        type->type = stated->type > type->type ? stated->type : type->type;
        return true;
    }
    if (type->type == COLUMN_DECIMAL && stated->type == COLUMN_DECIMAL) {
        uint32_t needed = stated->precision - stated->scale + type->scale;
        type->precision =
            (uint32_t)max_u64(type->precision, min_u64(needed, COLUMN_DECIMAL_DIGITS_MAX));
        return stated->scale <= type->scale && needed <= COLUMN_DECIMAL_DIGITS_MAX;
    }
    bool is_spelled = type->variant == COLUMN_UUID || type->variant == COLUMN_TIME;
    return type->type == stated->type || (is_spelled && stated->type == COLUMN_STRING);
}

bool widen_for_values(struct column *type, const struct inferred *values)
{
    if (column_is_integer(type) && values->seen == SEEN_INTEGER && !values->is_beyond_bigint) {
        type->type = COLUMN_BIGINT;
        return true;
    }
    bool fits = type->type == COLUMN_DECIMAL && (values->seen & SEEN_FLOATING) == 0 &&
                values->fraction_digits <= type->scale &&
                values->whole_digits + type->scale <= COLUMN_DECIMAL_DIGITS_MAX;
    type->precision = fits ? COLUMN_DECIMAL_DIGITS_MAX : type->precision;
    return fits;
}

struct column widen_to_sibling(const struct column *column, const struct inferred *values)
{
    bool is_floating = (values->seen & SEEN_FLOATING) != 0;
    bool is_wide = values->fraction_digits <= WIDE_SCALE &&
                   values->whole_digits <= COLUMN_DECIMAL_DIGITS_MAX - WIDE_SCALE;
    if (column->type == COLUMN_DATE) {
        return (struct column){.type = COLUMN_TIMESTAMP};
    }
    if (column->type != COLUMN_DOUBLE && !values->is_beyond_double &&
        (column->type != COLUMN_DECIMAL || is_floating)) {
        return (struct column){.type = COLUMN_DOUBLE};
    }
    return is_wide && !is_floating ? widen_to_decimal() : (struct column){.type = COLUMN_STRING};
}
