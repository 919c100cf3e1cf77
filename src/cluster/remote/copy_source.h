// CopySource supplies the unverified bytes of an extra copy in order, from the replicas of other members.
//
// It begins with one connection. TCP gives each connection on a full link the same share, so a copy for which many
// clients wait would arrive no faster than the download of one client, and the link of this node would stay half idle.
// The source then reads several stripes at once, over a connection each. It fails like ReplicaReader.
//
// Thread safety: serves one caller at a time. The context must outlive the source.
#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "cluster/remote/replica_reader.h"

namespace hansa::cluster {

inline constexpr std::size_t concurrent_stripes = 8;
inline constexpr std::size_t stripe_size = 256 * KiB;

class CopySource final : public io::ByteSource {
 public:
  // `reader` was opened at `offset`. It is used until `needs_stripes` first returns true.
  CopySource(ReplicaReader::Context& context, oci::Digest digest, std::shared_ptr<blob::BlobReader> reader,
             std::uint64_t offset, std::function<bool()> needs_stripes)
      : context_(context),
        digest_(digest),
        size_(reader->size()),
        needs_stripes_(std::move(needs_stripes)),
        single_(std::move(reader)),
        offset_(offset) {}

  io::Task<Result<std::size_t>> read(Bytes out) override;

 private:
  io::Task<Result<void>> read_stripes();
  io::Task<void> read_stripe(std::uint64_t offset, Bytes out, Result<void>& outcome);

  ReplicaReader::Context& context_;
  const oci::Digest digest_;
  const std::uint64_t size_;
  const std::function<bool()> needs_stripes_;
  std::shared_ptr<blob::BlobReader> single_;
  std::uint64_t offset_;  // Of the next byte to return.
  std::vector<std::byte> stripes_;
  ConstBytes unread_;  // The part of stripes_ from offset_ on.
};

}  // namespace hansa::cluster
