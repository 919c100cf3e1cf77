// RangeReader reads any part of an object directly from the bucket. It requests whole chunks and verifies each against
// its checksum before it returns a byte of it (P4). It fails like ObjectSource, and with ErrorCode::corrupt on a
// mismatch. Private to this module.
//
// Thread safety: serves one caller on one executor.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "catalog/bucket/checksums.h"
#include "catalog/bucket/object_source.h"
#include "store/blob/fetch/pass_through.h"
#include "store/blob/store.h"

namespace hansa::bucket {

// The bytes [offset, end) of a blob.
struct Span {
  std::uint64_t offset = 0;
  std::uint64_t end = 0;
  std::uint64_t length() const { return end - offset; }
};

class RangeReader final : public blob::BlobReader {
 public:
  // One request covers `expected`. Reads outside it request more and more at a time while they are sequential.
  RangeReader(object_store::ObjectStore& store, Object object, std::shared_ptr<const ChunkSums> sums, Span expected,
              std::atomic<std::uint64_t>& downloaded_bytes, ResourceBudget::Handle memory);

  // Reads and verifies the chunks from the one that contains `offset` on, as far as the buffer allows.
  io::Task<Result<void>> load(std::uint64_t offset);

  std::uint64_t size() const override { return object_.size; }
  io::Task<Result<void>> verify(std::uint64_t, std::uint64_t) override { co_return Result<void>{}; }
  bool is_verified(std::uint64_t, std::uint64_t) const override { return false; }
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override;
  int descriptor() const override { return -1; }

 private:
  std::uint64_t request_end(std::uint64_t offset, bool sequential);

  object_store::ObjectStore& store_;
  const Object object_;
  const std::shared_ptr<const ChunkSums> sums_;
  const Span expected_;
  std::atomic<std::uint64_t>& downloaded_bytes_;
  const ResourceBudget::Handle memory_;
  std::optional<ObjectSource> source_;
  std::uint64_t read_ahead_ = 0;
  std::vector<std::byte> buffer_;
  Span buffered_;  // The verified bytes in buffer_.
};

}  // namespace hansa::bucket
