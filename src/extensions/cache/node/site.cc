#include "extensions/cache/node/site.h"

#include <algorithm>
#include <functional>
#include <set>
#include <string>

#include "base/rendezvous.h"

namespace hansa::cache {

void Site::update(const SiteView& view) {
  std::vector<std::string> listed;
  for (const std::string& url : view.nodes) {
    const auto server = parse_server(url);
    if (server && server->tls == self_.tls && *server != self_) listed.push_back(server->url());
  }
  std::set<std::string> ring(view.nodes.begin(), view.nodes.end());
  const MutexLock guard(mutex_);
  name_ = view.site;
  is_listed_ = ring.erase(self_.url()) > 0;
  ring_ = std::move(ring);
  if (view.complete) peers_.clear();
  for (std::string& url : listed) {
    if (peers_.size() < max_site_nodes && std::ranges::count(peers_, url) == 0) peers_.push_back(std::move(url));
  }
}

std::vector<std::string> Site::owners(const oci::Digest& digest) const {
  std::vector<std::string> order;
  {
    const MutexLock guard(mutex_);
    order = peers_;
    if (is_listed_) order.push_back(self_.url());
  }
  order = rendezvous::ranked(std::move(order), digest.text(), std::identity());
  order.erase(std::ranges::find(order, self_.url()), order.end());
  return order;
}

std::optional<std::string> Site::next_to_probe(const std::optional<std::string>& failing) {
  const MutexLock guard(mutex_);
  if (failing && ring_.contains(*failing)) return failing;
  if (std::string url = std::exchange(failed_call_, {}); ring_.contains(url)) return url;
  if (ring_.empty()) return std::nullopt;
  const auto next = ring_.upper_bound(self_.url());
  return next != ring_.end() ? *next : *ring_.begin();
}

void Site::note_failed_call(std::string url) {
  const MutexLock guard(mutex_);
  failed_call_ = std::move(url);
}

void Site::stop_probes() {
  const MutexLock guard(mutex_);
  ring_.clear();
}

std::string Site::name() const {
  const MutexLock guard(mutex_);
  return name_;
}

std::size_t Site::size() const {
  const MutexLock guard(mutex_);
  return peers_.size() + 1;
}

}  // namespace hansa::cache
