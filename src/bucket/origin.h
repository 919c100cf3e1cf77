// Origin supplies the unverified bytes of one blob: from a peer's cache for as long as that works, and otherwise from
// the bucket. Private to this module.
//
// Thread safety: an Origin is thread-safe, and must outlive its sources. Use each source on one executor.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <utility>

#include "bucket/environment.h"
#include "bucket/peer_client.h"
#include "store/blob/store.h"
#include "store/object_store/refusals.h"

namespace hansa::bucket {

// Returns true for an error that says that an object is missing, wrong or unreadable. ErrorCode::invalid is a
// digest mismatch.
inline bool is_damage(const Error& error) {
  return error.code == ErrorCode::corrupt || error.code == ErrorCode::invalid || object_store::is_unreadable(error);
}

class Origin : public std::enable_shared_from_this<Origin> {
 public:
  Origin(Environment& environment, object_store::ObjectStore& store, Object object, std::optional<ChosenPeer> peer)
      : environment_(environment), store_(store), object_(std::move(object)), peer_(std::move(peer)) {}

  const Object& object() const { return object_; }
  object_store::ObjectStore& store() const { return store_; }
  // Returns true if any byte has come from the peer, so that wrong content proves nothing about the bucket.
  bool used_peer() const { return used_peer_; }
  bool waits_for_peer() const { return peer_ && peer_->fills && !peer_failed_; }

  // The first read sends the request. The source fails like ObjectSource, and never because of the peer.
  std::unique_ptr<io::ByteSource> open(Span span, bool may_use_peer = true);
  // Returns the group for a chain whose bytes count as those of this origin, or null if this node is alone.
  std::shared_ptr<chain::Group> group();
  // Has the peer check its copy, after a read that used it has found wrong bytes.
  void doubt_peer();
  // Reports that the bucket's object is damaged, as `error` says, and returns the one to read instead.
  io::Task<Result<Object>> report_damage(Error error);

 private:
  class Source;
  void count_peer_bytes(std::size_t count);

  Environment& environment_;
  object_store::ObjectStore& store_;
  const Object object_;
  const std::optional<ChosenPeer> peer_;
  std::atomic<bool> peer_failed_ = false;
  std::atomic<bool> used_peer_ = false;
};

// The base of the readers that have no file descriptor and do all their work in read(), which may return fewer bytes
// than requested.
class StreamingReader : public blob::BlobReader {
 public:
  explicit StreamingReader(std::uint64_t size) : size_(size) {}

  std::uint64_t size() const final { return size_; }
  io::Task<Result<void>> verify(std::uint64_t, std::uint64_t) final { co_return {}; }
  bool is_verified(std::uint64_t, std::uint64_t) const final { return false; }
  int descriptor() const final { return -1; }

 private:
  const std::uint64_t size_;
};

}  // namespace hansa::bucket
