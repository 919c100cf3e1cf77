// A member records in its directory when it last confirmed its view. With that record it can start during an outage of
// the bucket or of etcd, and serve pulls for the rest of cluster.maxStaleness.
//
// Thread safety: the functions keep no state. They block.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/result.h"
#include "host/node/node.h"

namespace hansa::bootstrap {

struct LastContact {
  std::string cluster;
  std::string places;  // The locations of the buckets and of the metadata. The record is void for other ones.
  io::WallTime at;
  std::uint64_t revision = 0;  // Of the view at that time. A power failure can leave the view with an earlier one.
};

// Returns nullopt if the record is missing, unreadable or malformed.
std::optional<LastContact> read_last_contact(io::Disk& disk, const std::string& directory);
Result<void> write_last_contact(io::Disk& disk, const std::string& directory, const LastContact& contact);

// Calls `record` on a pool thread, at most every few seconds, whenever `node` has passed a further barrier. Runs until
// it is cancelled. `node` and `log` must outlive the task.
io::Task<void> contact_loop(node::Node& node, Logger& log,
                            std::function<Result<void>(const meta::StoreHealth&)> record);

}  // namespace hansa::bootstrap
