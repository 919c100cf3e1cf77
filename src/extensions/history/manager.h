// Manager turns on the history of a catalog, knows how long content is kept and who owns it, and ends what is too old.
// A *hold* is an entry's claim on the image that a tag has lost, which keeps it restorable (docs/design/history.md).
//
// Thread safety: all methods may be called concurrently. The catalog must outlive the object, and none of its calls may
// be in progress when the object is destroyed.
#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/mutex.h"
#include "catalog/catalog.h"
#include "catalog/plan/plan_history.h"
#include "catalog/query/history.h"
#include "extensions/history/admission.h"
#include "extensions/history/owners.h"
#include "extensions/history/settings.h"
#include "extensions/history/shortening.h"

namespace hansa::history {

class Manager final : public Service {
 public:
  Manager(catalog::Catalog& catalog, const Settings& settings);
  ~Manager() override { catalog_.set_history(nullptr); }

  void set_owners(const Owners& owners) override { owners_ = &owners; }
  io::Task<Result<void>> forget(std::string name_space, Fence fence) override;
  const Settings& settings() const override { return settings_; }
  Result<std::vector<std::string>> warnings_of(catalog::Snapshot& view, const std::string& name_space) const override;
  Result<void> admit(catalog::Snapshot& view, const oci::RepositoryName& repository, bool adds_manifest) const override;
  std::uint64_t changes_ended_early() const override { return ended_early_; }
  void set_targets(Targets& targets) override { targets_ = &targets; }
  Targets* targets() const override { return targets_; }
  void set_upstreams(FindUpstreams find) override { find_upstreams_ = std::move(find); }
  std::vector<std::string> upstreams_of(const oci::RepositoryName& repository) const {
    return find_upstreams_ ? find_upstreams_(repository) : std::vector<std::string>();
  }
  // Writes a line to `log` for each change that this node commits from now on. `log` may be null.
  void set_audit(Logger* log) { audit_ = log; }
  // Sets the log for the warnings about limits.
  void set_log(Logger& log) { log_ = &log; }

  catalog::Catalog& catalog() const { return catalog_; }
  // Returns how long the replaced and deleted images of the repository are kept.
  Result<io::Duration> keep_time(catalog::Snapshot& view, const oci::RepositoryName& repository) const override;
  Result<bool> is_owner(catalog::Snapshot& view, const auth::Access& who, std::string_view scope) const;
  // Fails with ErrorCode::too_many if a restore may not make another change. A writer has the limit of a push, so that
  // no flood of changes can use up what an owner needs to undo it.
  Result<void> check_restore_limit(catalog::Snapshot& view, const oci::RepositoryName& repository, bool is_owner) const;

  // Ends the holds that are older than the time in force, and the oldest ones where a limit is reached or this node has
  // a shortage. Then drops the entries that keep nothing and are too old or too many. Several nodes may do so at once.
  io::Task<Result<void>> trim(Shortage shortage = {});

 private:
  using Select = std::function<Result<std::vector<std::string>>(catalog::Snapshot&)>;
  using PlanFor = std::function<Result<catalog::Plan>(const catalog::Planning&, std::span<const std::string>)>;
  io::Task<Result<void>> commit_until_none_selected(Select select, PlanFor plan_for);
  Result<std::vector<std::string>> expired_holds(catalog::Snapshot& view, std::string& after) const;
  Result<Terms> terms_of(catalog::Snapshot& view, std::string_view scope) const;
  Result<std::vector<LimitUse>> near_limits(catalog::Snapshot& view, const Shortage& shortage) const;
  void warn_once(const std::vector<LimitUse>& near);
  io::Task<Result<void>> shorten(const LimitUse& reached);
  io::Task<Result<void>> shorten_at_limits(Shortage shortage);
  void audit(const catalog::ActivityRecord& entry) const;

  catalog::Catalog& catalog_;
  const Settings settings_;
  const Admission admission_{settings_};
  const catalog::HistoryRules rules_;
  Targets* targets_ = nullptr;
  FindUpstreams find_upstreams_;
  std::atomic<const Owners*> owners_ = nullptr;
  std::atomic<Logger*> audit_ = nullptr;
  std::atomic<Logger*> log_ = nullptr;
  std::array<std::atomic<std::int64_t>, 2> trims_until_search_{};  // By catalog::EntryKind, without `keeping`.
  std::atomic<std::uint64_t> ended_early_ = 0;
  Mutex mutex_;
  std::set<std::pair<std::string, LimitUse::Kind>> warned_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::history
