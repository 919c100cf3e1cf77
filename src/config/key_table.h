// The key table lists every key that a configuration file may contain. The loader takes types, defaults and
// implementation status from it, and `hansa schema` prints it.
//
// A path is a sequence of keys joined by '.'. "*" matches any key of a map. The keys below a list of objects are those
// of its elements. The keys under "storage." that describe one store are also valid under "storage.subPaths.*.".
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace hansa::config {

enum class Type : std::uint8_t {
  object,   // Has only the keys listed below it.
  map,      // Has arbitrary keys. Each value is an object with the keys below "*".
  objects,  // A list of objects.
  free,     // Any value.
  text,
  texts,  // A list of strings, or a single string.
  boolean,
  integer,
  number,
  duration,
};

enum class State : std::uint8_t {
  built,     // Implemented.
  accepted,  // Accepted for compatibility with zot; needs no action.
  ignored,   // Accepted with a warning.
};

struct Key {
  std::string_view path;
  Type type = Type::text;
  State state = State::built;
  std::string_view fallback;  // The default value as text.
  std::string_view help;
  std::string_view drivers = {};  // The drivers that have this key, such as "s3, gcs". Empty means all.
};

std::vector<const Key*> key_table();

// The key table as a tree.
struct Schema {
  const Key* key = nullptr;                                 // Null at the root.
  std::string name;                                         // As spelled in the table.
  std::map<std::string, std::unique_ptr<Schema>> children;  // By lower-case name, or "*" for a map.
};
std::unique_ptr<Schema> make_schema();

// Returns the table as an indented JSON Schema (draft 7) with a final newline.
std::string print_json_schema();

}  // namespace hansa::config
