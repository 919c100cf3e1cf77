// The values of the Common Expression Language (CEL; cel-spec, doc/langdef.md, "Values").
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "base/result.h"

namespace hansa::cel {

class Value;
class Map;
using List = std::vector<Value>;

struct Null {
  auto operator<=>(const Null&) const = default;
};

// A time in the years 1 to 9999, counted from the Unix epoch.
struct Timestamp {
  std::int64_t seconds = 0;
  std::int32_t nanoseconds = 0;  // From 0 to 999,999,999.
  auto operator<=>(const Timestamp&) const = default;
};

struct Duration {
  std::int64_t nanoseconds = 0;
  auto operator<=>(const Duration&) const = default;
};

// The order is that of Value's alternatives.
enum class Kind : std::uint8_t {
  null,
  boolean,
  integer,
  unsigned_integer,
  real,
  timestamp,
  duration,
  type,
  string,
  bytes,
  list,
  map,
  optional,
};
std::string_view to_string(Kind kind);  // Returns CEL's name, such as "double".

// Immutable, thread-safe and cheap to copy. The default value is null.
class Value {
 public:
  Value() = default;
  static Value boolean(bool value) { return Value(value); }
  static Value integer(std::int64_t value) { return Value(value); }
  static Value unsigned_integer(std::uint64_t value) { return Value(value); }
  static Value real(double value) { return Value(value); }
  static Value timestamp(Timestamp value) { return Value(value); }
  static Value duration(Duration value) { return Value(value); }
  static Value type(Kind value) { return Value(value); }
  static Value string(std::string text);  // Replaces each byte that is not valid UTF-8 with U+FFFD.
  static Value bytes(std::string data);
  static Value list(List elements);
  static Value strings(const std::vector<std::string>& texts);
  static Value map(Map entries);
  // Returns a map with string keys. If a key is repeated, the last value counts.
  static Value object(std::vector<std::pair<std::string, Value>> fields);
  static Value some(Value value);
  static Value none();

  Kind kind() const { return static_cast<Kind>(data_.index()); }
  bool is(Kind other) const { return kind() == other; }

  // Each accessor requires the matching kind.
  template <class Scalar>
  Scalar as() const {
    return std::get<Scalar>(data_);
  }
  const std::string& text() const;  // The content of a string or of bytes.
  const List& elements() const;
  const Map& entries() const;
  const Value* content() const;  // The value in an optional, or null if it is empty.

 private:
  using Text = std::shared_ptr<const std::string>;
  using Data = std::variant<Null, bool, std::int64_t, std::uint64_t, double, Timestamp, Duration, Kind, Text, Text,
                            std::shared_ptr<const List>, std::shared_ptr<const Map>, std::shared_ptr<const Value>>;
  explicit Value(Data data) : data_(std::move(data)) {}

  Data data_;
};

// A map whose keys are booleans, integers or strings. It iterates in the order of its keys.
class Map {
 public:
  using Entry = std::pair<Value, Value>;
  // Fails with ErrorCode::invalid if a key has another kind. If a key is repeated, the last value counts.
  static Result<Map> make(std::vector<Entry> entries);

  // Returns null if the key is absent. Numbers of different kinds are the same key if they are equal.
  const Value* find(const Value& key) const;
  const std::vector<Entry>& sorted() const { return entries_; }

 private:
  std::vector<Entry> entries_;
};

constexpr std::size_t max_json_depth = 32;

// Converts a JSON text. As in CEL's JSON mapping, every number becomes a double. Fails with ErrorCode::invalid if the
// text is malformed or nested more deeply than max_json_depth. The message does not quote the text.
Result<Value> from_json(std::string_view json);

}  // namespace hansa::cel
