#include "host/cli/options.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>

#include "base/strings.h"
#include "host/cli/values.h"

namespace hansa::cli {
namespace {

std::string problem_with_amount(const Option& option, const std::string& value) {
  const bool is_size = option.kind == ValueKind::size;
  const auto amount = is_size ? parse_size(value) : strings::parse_number<std::uint64_t>(value);
  const auto text = [is_size](std::uint64_t bound) { return is_size ? format_size(bound) : std::to_string(bound); };
  if (!amount) return is_size ? "must be a size such as 100GiB" : "must be a whole number";
  if (*amount < option.min) return "must be at least " + text(option.min);
  return *amount > option.max ? "must be at most " + text(option.max) : "";
}

std::string problem_with_format(const Option& option, const std::string& value, io::WallTime now) {
  std::error_code ignored;
  switch (option.kind) {
    case ValueKind::none:
    case ValueKind::text: break;
    case ValueKind::file:
      if (std::filesystem::is_directory(value, ignored)) return value + " is a directory";
      return std::filesystem::exists(value, ignored) ? "" : value + " does not exist";
    case ValueKind::number:
    case ValueKind::size: return problem_with_amount(option, value);
    case ValueKind::duration: return parse_duration(value) ? "" : "must be a duration with a unit, like 90d or 1h30m";
    case ValueKind::past_time:
    case ValueKind::future_time:
      if (parse_time(value, now, option.kind == ValueKind::past_time ? Tense::past : Tense::future)) break;
      return "must be a time such as 2026-12-29 or 2026-12-29T14:30:00Z, or a duration such as 90d";
  }
  return {};
}

}  // namespace

std::string Option::name() const {
  return std::string(strings::split(names, ',').back());
}

Option Option::required() && {
  is_required = true;
  return std::move(*this);
}

Option Option::optional() && {
  is_required = false;
  return std::move(*this);
}

Option Option::repeated() && {
  is_repeated = true;
  return std::move(*this);
}

Option Option::may_be_empty() && {
  accepts_empty = true;
  return std::move(*this);
}

Option Option::choices(std::vector<std::string> values) && {
  allowed = std::move(values);
  return std::move(*this);
}

Option Option::range(std::uint64_t lowest, std::uint64_t highest) && {
  min = lowest;
  max = highest;
  return std::move(*this);
}

Option Option::or_word(std::string value) && {
  word = std::move(value);
  return std::move(*this);
}

Option Option::needs(std::string other) && {
  needed.push_back(std::move(other));
  return std::move(*this);
}

Option Option::excludes(std::string other) && {
  excluded.push_back(std::move(other));
  return std::move(*this);
}

Option Option::from_environment(std::string environment_variable) && {
  variable = std::move(environment_variable);
  return std::move(*this);
}

Option argument(const char* name, const char* summary) {
  return text_option(name, "", summary).required();
}

Option text_option(const char* names, const char* value_name, const char* summary) {
  return {names, value_name, summary};
}

Option flag(const char* names, const char* summary) {
  return {names, "", summary, ValueKind::none};
}

Option file_option(const char* names, const char* summary) {
  return {names, "FILE", summary, ValueKind::file};
}

Option number_option(const char* names, const char* summary) {
  return {names, "N", summary, ValueKind::number};
}

Option size_option(const char* names, const char* summary) {
  return {names, "SIZE", summary, ValueKind::size};
}

Option duration_option(const char* names, const char* summary) {
  return {names, "DURATION", summary, ValueKind::duration};
}

Option past_time_option(const char* names, const char* summary) {
  return {names, "TIME", summary, ValueKind::past_time};
}

Option future_time_option(const char* names, const char* summary) {
  return {names, "TIME", summary, ValueKind::future_time};
}

std::string problem_with(const Option& option, const std::string& value, io::WallTime now) {
  if (value.empty()) return option.accepts_empty || option.kind == ValueKind::none ? "" : "must not be empty";
  if (value == option.word) return {};
  if (!option.allowed.empty() && std::ranges::count(option.allowed, value) == 0) {
    return "must be one of " + strings::join(option.allowed, ", ");
  }
  const std::string problem = problem_with_format(option, value, now);
  return problem.empty() || option.word.empty() ? problem : problem + ", or " + option.word;
}

}  // namespace hansa::cli
