// Tracks how much of a shared resource each client uses, and prevents one client or a few clients from exhausting it.
// Only clients with nonzero usage are stored, so memory is bounded by the size of the resource.
//
// Thread safety: none. Use the lock that protects the resource.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

namespace hansa {

// Returns the default limit for one client, which is three quarters of `total` and at least 1. The limit is generous
// because a whole build farm may share one address.
constexpr std::size_t default_client_quota(std::size_t total) {
  const std::size_t quota = total - total / 4;
  return quota < 1 ? 1 : quota;
}

// An empty client name means that the client is unknown. Its usage is neither counted nor limited.
class PerClientQuota {
 public:
  // `limit` is the maximum for one client. If it is 0, nothing is counted or limited.
  //
  // `total` is the size of the resource, or 0 to enforce only `limit`. A client may use default_client_quota() of what
  // the other clients leave free, so that some remains for a new client. For example, if `total` is 100 and the others
  // use 60, a client may use 30. If `limit` exceeds default_client_quota(total), a client may use all that is free.
  explicit PerClientQuota(std::size_t limit, std::size_t total = 0) : limit_(limit), total_(total) {}

  // Acquires `count` units. Returns false and changes nothing if the client would exceed its quota.
  [[nodiscard]] bool take(std::string_view client, std::size_t count = 1);
  // Records `count` units even if they exceed the quota. Use it for existing usage that cannot be revoked.
  void add(std::string_view client, std::size_t count = 1);
  // Releases `count` units. REQUIRES: the client acquired them with take() or add().
  void release(std::string_view client, std::size_t count = 1);

  std::size_t limit() const { return limit_; }
  std::size_t usage(std::string_view client) const;
  std::size_t client_count() const { return held_.size(); }

 private:
  bool is_tracked(std::string_view client) const { return limit_ != 0 && !client.empty(); }

  std::size_t quota_for(std::size_t held) const;  // Returns the current quota of a client that uses `held` units.

  std::size_t limit_;
  std::size_t total_;
  std::size_t taken_ = 0;                                 // Sum over all clients.
  std::map<std::string, std::size_t, std::less<>> held_;  // Usage by client. Values are never 0.
};

}  // namespace hansa
