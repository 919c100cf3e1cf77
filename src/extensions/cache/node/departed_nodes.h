// DepartedNodes remembers the nodes that have dropped out of a site's list, and chooses which of them this node probes.
// The registry cannot tell whether such a node has stopped or has lost its connection, but the node itself can.
//
// Each departed node is the task of one remaining node: the one before it in the ring of URLs.
//
// Thread safety: not thread-safe. The class performs no I/O.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace hansa::cache {

// A node is forgotten after this many probes in a row have missed it. That leaves it the time to restart.
inline constexpr unsigned max_missed_probes = 12;

class DepartedNodes {
 public:
  explicit DepartedNodes(std::string self) : self_(std::move(self)) {}

  // Takes the URLs of the site's other nodes. Beyond max_site_nodes departed ones, it forgets the earliest.
  void update(std::set<std::string> listed);
  // Returns the departed node of this one that has missed the fewest probes, or nullopt if there is none.
  std::optional<std::string> next_to_probe() const;
  // Records whether a probe has found the node running without a connection to the registry.
  void note_probe(const std::string& url, bool is_disconnected);

 private:
  struct Entry {
    std::uint64_t order = 0;
    unsigned missed_probes = 1;  // Not 0, so that it does not displace a node that is known to be disconnected.
  };
  bool is_own(const std::string& url) const;

  const std::string self_;
  std::set<std::string> listed_;
  std::map<std::string, Entry> departed_;  // By URL.
  std::uint64_t departures_ = 0;
};

}  // namespace hansa::cache
