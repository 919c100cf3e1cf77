// ReplicaReader reads any part of a blob from the replicas of other members, without storing it. If a member fails, the
// next one continues at the same offset. A member that is only busy is asked again.
//
// The sending member verifies each chunk against its checksum, as it would for a client that was redirected to it (P4).
// The reader does not check the digest.
//
// Operations fail with ErrorCode::unavailable if no member supplies the bytes.
//
// Thread safety: serves one caller at a time. The context must outlive the reader.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/io/byte_source.h"
#include "cluster/replication/peer_selector.h"
#include "store/blob/fetch/size_queues.h"
#include "store/blob/store.h"

namespace hansa::cluster {

class ReplicaReader final : public blob::BlobReader {
 public:
  struct Context {
    PeerSelector& selector;
    const ReplicationOptions options;
    std::atomic<std::uint64_t> received_bytes = 0;  // By all readers.
  };
  struct Request {
    oci::Digest digest;
    // The range that the caller expects to read. Other reads work too, but need a further request.
    std::uint64_t offset = 0;
    std::uint64_t length = 0;                 // 0 means up to the end.
    blob::SizeQueues::Place place = nullptr;  // Optional. The reader keeps it, and notes its progress there.
  };

  // Returns once a member has confirmed that it has the blob.
  static io::Task<Result<std::shared_ptr<blob::BlobReader>>> open(Context& context, Request request);
  ReplicaReader(Context& context, Request request);  // Use open().

  std::uint64_t size() const override { return size_.value_or(0); }
  io::Task<Result<void>> verify(std::uint64_t, std::uint64_t) override { co_return {}; }
  bool is_verified(std::uint64_t, std::uint64_t) const override { return false; }
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override;
  int descriptor() const override { return -1; }
  bool is_partial() const override { return true; }

 private:
  void begin_round();
  void give_up_on_source(const Error& error);
  io::Task<Result<void>> connect(std::uint64_t offset);
  io::Task<Result<void>> request_from(std::uint64_t offset);
  io::Task<Result<std::size_t>> read_some(std::uint64_t offset, Bytes out);

  Context& context_;
  const Request request_;
  std::optional<std::uint64_t> size_;
  std::vector<io::NodeId> sources_;       // The members that this round has yet to try. The first is the current one.
  std::string failures_;                  // The errors of this round.
  bool progressed_ = false;               // Bytes have arrived in this round, so another round may follow.
  bool peer_busy_ = false;                // A member was too busy in this round, so another round may follow too.
  int busy_rounds_ = 0;                   // Such rounds since the last byte.
  std::shared_ptr<io::ByteSource> body_;  // Supplies the bytes from position_ to end_.
  std::uint64_t position_ = 0;
  std::uint64_t end_ = 0;
};

}  // namespace hansa::cluster
