// Helpers shared by the planners: a commit builder, and checks of the tick, the receipts and the conflict keys.
#pragma once

#include <algorithm>
#include <iterator>
#include <string>
#include <vector>

#include "catalog/plan/plan.h"
#include "catalog/plan/record_writes.h"

namespace hansa::catalog {

// Builds one commit and counts its size. REQUIRES: each key is written at most once.
class Draft {
 public:
  explicit Draft(const std::string& operation) { commit_.operation = operation; }

  // Requires that `key` still has mod revision `mod`, or is absent if `mod` is 0.
  Draft& same(std::string key, Revision mod) {
    commit_.compares.push_back({std::move(key), mod, meta::Compare::Field::mod});
    return *this;
  }
  Draft& same_create(std::string key, Revision create) {
    commit_.compares.push_back({std::move(key), create, meta::Compare::Field::create});
    return *this;
  }
  Draft& put(std::string key, std::string value, meta::LeaseId lease = 0) {
    bytes_ += key.size() + value.size();
    commit_.puts.push_back({std::move(key), std::move(value), lease});
    return *this;
  }
  // These three work like put_record(), replace_record() and erase_record().
  template <HasCodec Record>
  Draft& put(std::string key, const Record& record, meta::LeaseId lease = 0) {
    return put(std::move(key), Record::codec.write(record, commit_.operation), lease);
  }
  template <HasCodec Record>
  Draft& replace(std::string_view key, Revision expected, const Record& record, meta::LeaseId lease = 0) {
    return same(std::string(key), expected).put(std::string(key), record, lease);
  }
  Draft& erase(const std::string& key, Revision expected) { return same(key, expected).remove(key); }
  Draft& remove(std::string key) {
    bytes_ += key.size();
    commit_.deletes.push_back(std::move(key));
    return *this;
  }
  // Adds the compares and writes of `other`, which must have the same operation.
  Draft& add(Draft other) {
    std::ranges::move(other.commit_.compares, std::back_inserter(commit_.compares));
    std::ranges::move(other.commit_.puts, std::back_inserter(commit_.puts));
    std::ranges::move(other.commit_.deletes, std::back_inserter(commit_.deletes));
    bytes_ += other.bytes_;
    return *this;
  }
  std::size_t bytes() const { return bytes_; }
  std::size_t writes() const { return commit_.puts.size() + commit_.deletes.size(); }
  // See Plan::cause.
  Plan plan(std::string_view cause = {}) && { return Plan{std::move(commit_), std::nullopt, false, cause}; }

 private:
  meta::Commit commit_;
  std::size_t bytes_ = 0;
};

std::int64_t wall_ms(const Planning& planning);

// Returns the tick record. Fails with ErrorCode::unavailable before bootstrap.
Result<Stored<TickRecord>> require_tick(const Planning& planning);

// Returns the layout. Fails with ErrorCode::unavailable before bootstrap.
Result<Stored<ClusterLayout>> require_layout(const Planning& planning);

// Makes the commit fail if a new tick begins first.
Result<void> compare_tick(const Planning& planning, Draft& draft);

// Returns the "node#disk" of each valid receipt, and adds compares on the tick, the layout and those nodes. Fails with
// ErrorCode::conflict if there are fewer valid receipts than the write quorum (H1, H4), or if they are all from one
// zone although another zone has an active member.
Result<std::vector<std::string>> count_receipts(const Planning& planning, const std::vector<ReplicaReceipt>& receipts,
                                                Draft& draft);

// Makes the commit safe to reference `digest` in repository `name` while the object sweeper runs: the commit either
// writes the object record, or compares it and a record that has referenced the digest since it was written. Adds at
// most 4 compares and 2 writes. See ObjectSource for the errors. The caller must also compare the tick (H8).
Result<void> guard_object(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                          const ObjectSource& source, Draft& draft);

// Creates the repository record if there is none.
Result<void> create_repository_if_absent(const Planning& planning, const oci::RepositoryName& name, Draft& draft);

// Compares the delete guard, creating it if it is absent, and writes the push guard without comparing it.
Result<void> add_push_guards(const Planning& planning, const oci::RepositoryName& name, Draft& draft);

// Compares both guards and writes the delete guard.
Result<void> add_delete_guards(const Planning& planning, const oci::RepositoryName& name, Draft& draft);

// Replaces a manifest record with a tombstone. See ManifestTombstone::swept.
Result<void> draft_tombstone(const Planning& planning, const oci::RepositoryName& name, const oci::Digest& digest,
                             Stored<ManifestRecord> manifest, bool swept, Draft& draft);
// Fails with ErrorCode::unavailable while the repository has unloaded parents, whose references are unknown (H15).
Result<void> require_loaded(const Planning& planning, const oci::RepositoryName& name);

}  // namespace hansa::catalog
