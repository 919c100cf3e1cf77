// A LoginFeature connects one way of logging in to the server. server::Logins owns the features.
#pragma once

#include <vector>

#include "api/route.h"
#include "auth/audit.h"
#include "auth/method.h"
#include "auth/settings.h"
#include "base/log.h"
#include "config/config.h"
#include "io/asio/event_loops.h"
#include "io/clock.h"
#include "io/random.h"
#include "metrics/server_metrics.h"
#include "node/node.h"

namespace hansa::server {

// The referenced objects outlive every feature. The node has started.
struct LoginPorts {
  io::Clock& clock;
  io::Random& random;
  io::asio::EventLoops& loops;
  Logger& log;
  auth::Audit audit;
  node::Node& node;
  const auth::UserDirectory& users;
};

// All methods but add_numbers() are called on the main thread and may block.
class LoginFeature {
 public:
  virtual ~LoginFeature() = default;
  // Adds this feature's methods to `settings`, at the start and on every reload. An error ends the start, or makes the
  // reload keep all previous settings. Running requests may still use the methods of an earlier call.
  virtual Result<void> configure(const config::Config& config, auth::AuthSettings& settings) = 0;
  // Called after configure() has succeeded for all features. Only now may this feature's routes change their behaviour.
  virtual void commit() {}
  // Called once, after the first configure().
  virtual std::vector<api::Route> routes() { return {}; }
  // Called on any event loop.
  virtual void add_numbers(metrics::NodeNumbers& /*numbers*/) const {}
  // Ends background work. All requests have ended, and the node and the event loops still run. The feature and its
  // methods are destroyed after the loops have stopped, and before the loops and the node are destroyed.
  virtual void stop() {}
};

}  // namespace hansa::server
