#include "cluster/managed_etcd/stale_data_check.h"

#include <algorithm>

#include "base/io/wait.h"
#include "catalog/records/member_records.h"
#include "catalog/records/records.h"

namespace hansa::managed_etcd {
namespace {

using Channels = std::vector<std::shared_ptr<meta::etcd::Channel>>;

constexpr io::Duration recheck_interval = std::chrono::milliseconds(300);

io::Task<Result<std::optional<meta::KeyValue>>> read_one(meta::etcd::Channel* channel, std::string key,
                                                         io::Duration deadline) {
  HANSA_CO_TRY(auto found, co_await channel->range({.key = std::move(key), .end = {}, .serializable = true}, deadline));
  if (found.values.empty()) co_return std::optional<meta::KeyValue>();
  co_return std::optional(std::move(found.values.front()));
}

io::Task<Result<NodeRecords>> read_node_records(meta::etcd::Channel* channel, std::string prefix, std::string id,
                                                io::Duration deadline) {
  NodeRecords seen;
  HANSA_CO_TRY(seen.node, co_await read_one(channel, prefix + catalog::keys::node(id), deadline));
  HANSA_CO_TRY(seen.watermark, co_await read_one(channel, prefix + catalog::keys::watermark(id), deadline));
  HANSA_CO_TRY(const auto lease, co_await read_one(channel, prefix + catalog::keys::alive(id), deadline));
  seen.alive = lease.has_value();
  if (lease)
    seen.added_ttl = catalog::decode<catalog::AliveRecord>(lease->value).value_or(catalog::AliveRecord()).added_ttl();
  co_return seen;
}

// Only a quorum can delete the key of an expired lease, so without a quorum the key proves nothing.
io::Task<Result<bool>> confirm_lease_with_quorum(Channels others, std::string alive, io::Duration deadline) {
  for (const auto& channel : others) {
    const auto now = co_await channel->range({.key = alive, .end = {}}, deadline);
    if (now) co_return !now->values.empty();
    if (now.error().code == ErrorCode::cancelled) co_return now.error();
  }
  co_return false;
}

io::Task<Result<DataVerdict>> check_once(Channels others, std::string prefix, LocalIdentity own, io::Duration deadline,
                                         io::Duration* added_ttl) {
  const std::string alive = prefix + catalog::keys::alive(own.node);
  bool old = false;
  bool lease_exists = false;
  for (const auto& channel : others) {
    const auto seen = co_await read_node_records(channel.get(), prefix, own.node, deadline);
    if (!seen && seen.error().code == ErrorCode::cancelled) co_return seen.error();
    if (!seen) continue;
    lease_exists = lease_exists || seen->alive;
    *added_ttl = std::max(*added_ttl, seen->added_ttl);
    HANSA_CO_TRY(const DataVerdict verdict,
                 classify_data(own, {.node = seen->node, .watermark = seen->watermark, .alive = false}));
    old = old || verdict == DataVerdict::old_copy;
  }
  if (lease_exists) {
    HANSA_CO_TRY(lease_exists, co_await confirm_lease_with_quorum(others, alive, deadline));
  }
  co_return lease_exists ? DataVerdict::in_use : old ? DataVerdict::old_copy : DataVerdict::current;
}

}  // namespace

Result<DataVerdict> classify_data(const LocalIdentity& own, const NodeRecords& seen) {
  if (seen.alive) return DataVerdict::in_use;
  if (!seen.node) return DataVerdict::current;
  HANSA_TRY(const auto record, catalog::decode<catalog::NodeRecord>(seen.node->value));
  if (seen.watermark) {
    HANSA_TRY(const auto watermark, catalog::decode<catalog::ReplicationWatermark>(seen.watermark->value));
    if (watermark.disk == own.disk && watermark.number > own.marks) return DataVerdict::old_copy;
  }
  const bool known = record.disk == own.disk && (record.boot == own.boot || record.boot == own.next);
  return known || seen.node->mod <= own.at ? DataVerdict::current : DataVerdict::old_copy;
}

io::Task<Result<DataVerdict>> check_with_voters(Channels others, std::string prefix, LocalIdentity own,
                                                bool slow_disk) {
  const int factor = slow_disk ? slow_stale_check_factor : 1;
  const io::Duration limit = lease_expiry_timeout * factor;
  io::Duration added_ttl{};
  const auto check = [&] { return check_once(others, prefix, own, stale_check_deadline * factor, &added_ttl); };
  const auto check_while_in_use = [&]() -> io::Task<Result<DataVerdict>> {
    while (true) {
      HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(recheck_interval));
      HANSA_CO_TRY(const DataVerdict verdict, co_await check());
      if (verdict != DataVerdict::in_use) co_return verdict;
    }
  };
  HANSA_CO_TRY(const DataVerdict first, co_await check());
  if (first != DataVerdict::in_use) co_return first;
  // The time of the reads counts too, because a busy etcd would otherwise delay the refusal of a clone.
  auto verdict = co_await io::with_deadline(limit + added_ttl, check_while_in_use());
  if (verdict || verdict.error().code != ErrorCode::timeout) co_return verdict;
  co_return co_await check();
}

}  // namespace hansa::managed_etcd
