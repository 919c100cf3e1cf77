// The key table lists every key that a configuration file may contain. It is collected from the rows of the readers
// (keys.h). check() takes the types from it, a reload takes the states, and `hansa schema` prints it.
//
// A path is a sequence of keys joined by '.'. "*" matches any key of a map. The keys below a list of objects are those
// of its elements.
//
// Thread safety: the table is built on first use and never changes, so any thread may read it.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace hansa::config {

enum class Type : std::uint8_t {
  object,   // Has only the keys listed below it.
  feature,  // An object that turns something on by its presence, even if it is empty.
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
  built,     // Implemented. A change needs a restart, unless the key is in a section that is `reloaded`.
  reloaded,  // Implemented. A change to it, or to a key below it, needs no restart.
  accepted,  // Has no effect, and causes a warning unless it has its default. The help starts with "No effect".
  ignored,   // Has no effect, and always causes a warning.
};

struct Feature;

struct Key {
  std::string path;
  Type type = Type::text;
  State state = State::built;
  std::string_view fallback;  // The default value as text.
  std::string_view help;
  std::string_view drivers = {};     // The drivers that have this key, such as "s3, gcs". Empty means all.
  const Feature* feature = nullptr;  // The feature that declares the key, or null for the core.
};

// Returns the keys of the core and of the installed features (feature.h).
std::vector<const Key*> key_table();

// The key table as a tree.
struct Schema {
  const Key* key = nullptr;                                 // Null at the root.
  std::string name;                                         // As spelled in the table.
  std::map<std::string, std::unique_ptr<Schema>> children;  // By lower-case name, or "*" for a map.

  const Schema* find_path(std::string_view path) const;  // Case-insensitive. Returns null if the key is unknown.
};
const Schema& key_schema();

// Returns the table as an indented JSON Schema (draft 7) with a final newline.
std::string print_json_schema();

}  // namespace hansa::config
