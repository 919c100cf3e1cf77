#include "extensions/cache/node/site.h"

#include <algorithm>
#include <string>

#include "base/rendezvous.h"

namespace hansa::cache {

void Site::update(const SiteView& view) {
  std::vector<Server> listed;
  for (const std::string& url : view.nodes) {
    auto server = parse_server(url);
    if (server && server->tls == self_.tls && *server != self_) listed.push_back(*std::move(server));
  }
  const MutexLock guard(mutex_);
  if (view.complete) {
    std::erase_if(peers_, [&](const Peer& peer) { return std::ranges::find(listed, peer.server) == listed.end(); });
  }
  for (Server& server : listed) {
    if (peers_.size() < max_site_nodes && std::ranges::find(peers_, server, &Peer::server) == peers_.end()) {
      peers_.push_back({.server = std::move(server)});
    }
  }
}

std::vector<Server> Site::owners(const oci::Digest& digest, io::MonotonicTime now) const {
  std::vector<Server> order = {self_};
  {
    const MutexLock guard(mutex_);
    for (const Peer& peer : peers_) {
      if (now >= peer.suspended_until) order.push_back(peer.server);
    }
  }
  order = rendezvous::ranked(std::move(order), digest.text(), &Server::url);
  order.erase(std::ranges::find(order, self_), order.end());
  order.resize(std::min(order.size(), max_peer_attempts));
  return order;
}

void Site::suspend(const Server& peer, io::MonotonicTime until) {
  const MutexLock guard(mutex_);
  if (const auto found = std::ranges::find(peers_, peer, &Peer::server); found != peers_.end()) {
    found->suspended_until = std::max(found->suspended_until, until);
  }
}

std::size_t Site::size() const {
  const MutexLock guard(mutex_);
  return peers_.size() + 1;
}

}  // namespace hansa::cache
