// Declares the arguments and options of a command (host/cli/commands.h). A value that breaks its declaration is a usage
// error, so a handler reads only valid values.
#pragma once

#include <cstdint>
#include <limits>
#include <string>
#include <vector>

#include "base/answer.h"
#include "base/io/clock.h"

namespace hansa::cli {

// How a value is written. host/cli/values.h has the formats.
enum class ValueKind : std::uint8_t {
  none,  // A flag.
  text,
  file,  // The path of an existing file.
  number,
  size,
  duration,
  past_time,    // "2h" means two hours ago.
  future_time,  // "90d" means in 90 days.
};

// Create one with the functions below, and refine it with its methods. Elsewhere it is referred to by name().
struct Option {
  std::string names;       // "NAME" for an argument; "--user" or "-f,--file" for an option.
  std::string value_name;  // What the help shows for the value, such as "FILE".
  std::string summary;
  ValueKind kind = ValueKind::text;
  bool is_required = false;
  bool is_repeated = false;
  bool accepts_empty = false;
  std::uint64_t min = 0;
  std::uint64_t max = std::numeric_limits<std::int64_t>::max();
  std::vector<std::string> allowed = {};
  std::vector<std::string> needed = {};
  std::vector<std::string> excluded = {};
  std::string word = {};
  std::string json_name = {};
  std::string variable = {};

  // Returns "NAME" or the long form, such as "--file".
  std::string name() const;
  bool is_argument() const { return !names.starts_with('-'); }

  Option required() &&;
  // Lets an argument be omitted. If it is the last one given and looks like a configuration file, it counts as CONFIG.
  Option optional() &&;
  Option repeated() &&;  // Not for an argument.
  // Accepts "". Other options refuse it, so that an unset shell variable cannot pass for "all users".
  Option may_be_empty() &&;
  Option choices(std::vector<std::string> values) &&;
  Option range(std::uint64_t lowest, std::uint64_t highest = std::numeric_limits<std::int64_t>::max()) &&;
  // Also accepts a word that stands for no value, such as "never" for a time or "none" for a size.
  Option or_word(std::string value) &&;
  // Each call names one other option of the same command.
  Option needs(std::string other) &&;
  Option excludes(std::string other) &&;
  // Makes the value a member of Call::request(), such as &requests::NewUser::admin.
  template <class Member, class Struct>
  Option field(Member Struct::* member) && {
    json_name = hansa::json_name(member);
    return std::move(*this);
  }
  Option from_environment(std::string environment_variable) &&;
};

using Options = std::vector<Option>;

Option argument(const char* name, const char* summary);  // It is required, unless it is made optional().
Option flag(const char* names, const char* summary);
Option text_option(const char* names, const char* value_name, const char* summary);
Option file_option(const char* names, const char* summary);
Option number_option(const char* names, const char* summary);
Option size_option(const char* names, const char* summary);
Option duration_option(const char* names, const char* summary);
Option past_time_option(const char* names, const char* summary);
Option future_time_option(const char* names, const char* summary);

// Returns what is wrong with `value`, such as "must be a size such as 100GiB", or an empty string.
std::string problem_with(const Option& option, const std::string& value, io::WallTime now);

}  // namespace hansa::cli
