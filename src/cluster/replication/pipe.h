// A Feed passes bytes from one task to another, which reads them as a ByteSource. There are two kinds:
//
//   Pipe       buffers a bounded number of bytes in memory
//   Follower   reads from a staged file while the writer appends to it, so the reader may start behind the writer
//
// Thread safety: one writer and one reader, both on the same executor.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "base/io/byte_source.h"
#include "base/io/wakeup.h"
#include "store/blob/fetch/partial_blob.h"
#include "store/blob/store.h"

namespace hansa::cluster {

class Feed : public io::ByteSource {
 public:
  // Returns false if the feed is closed or the wait was cancelled.
  virtual io::Task<bool> write(ConstBytes bytes) = 0;
  // Signals the end of the data. The reader still receives the bytes written so far.
  virtual void end() = 0;
  // Signals that the reader has stopped, and wakes a blocked writer.
  virtual void close() = 0;

  // Returns the number of bytes read so far.
  virtual std::uint64_t taken() const = 0;
  virtual bool starved() const = 0;  // Returns true if the reader has consumed everything and depends on the writer.
};

class Pipe final : public Feed {
 public:
  // Buffers up to `capacity` bytes plus one write.
  explicit Pipe(std::size_t capacity) : capacity_(capacity) {}

  // Copies `bytes` into the buffer. Waits while the pipe is full.
  io::Task<bool> write(ConstBytes bytes) override;
  void end() override;
  void close() override;
  io::Task<Result<std::size_t>> read(Bytes out) override;
  std::uint64_t taken() const override { return taken_; }
  bool starved() const override { return buffered_ == 0 && !ended_; }

 private:
  const std::size_t capacity_;
  std::deque<std::vector<std::byte>> pieces_;
  std::size_t at_ = 0;  // The read offset in the first piece.
  std::size_t buffered_ = 0;
  std::uint64_t taken_ = 0;
  bool ended_ = false;
  bool closed_ = false;
  io::Wakeup reader_;
  io::Wakeup writer_;
};

class Follower final : public Feed {
 public:
  // Reads the staged blob `file`, which currently has `have` bytes, from offset `from` on. `blobs` must outlive this
  // object. A reader that is at most `min_lag` bytes behind never delays the writer.
  Follower(blob::BlobStore& blobs, std::string file, std::uint64_t from, std::uint64_t have, std::uint64_t min_lag);

  // Only counts the bytes. The caller must already have appended them to the file. Waits until the reader has
  // taken two bytes for each that was written, so that the reader catches up while the writer still advances.
  io::Task<bool> write(ConstBytes bytes) override;
  void end() override;
  void close() override;
  io::Task<Result<std::size_t>> read(Bytes out) override;
  std::uint64_t taken() const override { return at_ - from_; }
  bool starved() const override { return at_ == have_ && !ended_; }

 private:
  blob::BlobStore& blobs_;
  const std::string file_;
  const std::uint64_t from_;
  std::uint64_t at_;
  std::uint64_t have_;
  const std::uint64_t min_lag_;
  std::uint64_t extra_lag_;  // How many bytes beyond min_lag_ the reader may still be behind.
  io::Wakeup writer_;
  bool ended_ = false;
  bool closed_ = false;
  blob::PartialBlob partial_;
  std::shared_ptr<blob::StagedReader> reader_;  // Opened by the first read.
};

}  // namespace hansa::cluster
