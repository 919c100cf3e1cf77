// Import: takes the content of OCI image layouts into a registry: those of a zot root directory, found at any depth, or a
// single one. Blobs become hard links, so nothing is copied and the originals stay as they are; every byte is hashed
// before it is believed, and records are made by the same use cases that serve a push.
//
// Symbolic links, pipes and devices in the place of a layout's files are refused.
//
// Tags (org.opencontainers.image.ref.name), manifests without a tag, nested indexes and referrers come along. A layout
// that cannot be taken whole is named, and the others are taken.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/result.h"
#include "io/executor.h"
#include "registry/registry.h"

namespace hansa::server {

inline constexpr std::size_t max_index_file = 64 * 1024 * 1024;   // bytes of an index.json
inline constexpr std::size_t max_layout_depth = 32;               // directories below the source, and nested indexes
inline constexpr std::string_view import_marker = "imported";     // file in the root: its layouts were taken
inline constexpr std::string_view import_begun = ".importing";    // file in the root: not all of them yet
inline constexpr std::string_view taken_whole = "taken whole: ";  // in its lines from the second on: a layout's directory

struct ImportOptions {
  std::string source;      // absolute
  std::string repository;  // of a single layout at `source` itself; empty: the directory's name
  bool copy = false;       // copy the bytes, for a source on another file system
  bool overwrite = false;  // tags that show another image here; else they stay, and are named as problems
  bool in_place = false;   // `source` is the registry's own root: what it took in before is left out
  bool in_use = false;     // at a start: the registry has images already
  bool shared = false;     // at a start: other members of a cluster serve meanwhile, and what they were pushed stays
  // Asked a few times a second; true ends it early, and what was taken stays. Null: never.
  std::function<bool()> stop = nullptr;
};

struct ImportReport {
  std::size_t repositories = 0;
  std::size_t manifests = 0;
  std::size_t tags = 0;
  std::size_t blobs = 0;
  std::vector<std::string> whole;     // directories of layouts that were taken without a problem
  std::vector<std::string> problems;  // each names its file
  // Of the problems: those that another try may not meet (no space, an outage, files of another user).
  std::size_t passing = 0;
  std::string barred;         // the first directory or file that this user may not read or link, and why; empty: none
  bool behind_link = false;   // what is barred lies behind a symbolic link
  std::size_t unchanged = 0;  // layouts that were left out: taken in before
  bool stopped = false;
};

// Runs on `executor` and blocks the calling thread, which is none of its threads. An error: nothing could be begun;
// conflict: another registry still uses the source. Of a root directory that was taken in before, only what changed since.
Result<ImportReport> import_layouts(registry::Registry& registry, io::Executor& executor, const ImportOptions& options,
                                    Logger& log);

// Takes the layouts that lie in a root directory when it is first used (a root of zot). Problems are logged. An error if
// some may pass: the next start tries again, before a client could delete what would then come back (P8). denied if
// this user may not read or link all of it: an empty registry would look as if nothing had been there. cancelled if it
// was stopped: the next start goes on. Layouts that were changed since they were taken are named in the log.
Result<void> import_at_start(registry::Registry& registry, io::Executor& executor, const ImportOptions& options,
                             Logger& log);

// Whether an index.json was written after the layouts of `root` were taken in: there is more in it than was taken.
bool changed_since_import(const std::string& root, const std::string& layout);

// Notes in a root directory that its layouts are being taken: until all are, no start serves a part of them. `in_use`: as
// in ImportOptions. Returns whether the registry was empty when that began, at a try before this one perhaps: its tags
// are then those of the layouts as they were, and may be overwritten. conflict: another registry still uses the directory.
Result<bool> begin_import(const std::string& root, bool in_use);

// Notes in a root directory that its layouts were taken, so that what is deleted afterwards stays deleted (P8), and what
// was not taken. Only for a report without problems that may pass.
Result<void> write_import_marker(const std::string& root, const ImportReport& report);

}  // namespace hansa::server
