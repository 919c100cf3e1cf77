// OwnRecord is the registration of this node. Its shared settings can change while the node runs, and the change must
// then be published, so that the status compares the settings that are really in effect.
//
// Thread safety: use it on one executor.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "catalog/catalog.h"
#include "catalog/plan/member_plan.h"
#include "catalog/query/snapshot.h"

namespace hansa::cluster {

class OwnRecord {
 public:
  OwnRecord() = default;
  explicit OwnRecord(catalog::NodeRecord record) : record_(std::move(record)) {}

  const catalog::NodeRecord& get() const { return record_; }
  // An empty value removes the setting.
  void update_settings(const std::map<std::string, std::string>& changes);
  bool has_unpublished_settings() const { return published_ != version_; }
  // See catalog::plan_node_settings(). After a failure, the settings are still unpublished.
  io::Task<Result<void>> publish_settings(catalog::Catalog& catalog, std::string id, meta::LeaseId lease);

 private:
  catalog::NodeRecord record_;
  std::uint64_t version_ = 0;
  std::uint64_t published_ = 0;
};

// The fields of a liveness record that only the health model reads. No planner depends on them, so the catalog keeps
// them in RecordBase::extra without interpreting them.

struct AliveHints {
  bool scanning = false;       // The node has not found all missing blobs yet, so their number is a lower bound.
  bool reaches_peers = false;  // Another member responds to the node's heartbeats.
};

void set_hints(catalog::AliveRecord& record, AliveHints hints);
// Returns the defaults if member `id` has no liveness record.
Result<AliveHints> read_hints(catalog::Snapshot& view, const std::string& id);

}  // namespace hansa::cluster
