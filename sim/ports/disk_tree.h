// The directory tree of a SimDisk in two versions, the visible one and the persisted one, with the changes between
// them. Fault injection and locking are in disk.cc.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "sim/ports/random.h"

namespace hansa::sim {

struct SimInode {
  using Entries = std::map<std::string, std::shared_ptr<SimInode>, std::less<>>;

  explicit SimInode(bool is_directory) : directory(is_directory) {}
  const bool directory;
  Entries entries;            // The visible entries of a directory.
  Entries persisted_entries;  // The synced entries of a directory.
  std::vector<std::byte> data;
  std::vector<std::byte> persisted;
  std::set<std::uint64_t> dirty;  // Pages written since the last sync.
  bool length_dirty = false;
  std::uint64_t links = 0;  // The number of visible names.
};

// An atomic change of directory entries.
struct SimNameChange {
  struct Step {
    std::shared_ptr<SimInode> directory;
    std::string name;
    std::shared_ptr<SimInode> target;  // Null removes the name.
  };
  std::vector<Step> steps;
};

struct SimTree {
  SimTree() : root(std::make_shared<SimInode>(true)) {}

  // The parent directory and the last component of a path. place() fails with not_found if a parent is missing.
  struct Place {
    std::shared_ptr<SimInode> directory;
    std::string name;  // Empty for the root.
    std::shared_ptr<SimInode> target() const;
  };
  Result<Place> place(const std::string& path) const;
  // Returns the inode at `path`, or fails with not_found. `what` names the operation in the error.
  Result<std::shared_ptr<SimInode>> find(const std::string& path, const char* what) const;

  // Applies the change to the visible tree and records it as unsynced.
  void change(SimNameChange change);
  // Persists the changes of one directory and the changes that they depend on.
  void sync_names(const SimInode& directory);
  // Simulates a crash: each directory keeps a prefix of its unsynced changes, and the visible tree is reset to the
  // result.
  void lose_names(SimRandom& random);
  // Returns each visible inode once, in depth-first order.
  std::vector<std::shared_ptr<SimInode>> all() const;
  std::uint64_t used_bytes() const;
  // Returns the heap bytes used by file contents.
  std::size_t memory() const;
  // Returns a deep copy of the persisted tree.
  std::unique_ptr<SimTree> copy_of_persisted() const;

  const std::shared_ptr<SimInode> root;
  std::list<SimNameChange> unsynced;
};

}  // namespace hansa::sim
