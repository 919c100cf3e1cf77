#include "store/meta/etcd/load_pages.h"

#include <algorithm>

#include "store/meta/etcd/rules.h"

namespace hansa::meta::etcd {

LoadPages::LoadPages(std::string prefix) : prefix_(std::move(prefix)), key_(prefix_), shared_(prefix_.size()) {}

std::string LoadPages::end() const {
  return prefix_end(std::string_view(key_).substr(0, shared_));
}

bool LoadPages::advance(const RangeReply& reply, std::size_t limit) {
  if (reply.more && !reply.values.empty()) {
    // A full page of keys shares this prefix, so it is unlikely that many more pages share it.
    const std::string& first = reply.values.front().key;
    const std::string& last = reply.values.back().key;
    shared_ =
        std::max(prefix_.size(), static_cast<std::size_t>(std::ranges::mismatch(first, last).in1 - first.begin()));
    key_ = last + '\0';
    return true;
  }
  key_ = end();
  if (key_ == prefix_end(prefix_)) return false;
  // The page was less than half full, so widen the range.
  if (reply.values.size() < limit / 2) shared_ = prefix_.size() + (shared_ - prefix_.size()) / 2;
  shared_ = std::min(shared_, key_.size());
  return true;
}

}  // namespace hansa::meta::etcd
