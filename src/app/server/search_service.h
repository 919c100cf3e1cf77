// Connects zot's extension endpoints (api/search) to the node and to the configuration.
//
// Thread safety: call it on the main thread. It must outlive the routes that it returns.
#pragma once

#include <vector>

#include "base/mutex.h"
#include "extensions/search/api/server_info.h"
#include "extensions/trust/verifier.h"
#include "host/api/route.h"
#include "host/config/config.h"
#include "host/node/node.h"

namespace hansa::server {

class SearchService {
 public:
  std::vector<api::Route> routes(node::Node& node, trust::Verifier* verifier, const config::Config& config);
  // Updates what mgmt reports. Call it after a reload has applied the login settings.
  void configure(const config::Config& config);

 private:
  Mutex mutex_;
  api::search::ServerInfo info_ HANSA_GUARDED_BY(mutex_);
};

}  // namespace hansa::server
