// Site is what one node knows of its own role and of the other sites. It exchanges states with them, and runs the
// follower at a standby. docs/reference/openapi.yaml describes the status.
//
// Thread safety: use it on one executor, except where a method says otherwise. The tasks fail like Link and Catalog.
#pragma once

#include <atomic>
#include <chrono>
#include <map>
#include <optional>
#include <string>

#include "base/io/scope.h"
#include "extensions/sites/copy/repair.h"
#include "extensions/sites/links.h"

namespace hansa::sites {

inline constexpr io::Duration state_interval = std::chrono::seconds(3);
// How long a start, a status and a forced promotion wait for the other sites.
inline constexpr io::Duration max_state_wait = std::chrono::seconds(3);

class Site {
 public:
  explicit Site(Ports ports) : ports_(std::move(ports)) {}

  // Asks the other sites for the epoch if this one is the primary, and starts the background tasks. Close `tasks`
  // before this object is destroyed.
  io::Task<Result<void>> start(io::TaskScope& tasks);

  // These five may be called on any thread. The role lags the view briefly, and is Role::primary without a pairing.
  const Ports& ports() const { return ports_; }
  Links& links() { return links_; }
  Role role() const { return role_; }
  Json last_status() const;           // It is about state_interval old. Before the first one, it has only "healthy".
  std::string closed_reason() const;  // See server::Endpoints::closed_reason.

  Result<SiteState> state() const;  // It is empty without a pairing.
  // Calls join_sites(). A node that was ready stays so until the call returns.
  io::Task<Result<void>> join(std::string invitation, Member own, bool replace);
  // Takes what another site has said about itself. See learn().
  io::Task<Result<void>> receive(SiteState other);
  // Exchanges states with one site, and returns that site's.
  io::Task<Result<SiteState>> ask(std::string site);
  // Asks all sites now. One that does not answer is a problem in the result.
  io::Task<Result<Json>> status();

 private:
  io::Task<Result<void>> watch_role(io::TaskScope& tasks);
  io::Task<Result<void>> follow();
  io::Task<Result<void>> repair();

  const Ports ports_;
  Links links_{ports_};
  BlobRepair repair_{ports_, links_};
  std::atomic<Role> role_ = Role::fenced;
  std::atomic<bool> stays_ready_ = false;
  bool has_periodic_work_ = false;
  mutable Mutex mutex_;
  Json status_ HANSA_GUARDED_BY(mutex_);
};

// Returns the keys of the settings that differ.
std::vector<std::string> differing_files(Files own, const Files& other);

}  // namespace hansa::sites
