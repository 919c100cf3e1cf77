#include "extensions/cache/node/store_list.h"

#include <algorithm>
#include <utility>

#include "base/rendezvous.h"

namespace hansa::cache {

StoreList::StoreList(const std::vector<Server>& configured, io::PeerRecords& records)
    : configured_(configured.size()), records_(records) {
  for (const Server& server : configured) {
    stores_.push_back({.server = server});
    records_.set_state(stores_.back().id, io::PeerState::up);
  }
}

// A member that no call has reached yet may be behind a firewall.
io::PeerUse StoreList::use_of(const Store& store) const {
  return records_.state_of(store.id) ? records_.use_of(store.id, io::PeerWork::requests, {}) : io::PeerUse::last;
}

StoreList::Order StoreList::order(std::string_view key, const std::vector<Server>& last) const {
  std::vector<Server> reachable;
  std::vector<Server> others;
  {
    const MutexLock guard(mutex_);
    for (const Store& store : stores_) {
      const io::PeerUse use = use_of(store);
      if (use == io::PeerUse::freely) {
        reachable.push_back(store.server);
      } else if (use == io::PeerUse::last && others.size() < max_unreachable_attempts) {
        others.push_back(store.server);
      }
    }
  }
  Order order{.servers = rendezvous::ranked(std::move(reachable), key, &Server::address)};
  for (const Server& server : last) {
    if (std::erase(order.servers, server) > 0) order.servers.push_back(server);
  }
  order.reachable = std::min(order.servers.size(), max_reachable_attempts);
  order.servers.resize(order.reachable);
  order.servers.insert(order.servers.end(), others.begin(), others.end());
  return order;
}

StoreList::Store* StoreList::find(const Server& server) {
  const auto found = std::ranges::find(stores_, server, &Store::server);
  return found == stores_.end() ? nullptr : &*found;
}

void StoreList::set_state(const Server& server, io::PeerState state) {
  const MutexLock guard(mutex_);
  if (const Store* store = find(server)) records_.set_state(store->id, state);
}

void StoreList::end_silence(const Server& server) {
  const MutexLock guard(mutex_);
  const io::NodeId id(server.url());
  if (records_.state_of(id) == io::PeerState::down) records_.set_state(id, io::PeerState::late);
}

std::shared_ptr<const void> StoreList::await(const Server& server) {
  const MutexLock guard(mutex_);
  if (Store* store = find(server)) ++store->waiting;
  const auto end = [this, server](const void*) {
    const MutexLock end_guard(mutex_);
    // The node may have been forgotten before this request began, and learned again since.
    if (Store* store = find(server); store != nullptr && store->waiting > 0) --store->waiting;
  };
  return {this, end};
}

void StoreList::note_response(const Server& server) {
  const MutexLock guard(mutex_);
  if (Store* store = find(server)) ++store->responses;
}

std::uint64_t StoreList::responses(const Server& server) const {
  const MutexLock guard(mutex_);
  const auto found = std::ranges::find(stores_, server, &Store::server);
  return found == stores_.end() ? 0 : found->responses;
}

void StoreList::learn(const std::vector<std::string>& urls) {
  const MutexLock guard(mutex_);
  std::vector<Store> next(stores_.begin(), stores_.begin() + static_cast<std::ptrdiff_t>(configured_));
  for (const std::string& url : urls) {
    const auto server = parse_server(url);
    if (!server || server->tls != next.front().server.tls || next.size() >= max_known_stores) continue;
    if (std::ranges::find(next, *server, &Store::server) != next.end()) continue;
    const Store* known = find(*server);
    next.push_back(known != nullptr ? *known : Store{.server = *server});
  }
  // A node that is no longer listed stays while requests wait for it, because they depend on its probes.
  for (const Store& store : stores_) {
    if (std::ranges::find(next, store.server, &Store::server) != next.end()) continue;
    if (store.waiting > 0) {
      next.push_back(store);
    } else {
      records_.forget(store.id);
    }
  }
  stores_ = std::move(next);
}

std::vector<Server> StoreList::next_to_probe() {
  const MutexLock guard(mutex_);
  std::vector<Server> due;
  for (Store& store : stores_) {
    const bool quiet = std::exchange(store.responses_at_last_round, store.responses) == store.responses;
    if (use_of(store) == io::PeerUse::never || (quiet && store.waiting > 0)) due.push_back(store.server);
  }
  for (std::size_t tried = 0; tried < stores_.size(); ++tried) {
    last_probed_ = (last_probed_ + 1) % stores_.size();
    if (use_of(stores_[last_probed_]) != io::PeerUse::last) continue;
    due.push_back(stores_[last_probed_].server);
    break;
  }
  return due;
}

std::size_t StoreList::count_reachable() const {
  const MutexLock guard(mutex_);
  const auto is_reachable = [this](const Store& store) { return use_of(store) == io::PeerUse::freely; };
  return static_cast<std::size_t>(std::ranges::count_if(stores_, is_reachable));
}

}  // namespace hansa::cache
