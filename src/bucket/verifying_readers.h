// The readers that check the bytes of a Fill or a Prefetcher before a client gets them (P4). They fail like their
// source. Private to this module.
//
// Thread safety: each serves one caller on one executor.
#pragma once

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "base/resource_budget.h"
#include "bucket/checksums.h"
#include "bucket/fill.h"
#include "bucket/origin.h"

namespace hansa::bucket {

// RangeReader reads any part of a blob, and verifies each chunk against its checksum before it returns a byte of it. It
// fails with ErrorCode::corrupt on a mismatch.
class RangeReader final : public StreamingReader {
 public:
  RangeReader(std::shared_ptr<Origin> origin, std::shared_ptr<blob::BlobReader> source, ChecksumCache::Sums sums,
              ResourceBudget::Handle memory)
      : StreamingReader(source->size()),
        origin_(std::move(origin)),
        source_(std::move(source)),
        sums_(std::move(sums)),
        memory_(std::move(memory)) {}

  // Reads and verifies the chunk that contains `offset`, and those after it that have arrived and fit into the buffer.
  io::Task<Result<void>> load(std::uint64_t offset);
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override;

 private:
  const std::shared_ptr<Origin> origin_;
  const std::shared_ptr<blob::BlobReader> source_;
  const ChecksumCache::Sums sums_;
  const ResourceBudget::Handle memory_;
  std::vector<std::byte> buffer_;
  Span buffered_;  // The verified bytes in buffer_.
};

// WholeFillReader returns the bytes of a fill as they arrive, but the last ones only when the digest has matched (H11).
class WholeFillReader final : public StreamingReader {
 public:
  explicit WholeFillReader(std::shared_ptr<Fill> fill) : StreamingReader(fill->size()), fill_(std::move(fill)) {}

  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override;

 private:
  const std::shared_ptr<Fill> fill_;
};

}  // namespace hansa::bucket
