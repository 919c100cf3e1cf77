// Reads the files of `hansa apply`, and remembers where each namespace is written. All functions block.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/json.h"
#include "base/result.h"

namespace hansa::cli {

inline constexpr std::size_t max_team_directory_depth = 8;         // It also ends a cycle of symbolic links.
inline constexpr std::size_t max_team_directory_entries = 10'000;  // Of all directories together.

// One namespace of a file.
struct TeamEntry {
  Json fields;  // An entry of the request's list "namespaces".
  std::string file;
  std::shared_ptr<const std::string> text;  // Of the whole file.
  std::size_t document = 0;
  std::string path = {};  // In the document, such as "namespaces[2]". Empty if it is the whole document.

  // Returns the position of a field such as "members[0].user" as "FILE:LINE".
  std::string place_of(std::string_view field) const;
};

// Returns the namespaces of files, of directories and of "-", which is standard input. A directory means the .yaml,
// .yml and .json files below it, without the names that start with a dot. Fails if there is no document, or if two
// entries have the same name.
Result<std::vector<TeamEntry>> read_team_files(const std::vector<std::string>& paths);

// Replaces the field "secret" of each robot, which names a file or a variable, with "secretHash". No error quotes a
// secret.
Result<void> hash_robot_secrets(TeamEntry& entry);

// Returns the JSON Schema (draft 7) of one document.
Json team_file_schema();

}  // namespace hansa::cli
