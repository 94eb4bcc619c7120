/* Arithmetic that loses no digit, in 128 bits: of DECIMAL, and of the whole numbers of NUMBER. */
#include <math.h>

#include "lib/sql/operator/expression.h"

struct operand {
    bool is_exact; /* else only `number` is known */
    int128 value;
    int scale;
    double number;
};

static struct operand operand_of(const struct scalar *s, const union cell *arguments, size_t i)
{
    struct type type = s->e->arguments[i]->type;
    struct operand out = {.is_exact = true, .scale = type.scale};
    if (type_is_exact(type)) {
        out.value = arguments[i].integer;
        out.number = (double)arguments[i].integer / (double)power_of_ten(type.scale);
    } else {
        out.is_exact = type.kind == TYPE_NUMBER && number_is_whole(arguments[i], &out.value);
        out.number = arguments[i].number;
    }
    return out;
}

static enum fault give_double(double number, union cell *out)
{
    *out = (union cell){.exact = {number, 0}};
    return isfinite(number) ? FAULT_NONE : FAULT_OVERFLOW;
}

/* `value` has no digits but 0 beyond the scale of the result. */
static enum fault give_exact(const struct scalar *s, int128 value, int scale, union cell *out)
{
    struct type type = s->e->type;
    if (type.kind == TYPE_NUMBER) {
        *out = number_of_whole(value);
        return value >= INT64_MIN && value <= UINT64_MAX ? FAULT_NONE : FAULT_OVERFLOW;
    }
    if (type_is_double(type)) {
        return give_double(decimal_to_double(value, scale), out);
    }
    value = scale > type.scale ? value / power_of_ten(scale - type.scale) : value;
    out->integer = (int64_t)value;
    return out->integer == value ? FAULT_NONE : FAULT_OVERFLOW;
}

static int128 floor_wide(int128 value, int128 step)
{
    int128 rest = value % step;
    return value - (rest < 0 ? rest + step : rest);
}

static double calculate(int64_t sign, double a, double b)
{
    switch (sign) {
    case '+':
        return a + b;
    case '-':
        return a - b;
    case '*':
        return a * b;
    case '/':
        return a / b;
    case '%':
        return fmod(a, b);
    default:
        return floor(a / b) * b;
    }
}

/* Both have the same scale. */
static int128 calculate_exact(int64_t sign, int128 a, int128 b)
{
    switch (sign) {
    case '+':
        return a + b;
    case '-':
        return a - b;
    case '/':
        return a / b;
    case '%':
        return a % b;
    default:
        return floor_wide(a, b);
    }
}

enum fault scalar_exact_arithmetic(struct scalar *s, const union cell *arguments, union cell *out)
{
    struct operand a = operand_of(s, arguments, 0), b = operand_of(s, arguments, 1);
    int64_t sign = s->e->parameter;
    if ((sign == '/' || sign == '%') && b.number == 0) {
        return FAULT_DIVIDE_BY_ZERO;
    }
    if (sign == 's' && b.number <= 0) {
        return FAULT_INVALID_ARGUMENT;
    }
    if (!a.is_exact || !b.is_exact) {
        return give_double(calculate(sign, a.number, b.number), out);
    }
    if (sign == '*') {
        int128 product;
        return __builtin_mul_overflow(a.value, b.value, &product)
                   ? FAULT_OVERFLOW
                   : give_exact(s, product, a.scale + b.scale, out);
    }
    int scale = a.scale > b.scale ? a.scale : b.scale;
    int128 result = calculate_exact(sign, a.value * power_of_ten(scale - a.scale),
                                    b.value * power_of_ten(scale - b.scale));
    return give_exact(s, result, scale, out);
}

enum fault scalar_exact_unary(struct scalar *s, const union cell *arguments, union cell *out)
{
    struct operand a = operand_of(s, arguments, 0);
    int64_t what = s->e->parameter;
    int128 unit = power_of_ten(a.scale);
    if (what == '-' || what == 'a') {
        int sign = what == '-' || a.number < 0 ? -1 : 1;
        return a.is_exact ? give_exact(s, sign * a.value, a.scale, out)
                          : give_double(sign * a.number, out);
    }
    if (!a.is_exact) {
        return give_double(what == 'f' ? floor(a.number) : ceil(a.number), out);
    }
    int128 whole = what == 'f' ? floor_wide(a.value, unit) : -floor_wide(-a.value, unit);
    return give_exact(s, whole, a.scale, out);
}

enum fault scalar_exact_round(struct scalar *s, const union cell *arguments, union cell *out)
{
    struct operand a = operand_of(s, arguments, 0);
    int64_t digits = s->e->argument_count > 1 ? arguments[1].integer : 0;
    if (digits < -18 || digits > 18) {
        return FAULT_INVALID_ARGUMENT;
    }
    int128 unit = 1;
    for (int64_t i = digits; i < a.scale; i++) {
        unit *= 10;
    }
    int128 units = s->e->parameter ? a.value / unit : divide_rounded(a.value, unit);
    return give_exact(s, units * unit, a.scale, out);
}

/* A fraction within `error` of the number, so simple that it has at most this `chance` of being there by
 * accident; else the number. The candidates are the convergents of its continued fraction. */
static double nearest_fraction(double number, double error, double chance)
{
    double top[2] = {0, 1}, bottom[2] = {1, 0};
    for (double rest = fabs(number); error > 0;) {
        double whole = floor(rest), p = whole * top[1] + top[0], q = whole * bottom[1] + bottom[0];
        if (!isfinite(q) || q * q * error > chance) {
            break;
        }
        if (fabs(p / q - fabs(number)) <= error) {
            return p == 0 ? 0 : copysign(p / q, number);
        }
        if (rest == whole) {
            break;
        }
        top[0] = top[1];
        top[1] = p;
        bottom[0] = bottom[1];
        bottom[1] = q;
        rest = 1 / (rest - whole);
    }
    return number;
}

/* Removes the binary rounding error of a number that was computed from operands of this size. */
static double without_error(double number, double size)
{
    double unit = 1;
    while (size * unit < 1e11 && unit < 1e22) { /* larger powers of ten are not exact */
        unit *= 10;
    }
    double nearest = round(number * unit) / unit + 0.0; /* never -0 */
    /* See double_round(). Unix seconds need a narrower bound to keep their microseconds. */
    double error = size * (size < 1e9 ? 0x1p-50 : size < 0x1p40 ? 0x1.8p-52 : 0);
    if (fabs(nearest - number) <= error) {
        return nearest;
    }
    bool has_15_digits =
        round(number * unit * 1000) / (unit * 1000) == number; /* it may be exact */
    return nearest_fraction(number, error, has_15_digits || size >= 1e9 ? 1e-7 : 1e-2);
}

enum fault scalar_exact_quotient(struct scalar *s, const union cell *arguments, union cell *out)
{
    (void)s;
    return give_double(without_error(arguments[0].number, fabs(arguments[0].number)), out);
}

enum fault scalar_quotient_arithmetic(struct scalar *s, const union cell *arguments,
                                      union cell *out)
{
    double a = operand_of(s, arguments, 0).number, b = operand_of(s, arguments, 1).number;
    int64_t sign = s->e->parameter;
    if (sign == '+' || sign == '-') {
        return give_double(without_error(calculate(sign, a, b), fmax(fabs(a), fabs(b))), out);
    }
    if (sign == '%' ? b == 0 : b <= 0) {
        return sign == '%' ? FAULT_DIVIDE_BY_ZERO : FAULT_INVALID_ARGUMENT;
    }
    double times = without_error(a / b, fabs(a / b));
    if (sign == 's') {
        return give_double(without_error(floor(times) * b, fabs(floor(times) * b)), out);
    }
    bool is_multiple = times == trunc(times) && fabs(times) < 0x1p40;
    return give_double(is_multiple ? 0 : without_error(fmod(a, b), fabs(a)), out);
}

enum fault scalar_scale_interval(struct scalar *s, const union cell *arguments, union cell *out)
{
    if (s->e->parameter == '/' && arguments[1].number == 0) {
        return FAULT_DIVIDE_BY_ZERO;
    }
    double ms =
        round(calculate(s->e->parameter, (double)arguments[0].integer, arguments[1].number));
    bool fits = fabs(ms) < 0x1p63;
    out->integer = fits ? (int64_t)ms : 0;
    return fits ? FAULT_NONE : FAULT_OVERFLOW;
}
