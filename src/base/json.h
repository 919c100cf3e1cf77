// Parses, prints and reads JSON of an unknown shape without exceptions. For a record or message with a fixed list of
// fields, use base/json_fields.h instead.
//
// The accessors accept any value as `object`, and treat a member of the wrong type as absent. All functions are pure.
#pragma once

#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace hansa {

using Json = nlohmann::json;

// Returns a discarded value, which has no type and no members, if `text` is not JSON.
Json parse_json(std::string_view text);
// Returns one line. Replaces invalid UTF-8, which names and messages from outside may contain.
std::string format_json(const Json& value);
// Returns the indented form that files have, with a final newline.
std::string format_json_file(const Json& value);

// Returns the member, or null. The result points into `object`.
const Json& json_member(const Json& object, std::string_view name);
std::optional<std::string> find_json_string(const Json& object, std::string_view name);
std::optional<std::uint64_t> find_json_number(const Json& object, std::string_view name);  // A non-negative integer.

// These return an empty string, 0 or false for an absent member.
std::string json_string(const Json& object, std::string_view name);
std::uint64_t json_number(const Json& object, std::string_view name);
bool json_flag(const Json& object, std::string_view name);
// Like json_string(), but also returns the digits of an integer, because providers write numbers in both forms.
std::string json_text(const Json& object, std::string_view name);
// Returns the strings in a list, and skips its other items.
std::vector<std::string> json_strings(const Json& object, std::string_view name);

}  // namespace hansa
