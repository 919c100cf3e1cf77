// Arithmetic and comparisons. Integer overflow is an error (langdef.md, "Overflow").
#include <limits>

#include "registry/cel/compare.h"
#include "registry/cel/function.h"

namespace hansa::cel {
namespace {

template <class Integer>
Result<Integer> checked_arithmetic(char op, Integer a, Integer b) {
  Integer result = 0;
  bool overflow = false;
  switch (op) {
    case '+': overflow = __builtin_add_overflow(a, b, &result); break;
    case '-': overflow = __builtin_sub_overflow(a, b, &result); break;
    case '*': overflow = __builtin_mul_overflow(a, b, &result); break;
    default:
      if (b == 0) return failure("division by zero");
      overflow = std::numeric_limits<Integer>::is_signed && a == std::numeric_limits<Integer>::min() &&
                 b == static_cast<Integer>(-1);
      if (!overflow) result = op == '/' ? a / b : a % b;
  }
  if (overflow) return failure("integer overflow");
  return result;
}

char operator_of(const Arguments& a) {
  return a.call.text.front();
}

Result<Value> int_arithmetic(const Arguments& a) {
  const std::int64_t left = a.size() == 1 ? 0 : a.integer(0);
  HANSA_TRY(const auto result, checked_arithmetic(operator_of(a), left, a.integer(a.size() - 1)));
  return Value::integer(result);
}

Result<Value> uint_arithmetic(const Arguments& a) {
  HANSA_TRY(const auto result, checked_arithmetic(operator_of(a), a[0].as<std::uint64_t>(), a[1].as<std::uint64_t>()));
  return Value::unsigned_integer(result);
}

Result<Value> double_arithmetic(const Arguments& a) {
  const auto x = a[0].as<double>();
  if (a.size() == 1) return Value::real(-x);
  const auto y = a[1].as<double>();
  switch (operator_of(a)) {
    case '+': return Value::real(x + y);
    case '-': return Value::real(x - y);
    case '*': return Value::real(x * y);
    default: return Value::real(x / y);
  }
}

constexpr std::int64_t second_in_nanoseconds = 1'000'000'000;

Result<Value> duration_arithmetic(const Arguments& a) {
  HANSA_TRY(const auto result,
            checked_arithmetic(operator_of(a), a[0].as<Duration>().nanoseconds, a[1].as<Duration>().nanoseconds));
  return Value::duration({result});
}

Result<Value> shift_time(const Arguments& a) {
  const std::size_t place = a[0].is(Kind::timestamp) ? 0 : 1;
  const auto time = a[place].as<Timestamp>();
  const std::int64_t shift = a[1 - place].as<Duration>().nanoseconds;
  const std::int64_t sign = operator_of(a) == '+' ? 1 : -1;
  return checked_timestamp(time.seconds + sign * (shift / second_in_nanoseconds),
                           time.nanoseconds + sign * (shift % second_in_nanoseconds));
}

Result<Value> time_between(const Arguments& a) {
  const auto end = a[0].as<Timestamp>();
  const auto start = a[1].as<Timestamp>();
  HANSA_TRY(const auto whole, checked_arithmetic('*', end.seconds - start.seconds, second_in_nanoseconds));
  HANSA_TRY(const auto sum, checked_arithmetic<std::int64_t>('+', whole, end.nanoseconds - start.nanoseconds));
  return Value::duration({sum});
}

Result<Value> concatenate_lists(const Arguments& a) {
  HANSA_RETURN_IF_ERROR(a.budget.spend(a[0].elements().size() + a[1].elements().size()));
  List both = a[0].elements();
  both.insert(both.end(), a[1].elements().begin(), a[1].elements().end());
  return Value::list(std::move(both));
}

Result<Value> equality(const Arguments& a) {
  HANSA_TRY(const bool same, equal(a[0], a[1], a.budget));
  return Value::boolean(same == (operator_of(a) == '='));
}

Result<Value> ordering(const Arguments& a) {
  const auto order = compare(a[0], a[1]);
  if (!order) {
    return failure("cannot compare " + std::string(to_string(a[0].kind())) + " with " +
                   std::string(to_string(a[1].kind())));
  }
  if (*order == std::partial_ordering::unordered) return Value::boolean(false);
  if (*order == 0) return Value::boolean(a.call.text.ends_with('='));
  return Value::boolean((*order < 0) == (operator_of(a) == '<'));
}

constexpr Function operator_table[] = {
    {"!", "b", [](const Arguments& a) -> Result<Value> { return Value::boolean(!a[0].as<bool>()); }},
    {"==", "**", equality},
    {"!=", "**", equality},
    {"<", "**", ordering},
    {"<=", "**", ordering},
    {">", "**", ordering},
    {">=", "**", ordering},
    {"+", "ii", int_arithmetic},
    {"+", "uu", uint_arithmetic},
    {"+", "dd", double_arithmetic},
    {"+", "DD", duration_arithmetic},
    {"+", "tD", shift_time},
    {"+", "Dt", shift_time},
    {"+", "ss", [](const Arguments& a) -> Result<Value> { return Value::string(a.text(0) + a.text(1)); }},
    {"+", "yy", [](const Arguments& a) -> Result<Value> { return Value::bytes(a.text(0) + a.text(1)); }},
    {"+", "ll", concatenate_lists},
    {"-", "i", int_arithmetic},
    {"-", "d", double_arithmetic},
    {"-", "ii", int_arithmetic},
    {"-", "uu", uint_arithmetic},
    {"-", "dd", double_arithmetic},
    {"-", "DD", duration_arithmetic},
    {"-", "tD", shift_time},
    {"-", "tt", time_between},
    {"*", "ii", int_arithmetic},
    {"*", "uu", uint_arithmetic},
    {"*", "dd", double_arithmetic},
    {"/", "ii", int_arithmetic},
    {"/", "uu", uint_arithmetic},
    {"/", "dd", double_arithmetic},
    {"%", "ii", int_arithmetic},
    {"%", "uu", uint_arithmetic},
};

}  // namespace

std::span<const Function> operator_functions() {
  return operator_table;
}

Result<Value> checked_timestamp(std::int64_t seconds, std::int64_t nanoseconds) {
  constexpr std::int64_t first_second = -62'135'596'800;
  constexpr std::int64_t last_second = 253'402'300'799;
  const std::int64_t fraction = (nanoseconds % second_in_nanoseconds + second_in_nanoseconds) % second_in_nanoseconds;
  HANSA_TRY(seconds, checked_arithmetic('+', seconds, (nanoseconds - fraction) / second_in_nanoseconds));
  if (seconds < first_second || seconds > last_second) return failure("the time is outside the years 1 to 9999");
  return Value::timestamp({seconds, static_cast<std::int32_t>(fraction)});
}

}  // namespace hansa::cel
