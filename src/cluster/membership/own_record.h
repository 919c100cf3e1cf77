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

}  // namespace hansa::cluster
