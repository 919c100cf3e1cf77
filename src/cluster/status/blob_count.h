// The result of counting the referenced blobs (blob_counter.h).
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace hansa::cluster {

struct Share {
  std::uint64_t blobs = 0;
  std::uint64_t bytes = 0;
};

struct BlobCount {
  std::uint64_t referenced = 0;
  // The remaining fields are set only under a layout with a number of replicas.
  std::map<std::string, Share> shares = {};  // What the layout assigns to each member.
  std::uint64_t reduced = 0;                 // Blobs that are assigned to a member that is down.
  std::uint64_t unavailable = 0;             // Blobs that are assigned only to members that are down.
  bool outdated = false;                     // The set of members that are down has changed since the count began.

  // Counts a blob of `size` bytes that is assigned to `members`.
  void assign(const std::vector<std::string>& members, std::uint64_t size, const std::set<std::string>& down) {
    std::size_t lacking = 0;
    for (const std::string& id : members) {
      Share& share = shares[id];
      ++share.blobs;
      share.bytes += size;
      lacking += down.count(id);
    }
    if (lacking > 0) ++reduced;
    if (lacking == members.size()) ++unavailable;
  }
};

}  // namespace hansa::cluster
