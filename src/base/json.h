// Parses, prints and reads JSON of an unknown shape without exceptions. For a record or message with a fixed list of
// fields, use base/json_fields.h instead.
//
// The accessors accept any value as `object`, and treat a member of the wrong type as absent. All functions are pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace hansa {

using Json = nlohmann::json;

// Bounds on the structure of a document. The code that receives a document bounds its bytes.
//
// The defaults admit every manifest that a push admits, so code that reads a stored manifest sees all of it.
struct JsonLimits {
  // Levels of lists and objects: `[[1]]` has two. Copying, comparing and printing a value use stack for each level.
  std::size_t depth = 64;
  // Items of all lists and members of all objects. Each takes many times its two bytes of text in memory.
  std::size_t values = 8'000'000;
};

// Returns a discarded value, which has no type and no members, if `text` is not JSON or exceeds `limits`.
Json parse_json(std::string_view text, JsonLimits limits = {});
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
