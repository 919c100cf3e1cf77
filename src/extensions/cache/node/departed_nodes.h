// DepartedNodes remembers the nodes that have dropped out of a site's list, and chooses which of them this node probes.
// The registry cannot tell whether such a node has stopped or has lost its connection, but the node itself can.
//
// Each departed node is the task of one remaining node: the one before it in the ring of URLs.
//
// Thread safety: not thread-safe. The class performs no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace hansa::cache {

// A node is forgotten after this many probes in a row have missed it. That leaves it the time to restart.
inline constexpr unsigned max_missed_probes = 12;
inline constexpr std::size_t max_probes_per_round = 4;

class DepartedNodes {
 public:
  explicit DepartedNodes(std::string self) : self_(std::move(self)) {}

  // Takes the URLs of the site's other nodes, and of those that any node has recently found disconnected. Beyond
  // max_site_nodes departed ones, it forgets those that it has not probed for the longest time.
  void update(std::set<std::string> listed, const std::vector<std::string>& reported = {});
  // Returns up to max_probes_per_round of this node's departed nodes, in turn.
  std::vector<std::string> next_to_probe() const;
  // Records whether a probe has found the node running without a connection to the registry.
  void note_probe(const std::string& url, bool is_disconnected);
  // Returns those of this node's departed nodes whose last probe has found that.
  std::vector<std::string> disconnected() const;

 private:
  struct Entry {
    std::uint64_t turn = 0;  // A lower one is probed earlier.
    unsigned missed_probes = 0;
    bool is_disconnected = false;
  };
  bool is_own(const std::string& url) const;

  const std::string self_;
  std::set<std::string> listed_;
  std::map<std::string, Entry> departed_;  // By URL.
  std::uint64_t turns_ = 0;
};

}  // namespace hansa::cache
