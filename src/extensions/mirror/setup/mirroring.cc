#include "extensions/mirror/setup/mirroring.h"

#include <algorithm>
#include <cstddef>

#include "extensions/mirror/periodic/periodic.h"
#include "host/server/system_ports.h"
#include "net/http/curl/client.h"
#include "net/upstream/remote/remote_client.h"

namespace hansa::server {

// Counts the requests that are made for one upstream, including those to its token service and its CDN.
class Mirroring::CountingClient final : public io::HttpClient {
 public:
  explicit CountingClient(io::HttpClient& http) : http_(http) {}

  io::Task<Result<io::HttpAnswer>> send(io::HttpExchange request) override {
    std::string method = request.method;
    auto answer = co_await http_.send(std::move(request));
    count(std::move(method), answer ? std::to_string(answer->status) : "none");
    co_return answer;
  }

  Requests requests() const {
    const MutexLock guard(mutex_);
    return requests_;
  }

 private:
  void count(std::string method, std::string code) {
    const MutexLock guard(mutex_);
    ++requests_[{std::move(method), std::move(code)}];
  }

  io::HttpClient& http_;
  mutable Mutex mutex_;
  Requests requests_ HANSA_GUARDED_BY(mutex_);
};

Mirroring::Mirroring(SystemPorts ports) : ports_(ports) {}

Mirroring::~Mirroring() = default;

io::HttpClient& Mirroring::client_for(const std::string& upstream) {
  if (!http_) http_ = http::curl::make_client(ports_.loops);
  const MutexLock guard(mutex_);
  auto& client = clients_[upstream];
  if (!client) client = std::make_unique<CountingClient>(*http_);
  return *client;
}

Result<std::shared_ptr<const mirror::Upstream>> Mirroring::make_upstream(const config::SyncRegistry& registry) {
  const auto previous = std::ranges::find(sync_.registries, registry);
  // The client lists certDir only once, so a new client is needed to find new files there.
  if (previous != sync_.registries.end() && registry.connection.cert_dir.empty()) {
    return upstreams_[static_cast<std::size_t>(previous - sync_.registries.begin())];
  }
  HANSA_TRY(const std::string name, upstream::remote::name_of(registry.connection.urls.front()));
  const auto ports = system_driver_ports(client_for(name), ports_.disk, ports_.clock, ports_.random, ports_.log);
  HANSA_TRY(auto client, upstream::remote::make_client(ports, registry.connection));
  HANSA_TRY(auto rules, mirror::ContentRules::compile(registry.behavior.content, registry.behavior.platforms));
  return std::make_shared<const mirror::Upstream>(
      mirror::Upstream{.settings = registry.behavior, .rules = std::move(rules), .client = std::move(client)});
}

Result<void> Mirroring::configure(const config::Sync& sync) {
  mirror::Upstreams upstreams;
  for (const config::SyncRegistry& registry : sync.registries) {
    HANSA_TRY(auto upstream, make_upstream(registry));
    upstreams.push_back(std::move(upstream));
  }
  sync_ = sync;
  const MutexLock guard(mutex_);
  upstreams_.swap(upstreams);
  return {};
}

maintenance::MirrorUse Mirroring::use_of(const oci::RepositoryName& repository) const {
  const MutexLock guard(mutex_);
  return mirror::periodic::use_of(upstreams_, repository);
}

void Mirroring::set_access(const config::Http& http) {
  const MutexLock guard(mutex_);
  policy_ = http.policy;
  has_login_ = http.has_login();
}

bool Mirroring::is_public(const oci::RepositoryName& repository) const {
  const MutexLock guard(mutex_);
  return policy_ ? policy_->allows(auth::Identity{}, auth::Action::read, repository) : !has_login_;
}

std::map<std::string, Mirroring::Requests> Mirroring::requests() const {
  const MutexLock guard(mutex_);
  std::map<std::string, Requests> all;
  for (const auto& [name, client] : clients_) all[name] = client->requests();
  return all;
}

}  // namespace hansa::server
