// CoalescingFile buffers consecutive writes and passes them to the file as one. SQLite writes each WAL frame in two
// calls, which makes about twenty calls for a small commit. Private to the VFS.
//
// Other handles see the data only after flush() or sync(). A write error is reported by a later call, at the latest by
// one of those. Data that is still buffered when the file is closed is discarded.
//
// Thread safety: use it from one thread at a time.
#pragma once

#include <memory>
#include <vector>

#include "base/io/disk.h"

namespace hansa::meta::sqlite {

inline constexpr std::size_t max_coalesced_bytes = 128 * KiB;

class CoalescingFile final : public io::File {
 public:
  explicit CoalescingFile(std::unique_ptr<io::File> file) : file_(std::move(file)) {}

  Result<std::size_t> read(std::uint64_t offset, Bytes out) override;
  Result<void> write(std::uint64_t offset, ConstBytes data) override;
  Result<void> sync() override;
  void start_writeback(std::uint64_t offset, std::uint64_t length) override { file_->start_writeback(offset, length); }
  Result<void> truncate(std::uint64_t length) override;
  Result<std::uint64_t> size() override;
  Result<std::uint64_t> links() override { return file_->links(); }
  int descriptor() const override { return -1; }

  // Passes the buffered bytes to the file. After an error they are lost.
  Result<void> flush();

 private:
  const std::unique_ptr<io::File> file_;
  std::vector<std::byte> buffer_;
  std::uint64_t from_ = 0;  // The file offset of the buffered bytes.
};

}  // namespace hansa::meta::sqlite
