// The standard string functions and cel-go's "strings" extension. Indexes count code points.
#include <re2/re2.h>

#include <limits>

#include "registry/cel/format.h"
#include "registry/cel/function.h"
#include "registry/cel/text.h"

namespace hansa::cel {
namespace {

constexpr std::int64_t max_pattern_memory = 1 << 20;  // In bytes.
constexpr std::size_t simple_pattern_cost = 100;      // For compiling a computed pattern, like the next one.
constexpr std::size_t complex_pattern_cost = 2000;
constexpr std::size_t search_steps_per_unit = 256;  // A search takes at most text length times pattern size steps.

Result<std::shared_ptr<const re2::RE2>> compile_pattern(const std::string& text) {
  re2::RE2::Options options;
  options.set_log_errors(false);
  options.set_max_mem(max_pattern_memory);
  auto pattern = std::make_shared<const re2::RE2>(text, options);
  if (pattern->ok()) return pattern;
  // RE2 appends the faulty part of the pattern after a colon.
  const std::string reason = pattern->error().substr(0, pattern->error().find(':'));
  // Versions of RE2 before 2023 know only one form of a named group.
  const bool may_name_group = text.contains("(?<") && !text.contains("(?<=") && !text.contains("(?<!");
  const bool needs_prefix = may_name_group && pattern->error_code() == re2::RE2::ErrorBadPerlOp;
  return failure("the regular expression is invalid (" + reason + ")" +
                 (needs_prefix ? "; write a named group as (?P<name>...)" : ""));
}

// Compiling takes time in proportion to the text, unless it expands a counted repetition or a Unicode class, or folds
// the case of a range. The size of the result does not reveal that work if the compilation fails or discards it.
std::size_t compilation_cost(std::string_view text) {
  const bool expands =
      text.contains('{') || text.contains("\\p") || text.contains("\\P") || (text.contains("(?") && text.contains('['));
  return (expands ? complex_pattern_cost : simple_pattern_cost) + text.size();
}

Result<void> prepare_matches(Node& call) {
  if (call.children[1].op != Op::constant) return {};
  HANSA_TRY(call.pattern, compile_pattern(call.children[1].value.text()));
  return {};
}

Result<Value> matches(const Arguments& a) {
  auto pattern = a.call.pattern;
  if (!pattern) {
    HANSA_RETURN_IF_ERROR(a.budget.spend(compilation_cost(a.text(1))));
    HANSA_TRY(pattern, compile_pattern(a.text(1)));
    HANSA_RETURN_IF_ERROR(a.budget.spend(static_cast<std::size_t>(pattern->ProgramSize())));
  }
  HANSA_RETURN_IF_ERROR(
      a.budget.spend(a.text(0).size() * static_cast<std::size_t>(pattern->ProgramSize()) / search_steps_per_unit));
  return Value::boolean(re2::RE2::PartialMatch(a.text(0), *pattern));
}

Result<void> pay_for_search(const Arguments& a) {
  return a.budget.spend(a.text(0).size() * (a.text(1).size() / Budget::bytes_per_unit) / search_steps_per_unit);
}

Result<Value> contains_text(const Arguments& a) {
  HANSA_RETURN_IF_ERROR(pay_for_search(a));
  return Value::boolean(a.text(0).contains(a.text(1)));
}

// Returns the byte offset of the index in argument `i`, which may be the length of the receiver.
Result<std::size_t> offset_argument(const Arguments& a, std::size_t i) {
  const auto index = static_cast<std::size_t>(a.integer(i));
  if (a.integer(i) < 0 || index > count_code_points(a.text(0))) return failure("the index is outside the string");
  return first_code_points(a.text(0), index).size();
}

Result<Value> char_at(const Arguments& a) {
  HANSA_TRY(const std::size_t start, offset_argument(a, 1));
  return Value::string(std::string(first_code_points(std::string_view(a.text(0)).substr(start), 1)));
}

Result<Value> substring(const Arguments& a) {
  HANSA_TRY(const std::size_t start, offset_argument(a, 1));
  if (a.size() == 2) return Value::string(a.text(0).substr(start));
  HANSA_TRY(const std::size_t end, offset_argument(a, 2));
  if (end < start) return failure("the substring ends before it starts");
  return Value::string(a.text(0).substr(start, end - start));
}

Result<Value> index_of(const Arguments& a) {
  HANSA_RETURN_IF_ERROR(pay_for_search(a));
  const std::string_view text = a.text(0);
  const bool backwards = a.call.text == "lastIndexOf";
  std::size_t from = backwards ? text.size() : 0;
  if (a.size() == 3) {
    if (a.integer(2) < 0) return failure("the index is negative");
    from = first_code_points(text, static_cast<std::size_t>(a.integer(2))).size();
    if (from == text.size() && !a.text(1).empty()) return Value::integer(-1);
  }
  const std::size_t found = backwards ? text.rfind(a.text(1), from) : text.find(a.text(1), from);
  return Value::integer(found == text.npos ? -1 : static_cast<std::int64_t>(count_code_points(text.substr(0, found))));
}

// Returns the count in argument `i`. A negative or absent one means no limit.
std::size_t limit_argument(const Arguments& a, std::size_t i) {
  if (a.size() <= i || a.integer(i) < 0) return std::numeric_limits<std::size_t>::max();
  return static_cast<std::size_t>(a.integer(i));
}

Result<Value> replace_text(const Arguments& a) {
  HANSA_RETURN_IF_ERROR(pay_for_search(a));
  std::string_view rest = a.text(0);
  const std::string& old = a.text(1);
  std::string out;
  for (std::size_t done = 0; done < limit_argument(a, 3); ++done) {
    // An empty string occurs at the start and after each code point.
    if (old.empty() && done > 0 && rest.empty()) break;
    const std::size_t found = old.empty() && done > 0 ? first_code_points(rest, 1).size() : rest.find(old);
    if (found == rest.npos) break;
    HANSA_RETURN_IF_ERROR(a.budget.spend(1 + a.text(2).size() / Budget::bytes_per_unit));
    out.append(rest.substr(0, found)).append(a.text(2));
    rest.remove_prefix(found + old.size());
  }
  return Value::string(out.append(rest));
}

Result<Value> split_text(const Arguments& a) {
  HANSA_RETURN_IF_ERROR(pay_for_search(a));
  std::string_view rest = a.text(0);
  const std::string& separator = a.text(1);
  const std::size_t limit = limit_argument(a, 2);
  List parts;
  while (parts.size() < limit && !(separator.empty() && rest.empty())) {
    HANSA_RETURN_IF_ERROR(a.budget.spend(1));
    std::size_t end = separator.empty() ? first_code_points(rest, 1).size() : rest.find(separator);
    if (parts.size() + 1 == limit) end = rest.npos;
    parts.push_back(Value::string(std::string(rest.substr(0, end))));
    if (end == rest.npos) break;
    rest.remove_prefix(end + separator.size());
  }
  return Value::list(std::move(parts));
}

Result<Value> join_texts(const Arguments& a) {
  const std::string_view separator = a.size() == 2 ? std::string_view(a.text(1)) : std::string_view();
  std::string out;
  for (const Value& element : a[0].elements()) {
    if (!element.is(Kind::string)) return failure("join() needs a list of strings");
    HANSA_RETURN_IF_ERROR(a.budget.spend(1 + (element.text().size() + separator.size()) / Budget::bytes_per_unit));
    if (&element != &a[0].elements().front()) out += separator;
    out += element.text();
  }
  return Value::string(std::move(out));
}

template <char first, char replacement>
Result<Value> change_case(const Arguments& a) {
  std::string text = a.text(0);
  for (char& c : text) {
    if (c >= first && c < first + 26) c = static_cast<char>(c - first + replacement);
  }
  return Value::string(std::move(text));
}

Result<Value> trim_text(const Arguments& a) {
  // The class is Unicode's White_Space property.
  static const re2::RE2 outer_space(R"(^[\t-\r\x85\pZ]+|[\t-\r\x85\pZ]+$)");
  std::string text = a.text(0);
  re2::RE2::GlobalReplace(&text, outer_space, "");
  return Value::string(std::move(text));
}

Result<Value> reverse_text(const Arguments& a) {
  std::string out(a.text(0).size(), '\0');
  for (std::string_view rest = a.text(0); !rest.empty();) {
    const std::string_view next = first_code_points(rest, 1);
    rest.remove_prefix(next.size());
    out.replace(rest.size(), next.size(), next);
  }
  return Value::string(std::move(out));
}

Result<Value> quote_text(const Arguments& a) {
  constexpr std::string_view special = "\a\b\f\n\r\t\v\\\"";
  constexpr std::string_view letters = "abfnrtv\\\"";
  std::string out = "\"";
  for (const char c : a.text(0)) {
    const std::size_t place = special.find(c);
    out += place == special.npos ? std::string{c} : std::string{'\\', letters[place]};
  }
  return Value::string(out + '"');
}

constexpr Function string_table[] = {
    {".contains", "ss", contains_text},
    {".startsWith", "ss",
     [](const Arguments& a) -> Result<Value> { return Value::boolean(a.text(0).starts_with(a.text(1))); }},
    {".endsWith", "ss",
     [](const Arguments& a) -> Result<Value> { return Value::boolean(a.text(0).ends_with(a.text(1))); }},
    {".matches", "ss", matches, prepare_matches},
    {"matches", "ss", matches, prepare_matches},
    {".charAt", "si", char_at},
    {".substring", "si", substring},
    {".substring", "sii", substring},
    {".indexOf", "ss", index_of},
    {".indexOf", "ssi", index_of},
    {".lastIndexOf", "ss", index_of},
    {".lastIndexOf", "ssi", index_of},
    {".replace", "sss", replace_text},
    {".replace", "sssi", replace_text},
    {".split", "ss", split_text},
    {".split", "ssi", split_text},
    {".join", "l", join_texts},
    {".join", "ls", join_texts},
    {".lowerAscii", "s", change_case<'A', 'a'>},
    {".upperAscii", "s", change_case<'a', 'A'>},
    {".trim", "s", trim_text},
    {".reverse", "s", reverse_text},
    {".format", "sl", format_string, prepare_format},
    {"strings.quote", "s", quote_text},
};

}  // namespace

std::span<const Function> string_functions() {
  return string_table;
}

}  // namespace hansa::cel
