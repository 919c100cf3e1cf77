#include "extensions/backup/restore.h"

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

#include "base/io/wait.h"
#include "catalog/jobs/parallel.h"
#include "catalog/plan/member_plan.h"
#include "catalog/plan/placement_plan.h"
#include "catalog/plan/plan_parts.h"
#include "catalog/query/objects.h"
#include "catalog/records/backup_records.h"
#include "catalog/records/format_record.h"
#include "catalog/records/route.h"
#include "extensions/backup/access/review.h"
#include "host/node/components.h"
#include "host/node/node.h"

namespace hansa::backup {
namespace {

constexpr std::size_t restore_id_bytes = 16;
constexpr std::size_t uploads_in_flight = 8;
constexpr std::size_t records_per_commit = 100;
constexpr std::size_t bytes_per_commit = 256 * KiB;
constexpr io::Duration registration_poll_interval = std::chrono::milliseconds(500);

bool is_registry_data(const meta::KeyValue& record) {
  return is_restored(record.key) && record.key != catalog::format_key;
}

Result<void> check_empty(catalog::Snapshot& view, bool on_bucket) {
  HANSA_TRY(const auto unfinished, view.mod_of(catalog::restore_key));
  for (catalog::RecordScan pages(""); unfinished == 0 && !pages.done();) {
    HANSA_TRY(const auto page, pages.next(view));
    if (const auto found = std::ranges::find_if(page, is_registry_data); found != page.end()) {
      return make_error(ErrorCode::wrong_state,
                        "the registry is not empty (it has the record " + found->key +
                            "), and nothing was changed; restore into a new " +
                            (on_bucket ? "storageDriver.rootdirectory" : "storage.rootDirectory"));
    }
  }
  HANSA_TRY(const auto nodes, view.nodes());
  if (!on_bucket || nodes.empty()) return {};
  return make_error(ErrorCode::conflict, "the node at " + nodes.front().record.addresses.peer +
                                             " uses this bucket; stop all nodes for the restore");
}

// Commits the records of one restore. Each commit rewrites the RestoreRecord, so it applies at most once (H8), and a
// later restore ends this one.
class RecordRestorer {
 public:
  explicit RecordRestorer(const RestorePorts& ports)
      : catalog_(ports.node.catalog()), on_bucket_(ports.bucket_routes), run_(ports.random.hex(restore_id_bytes)) {}

  io::Task<Result<void>> begin() {
    catalog::Planner plan = [this](const catalog::Planning& planning) -> Result<catalog::Plan> {
      HANSA_RETURN_IF_ERROR(check_empty(planning.view, on_bucket_));
      catalog::Draft draft(planning.operation);
      // Every registration writes the guard. A node that registers later sees the RestoreRecord.
      for (const std::string_view key : {catalog::address_guard, catalog::restore_key}) {
        HANSA_TRY(const auto mod, planning.view.mod_of(key));
        draft.same(std::string(key), mod);
      }
      draft.put(std::string(catalog::restore_key), own_record(false));
      return std::move(draft).plan();
    };
    HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(plan)));
    HANSA_CO_RETURN_IF_ERROR(co_await catalog_.barrier());
    co_return co_await remove_earlier_records();
  }

  io::Task<Result<void>> put(const std::vector<RecordEntry>& records, std::uint64_t rank_base) {
    std::vector<meta::Put> batch;
    std::size_t bytes = 0;
    const Edit put_batch = [&batch](const catalog::Planning&, catalog::Draft& draft) -> Result<void> {
      for (const meta::Put& record : batch) draft.put(record.key, record.value);
      return {};
    };
    for (const RecordEntry& record : records) {
      HANSA_CO_TRY(auto restored, restored_record(record, rank_base));
      if (!restored.value) continue;
      const std::size_t size = record.key.size() + restored.value->size();
      if (batch.size() == records_per_commit || bytes + size > bytes_per_commit) {
        HANSA_CO_RETURN_IF_ERROR(co_await commit(put_batch, Then::go_on));
        batch.clear();
        bytes = 0;
      }
      bytes += size;
      batch.push_back({.key = record.key, .value = *std::move(restored.value)});
    }
    co_return co_await commit(put_batch, Then::go_on);
  }

  // The other members join later, so too few members are no error.
  io::Task<Result<void>> set_replicas(std::uint64_t replicas) {
    catalog::Planner plan = [replicas](const catalog::Planning& planning) {
      return catalog::plan_set_replicas(planning, replicas, catalog::TooFewMembers::accept);
    };
    HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(plan)));
    co_return {};
  }

  // The download counts hold times of the GC clock, so it continues from the backup. All ages begin now.
  io::Task<Result<void>> finish(std::uint64_t gc_clock_ms, AfterRestore after) {
    const Edit set_clock = [gc_clock_ms](const catalog::Planning& planning, catalog::Draft& draft) -> Result<void> {
      HANSA_TRY(auto tick, catalog::require_tick(planning));
      tick.record.measured_ms = std::max(tick.record.measured_ms, static_cast<std::int64_t>(gc_clock_ms));
      tick.record.past.clear();
      draft.replace(catalog::keys::tick, tick.mod, tick.record);
      return {};
    };
    co_return co_await commit(set_clock, after == AfterRestore::serve ? Then::serve : Then::copy_to_etcd);
  }

 private:
  using Edit = std::function<Result<void>(const catalog::Planning&, catalog::Draft&)>;
  enum class Then : std::uint8_t { go_on, serve, copy_to_etcd };

  catalog::RestoreRecord own_record(bool complete) const {
    catalog::RestoreRecord record;
    record.run = run_;
    record.complete = complete;
    return record;
  }

  io::Task<Result<void>> commit(const Edit& edit, Then then) {
    catalog::Planner plan = [this, &edit, then](const catalog::Planning& planning) -> Result<catalog::Plan> {
      const std::string key(catalog::restore_key);
      HANSA_TRY(const auto stored, planning.view.get(key));
      if (!stored ||
          catalog::decode<catalog::RestoreRecord>(stored->value).value_or(catalog::RestoreRecord{}).run != run_) {
        return make_error(ErrorCode::conflict, "another restore into this registry has taken over");
      }
      catalog::Draft draft(planning.operation);
      HANSA_RETURN_IF_ERROR(edit(planning, draft));
      draft.same(key, stored->mod);
      if (then == Then::serve) draft.remove(key);
      if (then != Then::serve) draft.put(key, own_record(then == Then::copy_to_etcd));
      return std::move(draft).plan();
    };
    HANSA_CO_RETURN_IF_ERROR(co_await catalog_.submit(std::move(plan)));
    co_return {};
  }

  // An interrupted restore may have been of another generation. Its blobs stay, to be reused or collected.
  io::Task<Result<void>> remove_earlier_records() {
    for (catalog::RecordScan pages("", records_per_commit); !pages.done();) {
      HANSA_CO_TRY(auto page, catalog_.read([&pages](catalog::Snapshot& view) { return pages.next(view); }));
      std::erase_if(page, std::not_fn(is_registry_data));
      const Edit remove = [&page](const catalog::Planning&, catalog::Draft& draft) -> Result<void> {
        for (const meta::KeyValue& record : page) draft.remove(record.key);
        return {};
      };
      if (!page.empty()) HANSA_CO_RETURN_IF_ERROR(co_await commit(remove, Then::go_on));
    }
    co_return {};
  }

  catalog::Catalog& catalog_;
  const bool on_bucket_;
  const std::string run_;
};

// Stores blobs without referencing them. They stay because nothing collects garbage during a restore.
class BlobRestorer {
 public:
  BlobRestorer(const RestorePorts& ports, Storage& from, const VerifiedGeneration& verified)
      : ports_(ports), plane_(ports.node.components().plane), from_(from), verified_(verified) {}

  io::Task<Result<void>> put(const std::vector<BlobEntry>& blobs) {
    std::set<std::pair<std::string, oci::Digest>> seen;
    jobs::Step step = [this, &blobs, &seen](std::size_t i) -> io::Task<Result<void>> {
      const BlobEntry& blob = blobs[i];
      if (seen.emplace(store_of(blob), blob.digest).second && !verified_.damaged.contains(blob.digest)) {
        HANSA_CO_TRY(const bool stored, co_await is_stored(blob));
        if (!stored) HANSA_CO_RETURN_IF_ERROR(co_await upload(blob));
      }
      ports_.progress.advance(blob.size);
      co_return {};
    };
    co_return co_await jobs::run_parallel(blobs.size(), uploads_in_flight, std::move(step));
  }

 private:
  std::string store_of(const BlobEntry& blob) const {
    return ports_.bucket_routes ? catalog::store_of(blob.repository, *ports_.bucket_routes) : std::string();
  }

  io::Task<Result<bool>> is_stored(const BlobEntry& blob) {
    if (!ports_.bucket_routes) co_return co_await plane_.is_available(blob.repository, blob.digest);
    // The plane would also accept the copy in another store.
    HANSA_CO_TRY(const auto object, ports_.node.catalog().read(catalog::object_in, store_of(blob), blob.digest));
    co_return object && !object->record.damaged;
  }

  io::Task<Result<void>> upload(const BlobEntry& blob) {
    const std::string id = ports_.random.hex(restore_id_bytes);
    auto stored = co_await stage_and_store(id, blob);
    if (stored) co_return stored;
    co_await clean_up(plane_.discard_staged(id));
    co_return std::move(stored).error().with_context("failed to restore " + from_.location(blob_key(blob.digest)));
  }

  io::Task<Result<void>> stage_and_store(const std::string& id, const BlobEntry& blob) {
    HANSA_CO_TRY(const auto staged, co_await plane_.stage(id, blob.repository, blob.digest.algorithm()));
    HANSA_CO_TRY(const Stream content, co_await from_.get(blob_key(blob.digest)));
    registry::StagedContent::Append whole{.final_digest = blob.digest};
    HANSA_CO_RETURN_IF_ERROR(co_await staged->append(*content, std::move(whole)));
    HANSA_CO_TRY(auto stored, co_await plane_.store(*staged, blob.digest));
    if (!ports_.bucket_routes) co_return {};
    const auto name_object = [&blob](const catalog::Planning& planning) -> Result<catalog::Plan> {
      catalog::Draft draft(planning.operation);
      HANSA_RETURN_IF_ERROR(catalog::compare_tick(planning, draft));
      HANSA_RETURN_IF_ERROR(
          catalog::guard_object(planning, blob.repository, blob.digest, *planning.durability.object, draft));
      return std::move(draft).plan();
    };
    co_return co_await plane_.commit(std::move(stored), {.planner = name_object});
  }

  const RestorePorts& ports_;
  registry::BlobPlane& plane_;
  Storage& from_;
  const VerifiedGeneration& verified_;
};

}  // namespace

io::Task<Result<void>> await_empty_registry(RestorePorts ports) {
  for (io::Duration waited{};; waited += registration_poll_interval) {
    HANSA_CO_RETURN_IF_ERROR(co_await ports.node.catalog().barrier());
    auto empty = ports.node.catalog().read(check_empty, ports.bucket_routes.has_value());
    if (empty || empty.error().code != ErrorCode::conflict || waited >= stopped_nodes_wait) co_return empty;
    if (waited == io::Duration::zero()) ports.progress.begin("waiting, because " + empty.error().message, 0);
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(registration_poll_interval));
  }
}

io::Task<Result<void>> restore(RestorePorts ports, Destination& from, const VerifiedGeneration& verified,
                               AfterRestore after, Credentials credentials) {
  const Generation& generation = verified.generation;
  RecordRestorer records(ports);
  BlobRestorer blobs(ports, from.storage(), verified);
  HANSA_CO_RETURN_IF_ERROR(co_await records.begin());
  ports.progress.begin("restoring", generation.contents.bytes);
  // The records are in key order, so each tag follows its manifest and is visible (H13).
  for (const oci::Digest& digest : generation.segments) {
    HANSA_CO_TRY(const Segment segment, co_await from.read_segment(digest));
    HANSA_CO_RETURN_IF_ERROR(co_await blobs.put(segment.blobs));
    HANSA_CO_RETURN_IF_ERROR(co_await records.put(segment.records, verified.rank_base));
  }
  if (credentials == Credentials::suspend) {
    ports.progress.begin("suspending access", 0);
    HANSA_CO_RETURN_IF_ERROR(co_await suspend_grants(ports.node.catalog()));
  }
  if (after == AfterRestore::copy_to_etcd) {
    HANSA_CO_RETURN_IF_ERROR(co_await records.set_replicas(verified.replicas.value_or(catalog::all_replicas)));
  }
  co_return co_await records.finish(generation.contents.gc_clock_ms, after);
}

}  // namespace hansa::backup
