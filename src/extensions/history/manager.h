// Manager turns on the history of a catalog, knows how long content is kept and who owns it, and ends what is too old.
//
// Thread safety: all methods may be called concurrently. The catalog must outlive the object, and none of its calls may
// be in progress when the object is destroyed.
#pragma once

#include <atomic>
#include <functional>
#include <span>
#include <string>
#include <vector>

#include "base/log.h"
#include "catalog/catalog.h"
#include "catalog/plan/plan_history.h"
#include "catalog/query/history.h"
#include "extensions/history/owners.h"
#include "extensions/history/settings.h"

namespace hansa::history {

// The restores of an owner may go up to this multiple of Settings::max_kept_changes.
inline constexpr std::uint64_t owner_restore_factor = 3;

class Manager final : public Service {
 public:
  Manager(catalog::Catalog& catalog, const Settings& settings);
  ~Manager() override { catalog_.set_history(nullptr); }

  void set_owners(const Owners& owners) override { owners_ = &owners; }
  io::Task<Result<void>> forget(std::string name_space) override;
  void set_targets(Targets targets) override { targets_ = std::move(targets); }
  // Writes a line to `log` for each change that this node commits from now on. `log` may be null.
  void set_audit(Logger* log) { audit_ = log; }

  catalog::Catalog& catalog() const { return catalog_; }
  Result<io::Duration> keep_time(catalog::Snapshot& view, const oci::RepositoryName& repository) const;
  Result<bool> is_owner(catalog::Snapshot& view, const auth::Access& who, std::string_view scope) const;
  // Fails with ErrorCode::too_many if a restore may not replace another tag. A writer has the limit of a push, so that
  // no flood of changes can use up what an owner needs to undo it.
  Result<void> check_restore_limit(catalog::Snapshot& view, const oci::RepositoryName& repository, bool is_owner) const;
  std::vector<std::string> targets_of(const oci::RepositoryName& repository) const {
    return targets_ ? targets_(repository) : std::vector<std::string>();
  }

  // Ends the holds that are older than the time in force, and then drops the entries that keep nothing and are too old
  // or too many. Several nodes may do so at once.
  io::Task<Result<void>> trim();

 private:
  using Select = std::function<Result<std::vector<std::string>>(catalog::Snapshot&)>;
  using PlanFor = std::function<Result<catalog::Plan>(const catalog::Planning&, std::span<const std::string>)>;
  io::Task<Result<void>> until_none(Select select, PlanFor plan_for);
  Result<std::vector<std::string>> expired_holds(catalog::Snapshot& view, std::string& after) const;
  void audit(const catalog::ActivityRecord& entry) const;

  catalog::Catalog& catalog_;
  const Settings settings_;
  const catalog::HistoryRules rules_;
  Targets targets_;
  std::atomic<const Owners*> owners_ = nullptr;
  std::atomic<Logger*> audit_ = nullptr;
};

}  // namespace hansa::history
