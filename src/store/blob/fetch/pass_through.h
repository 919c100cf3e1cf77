// Readers for blobs that pass from their origin to a client through memory, because they cannot be stored locally.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/io/byte_source.h"
#include "base/io/clock.h"
#include "base/oci/digest.h"
#include "base/resource_budget.h"
#include "store/blob/fetch/resuming_body.h"
#include "store/blob/store.h"

namespace hansa::blob {

// Covers a stall of a transfer and the attempts that follow it.
inline constexpr io::Duration max_passing_read_time = std::chrono::minutes(15);

// Streams a blob from its origin and hashes it on the way. It serves one caller, which may start at any offset but can
// only read forwards. The bytes are released by the rule in unverified.h. read() fails for good with:
//   ErrorCode::timeout        if no byte arrives for `stall_timeout`
//   ErrorCode::disconnected   if the origin's response ends early
//   ErrorCode::invalid        if the data does not match the digest
class PassThroughReader final : public BlobReader {
 public:
  PassThroughReader(oci::Digest digest, std::uint64_t size, std::shared_ptr<io::ByteSource> body,
                    io::Duration stall_timeout, ResourceBudget::Handle reservation)
      : digest_(digest),
        size_(size),
        end_(size),
        body_(std::move(body)),
        stall_timeout_(stall_timeout),
        reservation_(std::move(reservation)),
        hasher_(digest.algorithm()) {}

  // Call these two before the first read. `source` learns of wrong bytes, so that the next attempt avoids their sender.
  void report_to(std::shared_ptr<ResumingBody> source) { source_ = std::move(source); }
  // Says that the caller reads only the bytes before `end`. The later ones are hashed, but not kept.
  void stop_at(std::uint64_t end) { end_ = end; }
  // Waits for the first bytes, or for the digest if the whole blob would be withheld. Fails like read().
  io::Task<Result<void>> await_first_bytes();

  std::uint64_t size() const override { return size_; }
  io::Task<Result<void>> verify(std::uint64_t, std::uint64_t) override { co_return {}; }
  bool is_verified(std::uint64_t, std::uint64_t) const override { return false; }
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override;
  int descriptor() const override { return -1; }
  bool is_partial() const override { return true; }
  bool is_passing() const override { return true; }

 private:
  io::Task<Result<void>> read_more(std::uint64_t offset);
  io::Task<Result<void>> receive();

  const oci::Digest digest_;
  const std::uint64_t size_;
  std::uint64_t end_;
  const std::shared_ptr<io::ByteSource> body_;
  std::shared_ptr<ResumingBody> source_;
  const io::Duration stall_timeout_;
  const ResourceBudget::Handle reservation_;
  oci::Hasher hasher_;
  std::vector<std::byte> buffer_;  // Holds the bytes from offset start_ on.
  std::uint64_t start_ = 0;
  std::uint64_t arrived_ = 0;
  bool verified_ = false;  // The blob is complete and matches the digest.
  std::optional<Error> failure_;
};

// Returns a PassThroughReader of a ResumingBody, for a caller without a Loader. Fails like BlobOrigin::recover() if no
// transfer begins.
io::Task<Result<std::shared_ptr<BlobReader>>> pass_through(std::unique_ptr<BlobOrigin> origin, oci::Digest digest,
                                                           io::Duration stall_timeout,
                                                           ResourceBudget::Handle reservation);

// Wraps a reader of any range, for a caller that intends to read the whole blob. For as long as the caller reads in
// order from the start, its reads pass through a PassThroughReader. Each read fills its buffer.
std::shared_ptr<BlobReader> verify_in_order(const oci::Digest& digest, std::shared_ptr<BlobReader> ranges);

// A verified blob in memory. Any number of callers may read it concurrently.
class MemoryReader final : public BlobReader {
 public:
  MemoryReader(std::vector<std::byte> bytes, ResourceBudget::Handle memory)
      : bytes_(std::move(bytes)), memory_(std::move(memory)) {}
  std::uint64_t size() const override { return bytes_.size(); }
  io::Task<Result<void>> verify(std::uint64_t, std::uint64_t) override { co_return {}; }
  bool is_verified(std::uint64_t, std::uint64_t) const override { return true; }
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override;
  int descriptor() const override { return -1; }

 private:
  const std::vector<std::byte> bytes_;
  const ResourceBudget::Handle memory_;
};

// Reads all of `source` into a MemoryReader. Fails with the errors of PassThroughReader.
io::Task<Result<std::shared_ptr<BlobReader>>> read_whole(std::shared_ptr<PassThroughReader> source,
                                                         ResourceBudget::Handle memory);

}  // namespace hansa::blob
