// Unkept: blobs that clients get while the own disk has no room for them (copies.h): from another member, through this
// one's memory. A small one is read and checked as a whole, once for all who want it; a large one passes through, for
// each client anew.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "blob/store.h"
#include "io/byte_source.h"
#include "io/time.h"
#include "oci/digest.h"

namespace hansa::cluster {

inline constexpr std::uint64_t max_unkept_size = 4 * MiB;     // bytes of one that is read as a whole: of any manifest
inline constexpr std::uint64_t max_unkept_memory = 64 * MiB;  // of all of them at a time
inline constexpr std::uint64_t max_passing = 16;              // large ones on their way to clients
// Whoever takes memory leaves so many times as much free, so that slow readers of layers leave room for manifests.
inline constexpr std::uint64_t unkept_spare = 3;

// So much of something at a time; what is taken is given back when the handle dies. Thread-safe.
class MemoryBudget {
 public:
  using Held = std::shared_ptr<const void>;
  // `what` names it in errors; a literal.
  MemoryBudget(std::string_view what, std::uint64_t most) : what_(what), most_(most) {}
  // too_many unless `spare` is left after it.
  Result<Held> take(std::uint64_t amount, std::uint64_t spare = 0);

 private:
  const std::string_view what_;
  const std::uint64_t most_;
  const std::shared_ptr<std::atomic<std::uint64_t>> taken_ = std::make_shared<std::atomic<std::uint64_t>>(0);
};

// A blob as another member sends it, hashed on its way. Read once, by one reader, from its start or any later byte
// towards its end: the last held_back bytes are given once the whole had the right digest (H11). Errors: timeout: no
// byte for `stall`; disconnected: the source broke off; invalid(digest).
class PassThroughReader final : public blob::BlobReader {
 public:
  PassThroughReader(oci::Digest digest, std::uint64_t size, std::shared_ptr<io::ByteSource> body, io::Duration stall,
                MemoryBudget::Held place)
      : digest_(digest),
        size_(size),
        body_(std::move(body)),
        stall_(stall),
        place_(std::move(place)),
        hasher_(digest.algorithm()) {}
  std::uint64_t size() const override { return size_; }
  io::Task<Result<void>> verify(std::uint64_t, std::uint64_t) override { co_return Result<void>{}; }
  bool is_verified(std::uint64_t, std::uint64_t) const override { return false; }
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override;
  int descriptor() const override { return -1; }
  bool is_partial() const override { return true; }

 private:
  std::uint64_t safe() const;  // the bytes before it may be given
  io::Task<Result<void>> read_on(std::uint64_t offset);

  const oci::Digest digest_;
  const std::uint64_t size_;
  const std::shared_ptr<io::ByteSource> body_;
  const io::Duration stall_;
  const MemoryBudget::Held place_;
  oci::Hasher hasher_;
  std::vector<std::byte> buffer_;  // from start_ on
  std::uint64_t start_ = 0;
  bool whole_ = false;  // all has come and has the right digest
};

// A blob in memory, for any number of readers.
class MemoryReader final : public blob::BlobReader {
 public:
  MemoryReader(std::vector<std::byte> bytes, MemoryBudget::Held memory)
      : bytes_(std::move(bytes)), memory_(std::move(memory)) {}
  std::uint64_t size() const override { return bytes_.size(); }
  io::Task<Result<void>> verify(std::uint64_t, std::uint64_t) override { co_return Result<void>{}; }
  bool is_verified(std::uint64_t, std::uint64_t) const override { return true; }
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override;
  int descriptor() const override { return -1; }

 private:
  const std::vector<std::byte> bytes_;
  const MemoryBudget::Held memory_;
};

// All that `passing` gives. The same errors.
io::Task<Result<std::shared_ptr<blob::BlobReader>>> read_whole(std::shared_ptr<PassThroughReader> passing,
                                                               MemoryBudget::Held memory);

}  // namespace hansa::cluster
