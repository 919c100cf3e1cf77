// A pure function that turns the avoidances of many nodes into the list of the status.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/io/peer_records.h"
#include "cluster/status/peer_answers.h"

namespace hansa::cluster {

// Returns one entry for each peer and cause. `by_node` has the avoidances of each node under its name. A cause that
// this version does not know is omitted.
std::vector<answers::AvoidedPeer> describe_avoidances(const std::map<std::string, io::Avoidances>& by_node);

}  // namespace hansa::cluster
