// The byte streams that backups and restores are made of. Each serves one reader.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/io/byte_source.h"
#include "base/io/disk.h"
#include "base/oci/digest.h"

namespace hansa::backup {

using Stream = std::shared_ptr<io::ByteSource>;

inline constexpr std::size_t stream_chunk = 1 * MiB;

// Reads `count` bytes. The result is shorter only if the stream has ended.
io::Task<Result<std::string>> read_up_to(io::ByteSource& source, std::size_t count);

// Passes a stream of about `size` bytes to `consume`, in chunks that are not empty.
using ConsumeChunk = std::function<io::Task<Result<void>>(std::string chunk)>;
io::Task<Result<void>> for_each_chunk(io::ByteSource& source, std::uint64_t size, ConsumeChunk consume);

class FileStream final : public io::ByteSource {
 public:
  explicit FileStream(std::unique_ptr<io::File> file) : file_(std::move(file)) {}
  io::Task<Result<std::size_t>> read(Bytes out) override;

 private:
  std::unique_ptr<io::File> file_;
  std::uint64_t offset_ = 0;
};

// Fails with ErrorCode::corrupt in place of its end unless the bytes have the given digest and size.
class VerifiedStream final : public io::ByteSource {
 public:
  // `on_read` receives the number of bytes of each read.
  VerifiedStream(Stream source, const oci::Digest& digest, std::uint64_t size, std::function<void(std::size_t)> on_read)
      : source_(std::move(source)),
        digest_(digest),
        left_(size),
        hasher_(digest.algorithm()),
        on_read_(std::move(on_read)) {}
  io::Task<Result<std::size_t>> read(Bytes out) override;
  // Returns the error of read(), which lets a caller tell it from an error of whatever consumed the stream.
  const std::optional<Error>& failure() const { return failure_; }

 private:
  io::Task<Result<std::size_t>> read_and_hash(Bytes out);

  Stream source_;
  const oci::Digest digest_;
  std::uint64_t left_;
  oci::Hasher hasher_;
  std::function<void(std::size_t)> on_read_;
  std::optional<Error> failure_;
};

// Runs `cleanup` for a few seconds at most, even if the caller is cancelled, and ignores its result.
io::Task<void> clean_up(io::Task<Result<void>> cleanup);

}  // namespace hansa::backup
