// LoginRequirement follows the cluster's record that logins are required, and sets it once all members have logins
// (extensions/accounts/login_requirement.h).
//
// Thread safety: is_set() may be called from any thread. `node` and `log` must outlive the object.
#pragma once

#include <atomic>

#include "base/log.h"
#include "cluster/membership/membership.h"
#include "host/node/node.h"

namespace hansa::server {

class LoginRequirement {
 public:
  LoginRequirement(node::Node& node, Logger& log) : node_(node), log_(log) {}

  Result<void> refresh();  // Reads the local view.
  // Keeps both up to date until the task is cancelled.
  io::Task<void> run(const cluster::Membership& members);
  bool is_set() const { return set_; }

 private:
  node::Node& node_;
  Logger& log_;
  std::atomic<bool> set_ = false;
};

}  // namespace hansa::server
