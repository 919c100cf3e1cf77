// The key table lists every key that a configuration file may contain. The loader takes types, defaults and
// implementation status from it, and `hansa schema` prints it.
//
// A path is a sequence of keys joined by '.'. "*" matches any key of a map. The keys below a list of objects are those
// of its elements. The keys under "storage." that describe one store are also valid under "storage.subPaths.*.".
#pragma once

#include <map>
#include <memory>
#include <span>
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

struct Key {
  std::string_view path;
  Type type = Type::text;
  State state = State::built;
  std::string_view fallback;  // The default value as text.
  std::string_view help;
  std::string_view drivers = {};  // The drivers that have this key, such as "s3, gcs". Empty means all.
};

// Rows have their own namespace, so that these short names stay out of other code.
namespace rows {
using enum Type;
using enum State;
extern const std::span<const Key> storage_rows;  // Includes the top-level, log and scheduler keys.
extern const std::span<const Key> driver_rows;   // storageDriver and cacheDriver.
extern const std::span<const Key> cluster_rows;
extern const std::span<const Key> http_rows;  // Includes the metrics and the scrub.
}  // namespace rows

// Returns the keys of the core and of the installed features (feature.h).
std::vector<const Key*> key_table();

// The key table as a tree.
struct Schema {
  const Key* key = nullptr;                                 // Null at the root.
  std::string name;                                         // As spelled in the table.
  std::map<std::string, std::unique_ptr<Schema>> children;  // By lower-case name, or "*" for a map.
};
const Schema& key_schema();

// Returns the table as an indented JSON Schema (draft 7) with a final newline.
std::string print_json_schema();

}  // namespace hansa::config
