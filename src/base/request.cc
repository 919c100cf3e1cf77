#include "base/request.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/strings.h"

namespace hansa {

Error field_error(ErrorCode code, const std::string& field, const std::string& problem) {
  return make_error(code, Subject::request, field + ": " + problem).with_details({{"field", field}});
}

Error invalid_field(const std::string& field, const std::string& problem) {
  return field_error(ErrorCode::invalid, field, problem);
}

namespace request_detail {
namespace {

bool is_printed_text(const FieldRules& rules) {
  return rules.format == FieldFormat::text || rules.format == FieldFormat::line;
}

std::string problem_with_choice(std::string_view value, std::string_view choices) {
  const std::vector<std::string_view> all = strings::split(choices, ' ');
  if (std::ranges::count(all, value) > 0) return {};
  std::string listed;
  for (const std::string_view& choice : all) {
    strings::append_item(listed, &choice == &all.back() ? " or " : ", ", choice);
  }
  return "must be " + listed;
}

// Returns an empty string for a value that follows the rules.
std::string problem_with_string(std::string_view value, const FieldRules& rules) {
  if (rules.choices != nullptr) return problem_with_choice(value, rules.choices);
  const auto max = is_printed_text(rules) ? rules.max.value_or(max_field_bytes) : rules.max;
  const std::int64_t min = rules.min.value_or(rules.format == FieldFormat::line ? 1 : 0);
  const std::int64_t size = std::ssize(value);
  if (min > 1 && max && (size < min || size > *max)) return fmt::format("must have {} to {} bytes", min, *max);
  if (size < min) return min == 1 ? "must not be empty" : fmt::format("must have at least {} bytes", min);
  if (max && size > *max) return fmt::format("must not be longer than {} bytes", *max);
  const auto is_control = [](unsigned char c) { return (c < ' ' && c != '\n' && c != '\t') || c == 0x7F; };
  if (is_printed_text(rules) && std::ranges::any_of(value, is_control)) return "must not contain control characters";
  if (rules.format == FieldFormat::line && value.find_first_of("\n\t") != std::string::npos) return "must be one line";
  return {};
}

Result<void> check_string(std::string_view value, const FieldRules& rules, const Decoding& how) {
  const std::string problem = how.checks_only_types ? std::string() : problem_with_string(value, rules);
  if (!problem.empty()) return invalid_field(how.path, problem);
  return {};
}

}  // namespace

Result<void> check_number(const Json& value, const FieldRules& rules, const Decoding& how) {
  if (how.checks_only_types) return {};
  const auto is_below = [&value](std::int64_t bound) {
    return value.is_number_unsigned() ? std::cmp_less(value.get<std::uint64_t>(), bound) : value < bound;
  };
  const bool is_within = (!rules.min || !is_below(*rules.min)) && (!rules.max || is_below(*rules.max + 1));
  if (is_within) return {};
  if (!rules.max) return invalid_field(how.path, fmt::format("must be at least {}", *rules.min));
  if (!rules.min) return invalid_field(how.path, fmt::format("must be at most {}", *rules.max));
  return invalid_field(how.path, fmt::format("must be from {} to {}", *rules.min, *rules.max));
}

Result<void> check_list(const Json& value, const FieldRules& rules, const Decoding& how) {
  const auto size = static_cast<std::int64_t>(value.size());
  if (value.is_array() && how.checks_only_types) return {};
  if (!value.is_array() || size > rules.max.value_or(size)) {
    return invalid_field(how.path,
                         rules.max ? fmt::format("must be a list of at most {} items", *rules.max) : "must be a list");
  }
  if (size >= rules.min.value_or(0)) return {};
  return invalid_field(how.path,
                       rules.min == 1 ? "must not be empty" : fmt::format("must have at least {} items", *rules.min));
}

Result<void> decode_string(const Json& sent, std::string& out, const FieldRules& rules, const Decoding& how) {
  if (!sent.is_string() && !(sent.is_null() && is_printed_text(rules))) {
    return invalid_field(how.path, "must be a string");
  }
  out = sent.is_null() ? std::string() : sent.get<std::string>();
  return check_string(out, rules, how);
}

Result<void> decode_strings(const Json& sent, std::vector<std::string>& out, const FieldRules& rules,
                            const Decoding& how) {
  out.clear();
  if (!read_json(sent, out, Strictness::complete)) return invalid_field(how.path, "must be a list of strings");
  HANSA_RETURN_IF_ERROR(check_list(sent, rules, how));
  for (const std::string& item : out) {
    HANSA_RETURN_IF_ERROR(check_string(item, {.format = rules.format, .choices = rules.choices}, how));
  }
  return {};
}

Result<std::uint64_t> decode_page_size(const Json& sent, const FieldRules& rules, const Decoding& how) {
  HANSA_ASSERT(rules.max.has_value(), "a page size has a maximum");
  const std::string digits = sent.is_string() ? sent.get<std::string>() : format_json(sent);
  const std::uint64_t count = strings::parse_number<std::uint64_t>(digits).value_or(0);
  if (count == 0) return invalid_field(how.path, "must be a positive number");
  return std::min(count, static_cast<std::uint64_t>(*rules.max));
}

Decoding of_item(Decoding list, std::size_t position) {
  list.path += fmt::format("[{}]", position);
  return list;
}

const Json* ObjectDecoder::find(const char* name, bool may_be_absent) {
  if (how_.from_url != nullptr && how_.from_url->contains(name)) return &how_.from_url->at(name);
  known_.emplace_back(name);
  if (object_.contains(name)) return &object_.at(name);
  if (!may_be_absent && !how_.checks_only_types) keep(invalid_field(of_field(name).path, "is required"));
  return nullptr;
}

Decoding ObjectDecoder::of_field(std::string_view name) const {
  constexpr std::size_t max_quoted_name = 128;
  Decoding inner = how_;
  inner.from_url = nullptr;
  strings::append_item(inner.path, ".", name.substr(0, max_quoted_name));
  return inner;
}

void ObjectDecoder::keep(Result<void> decoded) {
  if (outcome_) outcome_ = std::move(decoded);
}

Result<void> ObjectDecoder::finish() const {
  if (!object_.is_object()) return invalid_field(how_.path.empty() ? "body" : how_.path, "must be a JSON object");
  for (const auto& field : object_.items()) {
    if (how_.ignores_unknown || std::ranges::count(known_, field.key()) > 0) continue;
    return invalid_field(of_field(field.key()).path,
                         known_.empty() ? "is unknown" : "is unknown; the fields are " + strings::join(known_, ", "));
  }
  return outcome_;
}

}  // namespace request_detail
}  // namespace hansa
