#include "sim/ports/disk_tree.h"

#include <algorithm>
#include <cerrno>
#include <functional>
#include <ranges>
#include <utility>

#include "base/assert.h"

namespace hansa::sim {
namespace {

constexpr std::size_t kMaxName = 255;  // Bytes, as on Linux.

// Removes and returns the first component of a path. Returns an empty string if there is none.
std::string_view take_name(std::string_view& path) {
  while (!path.empty()) {
    const std::string_view name = path.substr(0, path.find('/'));
    path.remove_prefix(std::min(path.size(), name.size() + 1));
    if (!name.empty() && name != ".") return name;
  }
  return {};
}

bool has_overlong_name(std::string_view path) {
  while (path.size() > kMaxName) {
    if (take_name(path).size() > kMaxName) return true;
  }
  return false;
}

void put(SimInode::Entries& entries, const SimNameChange::Step& step) {
  if (step.target) {
    entries[step.name] = step.target;
  } else {
    entries.erase(step.name);
  }
}

void persist_change(const SimNameChange& change) {
  for (const auto& step : change.steps) put(step.directory->persisted_entries, step);
}

bool touches(const SimNameChange& change, const std::set<const SimInode*>& directories) {
  return std::ranges::any_of(change.steps,
                             [&](const auto& step) { return directories.contains(step.directory.get()); });
}

void add_directories(const SimNameChange& change, std::set<const SimInode*>& directories) {
  for (const auto& step : change.steps) directories.insert(step.directory.get());
}

}  // namespace

std::shared_ptr<SimInode> SimTree::Place::target() const {
  if (name.empty()) return directory;
  const auto found = directory->entries.find(name);
  return found == directory->entries.end() ? nullptr : found->second;
}

Result<SimTree::Place> SimTree::place(const std::string& path) const {
  HANSA_ASSERT(path.starts_with('/'), "paths are absolute");
  if (has_overlong_name(path)) return errno_error(ENAMETOOLONG, "find " + path);
  std::string_view rest = path;
  const std::shared_ptr<SimInode>* directory = &root;
  std::string_view name = take_name(rest);
  for (auto next = take_name(rest); !next.empty(); name = std::exchange(next, take_name(rest))) {
    const auto found = (*directory)->entries.find(name);
    if (found == (*directory)->entries.end()) return errno_error(ENOENT, "find " + path);
    if (!found->second->directory) return errno_error(ENOTDIR, "find " + path);
    directory = &found->second;
  }
  return Place{*directory, std::string(name)};
}

Result<std::shared_ptr<SimInode>> SimTree::find(const std::string& path, const char* what) const {
  HANSA_TRY(const auto found, place(path));
  auto target = found.target();
  if (!target) return errno_error(ENOENT, std::string(what) + " " + path);
  return target;
}

void SimTree::change(SimNameChange change) {
  for (const auto& step : change.steps) {
    const auto old = step.directory->entries.find(step.name);
    if (old != step.directory->entries.end()) --old->second->links;
    if (step.target) ++step.target->links;
    put(step.directory->entries, step);
  }
  unsynced.push_back(std::move(change));
}

void SimTree::sync_names(const SimInode& directory) {
  // Scan backwards: a change depends on every earlier change with which it shares a directory.
  std::set<const SimInode*> directories{&directory};
  std::vector<std::list<SimNameChange>::iterator> durable;
  for (auto at = unsynced.end(); at != unsynced.begin();) {
    --at;
    if (!touches(*at, directories)) continue;
    add_directories(*at, directories);
    durable.push_back(at);
  }
  for (const auto at : std::views::reverse(durable)) {
    persist_change(*at);
    unsynced.erase(at);
  }
}

void SimTree::lose_names(SimRandom& random) {
  enum : std::uint8_t { lose_all, keep_all };
  const auto loss_mode = random.below(4);
  std::set<const SimInode*> cut;  // Directories that lose all later changes.
  for (const auto& change : unsynced) {
    const bool lost = loss_mode == lose_all || (loss_mode != keep_all && random.one_in(4));
    if (lost || touches(change, cut)) {
      add_directories(change, cut);
    } else {
      persist_change(change);
    }
  }
  unsynced.clear();
  std::set<SimInode*> done;
  const std::function<void(SimInode&)> restore = [&](SimInode& inode) {
    ++inode.links;
    if (!done.insert(&inode).second) return;
    inode.links = 1;
    inode.entries = inode.persisted_entries;
    for (const auto& [name, child] : inode.entries) restore(*child);
  };
  restore(*root);
}

std::vector<std::shared_ptr<SimInode>> SimTree::all() const {
  std::vector<std::shared_ptr<SimInode>> found;
  std::set<const SimInode*> done;
  const std::function<void(const std::shared_ptr<SimInode>&)> visit = [&](const std::shared_ptr<SimInode>& inode) {
    if (!done.insert(inode.get()).second) return;
    found.push_back(inode);
    for (const auto& [name, child] : inode->entries) visit(child);
  };
  visit(root);
  return found;
}

std::unique_ptr<SimTree> SimTree::copy_of_persisted() const {
  auto copy = std::make_unique<SimTree>();
  std::map<const SimInode*, std::shared_ptr<SimInode>> copies{{root.get(), copy->root}};
  const std::function<void(const SimInode&, SimInode&)> copy_children = [&](const SimInode& from, SimInode& to) {
    to.data = to.persisted = from.persisted;
    for (const auto& [name, child] : from.persisted_entries) {
      auto& made = copies[child.get()];
      const bool first = made == nullptr;
      if (first) made = std::make_shared<SimInode>(child->directory);
      ++made->links;
      to.entries[name] = to.persisted_entries[name] = made;
      if (first) copy_children(*child, *made);
    }
  };
  copy_children(*root, *copy->root);
  return copy;
}

std::uint64_t SimTree::used_bytes() const {
  std::uint64_t sum = 0;
  std::set<const SimInode*> linked;  // Files with several links are counted once.
  const auto add = [&](const auto& self, const SimInode& inode) -> void {
    if (!inode.directory && inode.links > 1 && !linked.insert(&inode).second) return;
    sum += inode.data.size();
    for (const auto& [name, child] : inode.entries) self(self, *child);
  };
  add(add, *root);
  return sum;
}

std::size_t SimTree::memory() const {
  std::size_t sum = 0;
  std::set<const SimInode*> seen;
  std::function<void(const SimInode&)> add = [&](const SimInode& inode) {
    if (!seen.insert(&inode).second) return;
    sum += inode.data.capacity() + inode.persisted.capacity();
    for (const auto* entries : {&inode.entries, &inode.persisted_entries}) {
      for (const auto& [name, child] : *entries) add(*child);
    }
  };
  add(*root);
  return sum;
}

}  // namespace hansa::sim
