// Mirroring turns `extensions.sync` into the upstreams of a node, at the start and at each reload. It owns the HTTP
// client of the upstreams, which exists only once there is an upstream, and counts their requests.
//
// Thread safety: use it on the main thread. requests(), is_public() and use_of() may be called from any
// thread. Destroy it after the node and before the event loops.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "base/io/asio/event_loops.h"
#include "base/io/http_client.h"
#include "base/mutex.h"
#include "extensions/mirror/settings.h"
#include "extensions/mirror/setup/config.h"
#include "host/config/config.h"
#include "host/server/extension.h"
#include "registry/maintenance/options.h"

namespace hansa::server {

class Mirroring {
 public:
  explicit Mirroring(SystemPorts ports);
  ~Mirroring();

  // Prepares the upstreams, which reads their certificates and credentials. An upstream whose settings are unchanged
  // keeps its tokens and its rate limit. After an error, the previous upstreams stay.
  Result<void> configure(const config::Sync& sync);
  // Records which repositories anonymous clients may read.
  void set_access(const config::Http& http);

  bool is_public(const oci::RepositoryName& repository) const;
  maintenance::MirrorUse use_of(const oci::RepositoryName& repository) const;
  const mirror::Upstreams& upstreams() const { return upstreams_; }

  using Requests = std::map<std::pair<std::string, std::string>, std::uint64_t>;  // By method and status code.
  std::map<std::string, Requests> requests() const;                               // By the upstream's name.

 private:
  class CountingClient;
  Result<std::shared_ptr<const mirror::Upstream>> make_upstream(const config::SyncRegistry& registry);
  io::HttpClient& client_for(const std::string& upstream);

  const SystemPorts ports_;
  std::unique_ptr<io::HttpClient> http_;
  mutable Mutex mutex_;
  // By the upstream's name. Entries are never removed, because a download can outlast a reload.
  std::map<std::string, std::unique_ptr<CountingClient>> clients_ HANSA_GUARDED_BY(mutex_);
  std::shared_ptr<const auth::ConfiguredPolicy> policy_ HANSA_GUARDED_BY(mutex_);
  bool has_login_ HANSA_GUARDED_BY(mutex_) = true;
  config::Sync sync_;
  mirror::Upstreams upstreams_;  // One for each entry of sync_. The main thread changes it under `mutex_`.
};

}  // namespace hansa::server
