// Site runs one node's part in the exchange of access: its links to the other sites, and its answers to theirs.
// docs/reference/openapi.yaml describes the JSON results.
//
// The coroutines fail like catalog::Catalog.
//
// Thread safety: use it on one executor, except for health() and may_be_paired().
#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/scope.h"
#include "base/mutex.h"
#include "extensions/sites/link.h"

namespace hansa::sites {

// How often a secondary stores the time of its copy. After a restart, the age can be too high by this much.
inline constexpr io::Duration copy_time_precision = std::chrono::minutes(5);

struct Health {
  bool is_primary = false;
  std::uint64_t epoch = 0;  // 0 if the site is not paired.
  std::optional<std::int64_t> copy_age_seconds = {};
  std::vector<std::string> problems = {};
};

class Site {
 public:
  explicit Site(Ports ports) : ports_(std::move(ports)), index_(ports_.store, ports_.catalog) {}

  // Starts the background tasks. Close `tasks` before this object is destroyed.
  void start(io::TaskScope& tasks);
  const Ports& ports() const { return ports_; }

  // Answers another site (protocol.h). Fails with ErrorCode::denied unless the request has a valid credential.
  // `request` must outlive the task.
  io::Task<Result<Json>> answer(const Json& request);

  // Returns what this node knew at most a second ago. It may be called on any thread.
  Health health() const;
  bool may_be_paired() const { return may_be_paired_; }
  // Reports what the links have last seen, and also answers while the metadata store is unavailable.
  io::Task<Result<Json>> status();
  // Asks all sites now. A site that does not answer is not equal.
  io::Task<Result<Json>> compare();
  // Makes this site the primary. Without `force`, it fails with ErrorCode::wrong_state if that is known to lose access.
  io::Task<Result<void>> promote(bool force);

 private:
  io::Task<Result<void>> await_pairing();
  io::Task<void> run(io::TaskScope& tasks);
  void supervise(io::TaskScope& tasks);
  io::Task<void> run_link(std::string site);
  io::Task<Result<void>> draw_consequences();
  io::Task<Result<void>> record_copy();
  io::Task<Result<void>> check_promotion(Pairing pairing);
  io::Task<Json> compare_with(std::string site);

  const Link* link_to(const std::string& site) const;  // Null until its task has started.
  std::optional<io::BootTime> copied_at(const Pairing& pairing) const;
  bool is_settled(const Pairing& pairing);
  SiteState state_for(const Pairing& pairing, const Json& request);
  Health health_of(const std::optional<Pairing>& pairing) const;
  std::string problem_with(const std::string& site) const;
  Json describe(const Pairing& pairing, const Member& member) const;

  const Ports ports_;
  EntryIndex index_;
  std::map<std::string, Link> links_;
  std::atomic<bool> may_be_paired_ = true;
  io::BootTime next_unknown_join_ = {};
  bool is_drawing_ = false;
  std::string drawing_error_;
  mutable Mutex mutex_;
  Health health_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::sites
