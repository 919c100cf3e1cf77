// PullExchange gives paired sites each other's last pulls (docs/design/sites.md). Retention fetches those of one
// repository before it removes anything by them. One node also follows the changes, so that they outlive a lost site.
//
// Thread safety: may be used on any executor. The ports and the counters must outlive it.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <memory>

#include "extensions/push_mirror/paired/messages.h"
#include "extensions/push_mirror/paired/site_login.h"
#include "extensions/push_mirror/rule.h"
#include "registry/maintenance/stats/counters.h"

namespace hansa::push_mirror {

inline constexpr std::size_t pull_records_per_answer = 200;
// A pull is dropped if its image has not arrived yet, and a restore can repeat a site's revisions. All pulls are
// therefore fetched again after this time.
inline constexpr io::Duration full_pull_exchange_interval = std::chrono::days(1);

class PullExchange {
 public:
  using Site = upstream::remote::TargetRegistry;
  using Connect = std::function<Result<std::unique_ptr<Site>>(const upstream::Settings&)>;

  PullExchange(Ports ports, const maintenance::Counters& counters, Connect connect)
      : ports_(std::move(ports)), counters_(counters), connect_(std::move(connect)) {}

  // Fails with ErrorCode::unavailable if this site cannot record its own pulls.
  io::Task<Result<PullsAnswer>> answer(PullsQuestion question);
  // See maintenance::SitePulls::fetch().
  io::Task<Result<void>> fetch(oci::RepositoryName repository, io::BootTime since);
  // Runs until the task is cancelled.
  io::Task<void> follow();

 private:
  struct Position {
    catalog::Revision revision = 0;
    io::MonotonicTime began = {};  // When `revision` last started from 0.
  };
  Result<std::unique_ptr<Site>> connect(const sites::Pairing& pairing, const sites::Member& peer) const;
  // With `asked`, it fails if `site` is paired with a site outside that group.
  io::Task<Result<void>> copy_pulls(Site& site, PullsQuestion question, const sites::Group* asked = nullptr);
  io::Task<Result<void>> copy_changes(Site& site, Position& position);

  const Ports ports_;
  const maintenance::Counters& counters_;
  const Connect connect_;
  Mutex mutex_;
  std::optional<std::pair<io::BootTime, Error>> last_failure_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::push_mirror
