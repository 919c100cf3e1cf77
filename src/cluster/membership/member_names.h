// MemberNames translates between node ids and the names that operators see and type. A name is the shortest of these
// forms that no other member shares, where the address is that of the member's client URL:
//
//   HOST    HOST:PORT    HOST:PORT/ID
//
// A node without an address, such as a single node, is named by its id. Names change as members come and go, so they
// are never stored.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "catalog/records/records.h"

namespace hansa::cluster {

class MemberNames {
 public:
  // Adds a node. One that has left the cluster does not affect the names of the members.
  void add(std::string id, const catalog::NodeRecord& record);

  // Returns the name of a node, or `id` if the node is unknown.
  std::string of(std::string_view id) const;
  // Returns `text` with every word that is a node id replaced by the node's name.
  std::string in_text(std::string_view text) const;
  // Returns the id of the node that `text` denotes: an id, a name, or the HOST or HOST:PORT of the client URL or the
  // peer address. A drained node is considered only if no member matches. Returns `text` if nothing matches, and fails
  // with ErrorCode::invalid and a list of the candidates if several nodes do.
  Result<std::string> resolve(std::string_view text) const;

 private:
  struct Address {
    std::string host;  // In lower case. Empty if there is no address.
    std::string host_port;
  };
  struct Entry {
    std::string id;
    Address client;
    Address peer;
    bool gone = false;
    bool drained = false;
  };
  static Address parse(std::string_view text);
  std::string name_of(const Entry& entry) const;

  std::vector<Entry> entries_;
};

}  // namespace hansa::cluster
