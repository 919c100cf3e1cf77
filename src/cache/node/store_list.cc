#include "cache/node/store_list.h"

#include <algorithm>
#include <utility>

#include "cache/rendezvous.h"

namespace hansa::cache {

StoreList::StoreList(const std::vector<Server>& configured) : configured_(configured.size()) {
  for (const Server& server : configured) stores_.push_back({.server = server, .reachable = true});
}

StoreList::Order StoreList::order(std::string_view key) const {
  std::vector<Server> reachable;
  std::vector<Server> others;
  {
    const MutexLock guard(mutex_);
    for (const Store& store : stores_) {
      if (store.reachable) {
        reachable.push_back(store.server);
      } else if (others.size() < max_unreachable_attempts) {
        others.push_back(store.server);
      }
    }
  }
  Order order{.servers = ranked(std::move(reachable), key, &Server::address)};
  order.reachable = std::min(order.servers.size(), max_reachable_attempts);
  order.servers.resize(order.reachable);
  order.servers.insert(order.servers.end(), others.begin(), others.end());
  return order;
}

void StoreList::set_reachable(const Server& server, bool reachable) {
  const MutexLock guard(mutex_);
  if (const auto found = std::ranges::find(stores_, server, &Store::server); found != stores_.end()) {
    found->reachable = reachable;
  }
}

void StoreList::learn(const std::vector<std::string>& urls) {
  const MutexLock guard(mutex_);
  std::vector<Store> next(stores_.begin(), stores_.begin() + static_cast<std::ptrdiff_t>(configured_));
  for (const std::string& url : urls) {
    const auto server = parse_server(url);
    if (!server || server->tls != next.front().server.tls || next.size() >= max_known_stores) continue;
    if (std::ranges::find(next, *server, &Store::server) != next.end()) continue;
    const auto known = std::ranges::find(stores_, *server, &Store::server);
    next.push_back({.server = *server, .reachable = known != stores_.end() && known->reachable});
  }
  stores_ = std::move(next);
}

std::optional<Server> StoreList::next_to_probe() {
  const MutexLock guard(mutex_);
  for (std::size_t tried = 0; tried < stores_.size(); ++tried) {
    last_probed_ = (last_probed_ + 1) % stores_.size();
    if (!stores_[last_probed_].reachable) return stores_[last_probed_].server;
  }
  return std::nullopt;
}

std::size_t StoreList::count_reachable() const {
  const MutexLock guard(mutex_);
  return static_cast<std::size_t>(std::ranges::count(stores_, true, &Store::reachable));
}

}  // namespace hansa::cache
