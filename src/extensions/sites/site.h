// Site is what one node knows of its own role and of the other sites. It exchanges states with them, and runs the
// follower at a standby.
//
// Thread safety: use it on one executor, except where a method says otherwise. The tasks fail like Link and Catalog.
#pragma once

#include <atomic>
#include <chrono>
#include <optional>
#include <string>

#include "base/io/scope.h"
#include "extensions/sites/answers.h"
#include "extensions/sites/copy/repair.h"
#include "extensions/sites/links.h"
#include "extensions/sites/membership.h"
#include "extensions/sites/state/pending_fence.h"
#include "extensions/sites/switch_timeout.h"

namespace hansa::sites {

inline constexpr io::Duration state_interval = std::chrono::seconds(3);
// How long a start, a status and a forced promotion wait for the other sites.
inline constexpr io::Duration max_state_wait = std::chrono::seconds(3);

class Site {
 public:
  explicit Site(Ports ports) : ports_(std::move(ports)) {}

  // Asks the other sites whether this one may still serve, and starts the background tasks. Close `tasks`
  // before this object is destroyed.
  io::Task<Result<void>> start(io::TaskScope& tasks);

  // These five may be called on any thread.
  const Ports& ports() const { return ports_; }
  Links& links() { return links_; }
  PendingFence& fence() { return fence_; }
  // Returns the latest status, which is about state_interval old. Before the first one, only `healthy` is set.
  answers::SiteStatus last_status() const;
  std::string closed_reason() const;  // See server::Endpoints::closed_reason.

  Result<SiteState> state() const;  // It is empty without a pairing.
  // Calls join_sites(). A node that was ready stays so until the call returns.
  io::Task<Result<void>> join(std::string invitation, Member own, JoinOptions options);
  // Updates the stored pairing from another site's state (see learn()). A fence takes effect even if the commit fails.
  io::Task<Result<void>> receive(SiteState other);
  // Exchanges states with one site, and returns the state of that site. Fails if it has unpaired this one.
  io::Task<Result<SiteState>> ask(std::string site);
  // Exchanges states with all sites now. The result lists each unreachable site as a problem.
  io::Task<Result<answers::SiteStatus>> status();

 private:
  io::Task<Result<SiteState>> exchange_with(Link link);
  io::Task<Result<void>> exchange_states();  // The periodic step. It also works without the metadata store.
  io::Task<Result<void>> watch_role(io::TaskScope& tasks);
  io::Task<void> follow();
  io::Task<void> repair();

  const Ports ports_;
  Links links_{ports_};
  PendingFence fence_{ports_.catalog, ports_.log};
  SwitchTimeout switch_timeout_{ports_};
  BlobRepair repair_{ports_, links_};
  std::atomic<bool> stays_ready_ = false;
  std::string term_at_start_;
  bool has_periodic_work_ = false;
  mutable Mutex mutex_;
  answers::SiteStatus status_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::sites
