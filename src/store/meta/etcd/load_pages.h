// LoadPages chooses the key ranges in which to read all keys of a prefix from etcd. etcd visits every key up to the end
// of a range regardless of the limit, and blocks writes meanwhile. Each range therefore ends soon after the keys that
// fit in one page. The class does no I/O.
//
//   LoadPages pages("hansa/");
//   do { reply = range(pages.key(), pages.end(), limit); } while (pages.advance(reply, limit));
#pragma once

#include <cstddef>
#include <string>

#include "store/meta/etcd/channel.h"

namespace hansa::meta::etcd {

class LoadPages {
 public:
  // REQUIRES: `prefix` is not empty.
  explicit LoadPages(std::string prefix);

  const std::string& key() const { return key_; }
  std::string end() const;
  // Moves to the next range, given the reply for [key(), end()) with `limit`. Returns false if all keys have been read.
  bool advance(const RangeReply& reply, std::size_t limit);

 private:
  std::string prefix_;
  std::string key_;
  // The next range covers the keys that share this many leading bytes with key(). At least the length of the prefix.
  std::size_t shared_;
};

}  // namespace hansa::meta::etcd
