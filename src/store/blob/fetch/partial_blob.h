// PartialBlob tracks how much of a staged file has been written, so that readers can follow a download while it runs.
//
// The bytes are unverified until the download ends. A reader that checks the digest itself, such as another node, may
// read all bytes that have arrived. A client receives them by the rule in unverified.h.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include <atomic>
#include "base/io/wakeup.h"
#include "base/mutex.h"
#include "store/blob/fetch/unverified.h"
#include "store/blob/store.h"

namespace hansa::blob {

struct BodyStart;  // resuming_body.h

// Thread safety: all methods are thread-safe. A waiting task resumes on its own executor.
class PartialBlob {
 public:
  // `size` is the final size of the blob in bytes. A request that waits for bytes is in `phase`.
  PartialBlob(std::string staged_id, std::uint64_t size, io::Phase phase = io::Phase::peer)
      : staged_id_(std::move(staged_id)), size_(size), phase_(phase) {}

  const std::string& staged_id() const { return staged_id_; }
  std::uint64_t size() const { return size_; }

  // Records that the staged file now has `written` bytes.
  void advance(std::uint64_t written);
  // Records that no more bytes will arrive. `verified` means that the blob is complete and matches its digest. The
  // bytes that have arrived stay readable in either case.
  void end(bool verified = false);
  std::uint64_t written() const;
  bool is_verified() const;
  bool is_wrong() const { return wrong_; }
  // Records that the bytes do not match the digest. Call it before end().
  void mark_wrong() { wrong_ = true; }
  bool is_unstored() const { return unstored_; }
  // Records that the local store has failed. Call it before end().
  void mark_unstored() { unstored_ = true; }
  // Returns the error for a reader that needs more bytes than a failed download has released: ErrorCode::invalid after
  // mark_wrong(), and otherwise ErrorCode::disconnected, after which a client may resume.
  Error failure() const;

  // Waits until more than `offset` bytes are written or the download has ended, and returns the number of written
  // bytes.
  io::Task<Result<std::uint64_t>> wait_for_written(std::uint64_t offset);
  // Works like wait_for_written(), but counts only the bytes that a client may receive.
  io::Task<Result<std::uint64_t>> wait_for_releasable(std::uint64_t offset);

 private:
  enum class Limit : std::uint8_t { written, releasable };
  std::uint64_t available(Limit limit) const HANSA_REQUIRES(mutex_);
  io::Task<Result<std::uint64_t>> wait_beyond(std::uint64_t offset, Limit limit);

  const std::string staged_id_;
  const std::uint64_t size_;
  const io::Phase phase_;
  std::atomic<bool> wrong_ = false;
  std::atomic<bool> unstored_ = false;
  mutable Mutex mutex_;
  std::uint64_t written_ HANSA_GUARDED_BY(mutex_) = 0;
  bool ended_ HANSA_GUARDED_BY(mutex_) = false;
  bool verified_ HANSA_GUARDED_BY(mutex_) = false;
  io::Condition advanced_{mutex_, "more bytes of a blob"};
};

// Reads a PartialBlob for one client. verify() and read() wait until the requested bytes may be released. They fail
// with PartialBlob::failure() if the download fails before that.
//
// If the local store fails, read() continues with the reader that `continuation` returns. verify() then fails with
// ErrorCode::range, which means that the bytes are not in the file of descriptor(), and that read() has them.
class PartialBlobReader final : public BlobReader {
 public:
  using Continuation = std::function<io::Task<Result<std::shared_ptr<BlobReader>>>(BodyStart)>;
  PartialBlobReader(std::shared_ptr<PartialBlob> partial, std::shared_ptr<StagedReader> file,
                    Continuation continuation = nullptr)
      : partial_(std::move(partial)), file_(std::move(file)), continuation_(std::move(continuation)) {}
  std::uint64_t size() const override { return partial_->size(); }
  io::Task<Result<void>> verify(std::uint64_t offset, std::uint64_t length) override;
  bool is_verified(std::uint64_t, std::uint64_t) const override { return file_ && partial_->is_verified(); }
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override;
  int descriptor() const override { return file_ ? file_->descriptor() : -1; }
  bool is_partial() const override { return !is_verified(0, size()); }

 private:
  io::Task<Result<std::size_t>> read_file(std::uint64_t offset, Bytes out);

  const std::shared_ptr<PartialBlob> partial_;
  std::shared_ptr<StagedReader> file_;  // Null once the reader has left the file, whose space the disk may need.
  const Continuation continuation_;
  Result<std::shared_ptr<BlobReader>> rest_ = nullptr;  // The result of continuation_.
  std::uint64_t released_ = 0;                          // The caller may have bytes of the file up to this offset.
};

}  // namespace hansa::blob
