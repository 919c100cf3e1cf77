#include "registry/cel/format.h"

#include <algorithm>
#include <cmath>

#include "registry/cel/text.h"

#include "base/strings.h"

namespace hansa::cel {
namespace {

// A part of a format: literal text if `verb` is 0, and otherwise a clause that consumes one argument.
struct Clause {
  std::string_view text;
  char verb = 0;
  int precision = 6;
};

Result<std::vector<Clause>> clauses_of(std::string_view format) {
  std::vector<Clause> clauses;
  while (!format.empty()) {
    std::size_t length = 2;
    if (!format.starts_with('%')) {
      length = std::min(format.find('%'), format.size());
      clauses.push_back({.text = format.substr(0, length)});
    } else if (format.starts_with("%%")) {
      clauses.push_back({.text = "%"});
    } else if (format.starts_with("%s") || format.starts_with("%d") || format.starts_with("%f")) {
      clauses.push_back({.text = {}, .verb = format[1]});
    } else {
      const std::size_t end = format.starts_with("%.") ? format.find('f') : format.npos;
      const int precision =
          end == format.npos ? -1 : strings::parse_number<int>(format.substr(2, end - 2)).value_or(-1);
      if (precision < 0 || precision > max_precision) {
        return failure("format() supports only the clauses %s, %d, %f, %.Nf and %%");
      }
      clauses.push_back({.text = {}, .verb = 'f', .precision = precision});
      length = end + 1;
    }
    format.remove_prefix(length);
  }
  return clauses;
}

std::string fixed_real(double number, std::optional<int> precision) {
  if (std::isnan(number)) return "NaN";
  if (std::isinf(number)) return number > 0 ? "Infinity" : "-Infinity";
  return format_real(number, std::chars_format::fixed, precision);
}

Result<std::string> shown(const Value& value, Budget& budget);

Result<std::string> shown_collection(const Value& value, Budget& budget) {
  std::vector<std::pair<std::string, std::string>> parts;  // The text of a key, if any, and of its value.
  if (value.is(Kind::list)) {
    for (const Value& element : value.elements()) {
      HANSA_TRY(parts.emplace_back().second, shown(element, budget));
    }
  } else {
    for (const auto& [key, element] : value.entries().sorted()) {
      HANSA_TRY(parts.emplace_back().first, shown(key, budget));
      HANSA_TRY(parts.back().second, shown(element, budget));
    }
    std::ranges::sort(parts);
  }
  std::string out;
  for (const auto& part : parts) {
    if (&part != &parts.front()) out += ", ";
    out += value.is(Kind::map) ? part.first + ": " + part.second : part.second;
  }
  return value.is(Kind::list) ? "[" + out + "]" : "{" + out + "}";
}

Result<std::string> shown(const Value& value, Budget& budget) {
  HANSA_RETURN_IF_ERROR(budget.spend(1));
  if (value.is(Kind::null)) return std::string("null");
  if (value.is(Kind::type)) return std::string(to_string(value.as<Kind>()));
  if (value.is(Kind::real)) return fixed_real(value.as<double>(), std::nullopt);
  HANSA_TRY(std::string text,
            value.is(Kind::list) || value.is(Kind::map) ? shown_collection(value, budget) : to_text(value));
  HANSA_RETURN_IF_ERROR(budget.spend_on_text(text.size()));
  return text;
}

Result<std::string> formatted(const Clause& clause, const Value& value, Budget& budget) {
  if (clause.verb == 's') return shown(value, budget);
  double number = 0;
  switch (value.kind()) {
    case Kind::integer: number = static_cast<double>(value.as<std::int64_t>()); break;
    case Kind::unsigned_integer: number = static_cast<double>(value.as<std::uint64_t>()); break;
    case Kind::real: number = value.as<double>(); break;
    default: return failure(std::string("%") + clause.verb + " needs a number");
  }
  if (clause.verb == 'd') return shown(value, budget);
  return fixed_real(number, clause.precision);
}

}  // namespace

Result<void> prepare_format(Node& call) {
  if (call.children[0].op != Op::constant) return failure("the receiver of format() must be a string literal");
  HANSA_RETURN_IF_ERROR(clauses_of(call.children[0].value.text()));
  return {};
}

Result<Value> format_string(const Arguments& arguments) {
  HANSA_TRY(const auto clauses, clauses_of(arguments.text(0)));
  const List& values = arguments[1].elements();
  std::size_t used = 0;
  std::string out;
  for (const Clause& clause : clauses) {
    out += clause.text;
    if (clause.verb == 0) continue;
    if (used == values.size()) return failure("format() has fewer arguments than clauses");
    HANSA_TRY(const std::string text, formatted(clause, values[used++], arguments.budget));
    out += text;
  }
  return Value::string(std::move(out));
}

}  // namespace hansa::cel
