// What the parts of a mirror share. Private to this module.
//
// Thread safety: all methods are thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "extensions/mirror/failing_items.h"
#include "extensions/mirror/mirror.h"
#include "extensions/mirror/name_resolution.h"
#include "store/blob/chain/chains.h"

namespace hansa::mirror {

// A repository at an upstream, and the local repository that mirrors it.
struct MirroredRepository {
  std::shared_ptr<const Upstream> upstream;
  oci::RepositoryName local;
  upstream::Source source;

  upstream::Client& client() const { return *upstream->client; }
  const std::string& name() const { return upstream->client->name(); }
  bool has_address(const std::string& address) const { return upstream->has_address(address); }
  catalog::KindClaim claim() const { return claim_of(*upstream, local); }
};

class Context {
 public:
  Context(Ports given, const std::string& secret);

  const Ports ports;
  const std::string id;  // Of this registry in upstream::Via. All members have the same.

  // Of the blobs that the members are downloading.
  chain::Chains chains{ports.clock, ports.log, ports.catalog.peer_records()};
  FailingItems failing{ports.clock, ports.log, std::bind_front(&Context::spawn, this, "failing mirror items")};

  void set_upstreams(Upstreams upstreams);
  std::shared_ptr<const Upstreams> upstreams() const;
  bool has_upstreams() const { return has_upstreams_.load(std::memory_order_relaxed); }  // Takes no lock.

  // Applies resolve_name() to the current rules and this node's view. No rule reaches a hosted repository
  // unless the site is a primary.
  Result<Resolution> resolve(const oci::RepositoryName& name) const;
  Result<Resolution> resolve(const oci::RepositoryName& name, const catalog::NameState& state) const;
  // Returns the current rule for `target`, or null if a push, a namespace or a reload has ended its reach. Work that
  // has waited is then skipped.
  std::shared_ptr<const Upstream> current_rule(const MirroredRepository& target) const;
  // Fails if the target is a polling rule's and the registry is read-only. A pull then gets the manifest from memory.
  Result<void> require_storable(const MirroredRepository& target) const;
  // Returns the target with the guard of make_send_guard(). Every target must be made here.
  MirroredRepository make_target(std::shared_ptr<const Upstream> rule, oci::RepositoryName local,
                                 upstream::Source source) const;

  // Call it once, before anything is spawned.
  void set_scope(io::TaskScope& scope) {
    scope_ = &scope;
    chains.run(scope);
  }
  // Runs a task that outlives the request that needs it. `name` must be a string literal.
  void spawn(std::string_view name, std::function<io::Task<void>()> make_task);

  void count(const std::string& upstream, std::uint64_t Counters::* counter, std::uint64_t amount = 1);
  // Counts and logs a failure of an upstream. Ignores ErrorCode::not_found, cancellation and withheld requests.
  void note_failure(const MirroredRepository& target, const Error& error);
  // Adds an item to `failing`, with the error as its reason, for as long as the target's rule reaches it. Removes the
  // item instead if the error says nothing about the upstream or its content.
  void note_failing(const MirroredRepository& target, const Error& error, FailingItem item);
  std::map<std::string, Counters> counters() const;

 private:
  io::TaskScope* scope_ = nullptr;
  std::atomic<bool> has_upstreams_ = false;
  mutable Mutex mutex_;
  std::shared_ptr<const Upstreams> upstreams_ HANSA_GUARDED_BY(mutex_) = std::make_shared<const Upstreams>();
  std::map<std::string, Counters> counters_ HANSA_GUARDED_BY(mutex_);
};

// Returns true if an upstream has given an answer that cannot be used, and would give the same again. Wrong bytes do
// not count, because they may have been damaged on the way.
bool is_permanent(const Error& error);

// Returns true if the local store is full or has failed.
inline bool is_store_failure(const Error& error) {
  return error.code == ErrorCode::out_of_space || error.code == ErrorCode::io;
}

// Returns true for the error of Context::require_storable().
inline bool is_read_only_refusal(const Error& error) {
  return error.code == ErrorCode::unavailable && error.cause == ErrorCause::wrong_mode;
}

// Returns the ids as one string, for use in keys.
std::string joined(const upstream::Via& via);

}  // namespace hansa::mirror
