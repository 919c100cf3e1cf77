// PullEditor changes the pull statistics of one repository within one commit
// (catalog/records/pull_records.h). It reads and writes only the pages that a change concerns.
//
// Thread safety and errors: as for the Snapshot of the planning, which must outlive the editor.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "catalog/plan/plan_parts.h"
#include "catalog/records/pull_records.h"

namespace hansa::catalog {

inline constexpr std::size_t pull_entry_overhead = 80;    // Upper bound on the JSON bytes per count, without its key.
inline constexpr std::size_t pull_record_overhead = 256;  // JSON bytes per record, for the format and the operation id.

// Returns true if the repository has the tag or manifest. `reference` is a key of PullCounts.
Result<bool> reference_exists(Snapshot& view, const oci::RepositoryName& name, const std::string& reference);

class PullEditor {
 public:
  static Result<PullEditor> open(const Planning& planning, const oci::RepositoryName& name);

  // Return upper bounds on what finish() would write now.
  std::size_t writes() const { return writes_; }
  std::size_t bytes() const { return bytes_; }

  void mark_site_pulls() { stats_.record.has_site_pulls = true; }
  Result<PullCount> count_of(const std::string& reference);
  Result<void> add(const std::string& reference, const PullCount& count);
  // Removes the entries of content that cannot come back from the first page after the key `after`. Returns the key of
  // that page, or empty text if there is none.
  Result<std::string> sweep_page(const std::string& after);

  Result<void> finish(Draft& draft) &&;

 private:
  struct Page {
    PullPageRecord record;
    bool changed = false;
  };

  PullEditor(const Planning& planning, oci::RepositoryName name) : planning_(planning), name_(std::move(name)) {}
  Result<Page*> load(const meta::KeyValue& stored);
  Result<Page*> page_of(const std::string& id);
  Result<void> add_to_page(const std::string& id, const PullCount& count);
  void mark_changed(Page& page);
  void put_split(const std::string& key, PullPageRecord page, Draft& draft) const;

  const Planning& planning_;
  oci::RepositoryName name_;
  Stored<StatsRecord> stats_;
  std::map<std::string, Page> pages_;  // By key.
  std::size_t writes_ = 1;
  std::size_t bytes_ = pull_record_overhead;
};

}  // namespace hansa::catalog
