#include "net/http/pacing/pull_order.h"

#include <algorithm>

#include "net/http/server/client_network.h"

namespace hansa::http {
namespace {

template <class T>
std::shared_ptr<T> find_or_add(Lru<std::string, std::shared_ptr<T>>& known, const std::string& key) {
  if (const auto* found = known.use(key)) return *found;
  if (known.size() == max_known_pulls) known.take_oldest();
  auto added = std::make_shared<T>();
  known.put(key, added, 1);
  return added;
}

}  // namespace

Pull::Place Pull::place() const {
  const io::MonotonicTime own = std::max(began_, own_.moved_back);
  return {std::max(own, client_->moved_back), own};
}

void Pull::charge(io::Duration link_time, io::MonotonicTime now) {
  last_active_ = now;
  for (Usage* usage : {&own_, static_cast<Usage*>(client_.get())}) {
    usage->in_this_turn = std::max(usage->in_this_turn + link_time, io::Duration::zero());
    if (usage->in_this_turn >= max_turn) *usage = {.moved_back = now};
  }
}

bool Pull::admit_small(io::Duration link_time, io::MonotonicTime now) {
  io::MonotonicTime& used_until = client_->small_share_used_until;
  if (used_until > now + small_share_window) return false;
  used_until = std::max(used_until, now) + link_time * small_share_divisor;
  return true;
}

std::shared_ptr<Pull> PullOrder::find(const std::string& client, std::string_view repository, io::Duration age,
                                      io::MonotonicTime now) {
  std::shared_ptr<Pull> pull = find_or_add(pulls_, std::string(repository).append(" ").append(client));
  if (pull->client_ == nullptr || now - pull->last_active_ > max_pull_pause) {
    pull->began_ = now;
    pull->own_ = {};
  }
  pull->client_ = find_or_add(clients_, client_network(client));
  pull->began_ = std::min(pull->began_, now + -age);
  pull->last_active_ = now;
  return pull;
}

}  // namespace hansa::http
