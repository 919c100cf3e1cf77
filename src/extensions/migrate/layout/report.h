// The limits and the result of an import of OCI image layouts.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

namespace hansa::importer {

inline constexpr std::size_t max_index_file = 64 * 1024 * 1024;  // Maximum size of an index.json in bytes.
inline constexpr std::size_t max_layout_depth = 32;              // Maximum nesting of directories, and of indexes.

struct ImportReport {
  std::size_t repositories = 0;
  std::size_t manifests = 0;
  std::size_t tags = 0;
  std::size_t blobs = 0;
  std::size_t absent_children = 0;       // Manifests that an index lists and its layout does not contain.
  std::vector<std::string> import_tags;  // As "repository:tag".
  std::vector<std::string> complete;     // Directories of the layouts that were imported without problems.
  std::vector<std::string> problems;     // Each message names its file.
  // How many of the problems a retry may resolve (full disk, outage, file permissions).
  std::size_t transient_problems = 0;
  // The first path that this user cannot read or link, with the reason. Empty if there is none.
  std::string inaccessible;
  bool behind_link = false;   // The inaccessible path is behind a symbolic link.
  std::size_t unchanged = 0;  // Layouts that were skipped because they were imported earlier.
  bool stopped = false;
};

}  // namespace hansa::importer
