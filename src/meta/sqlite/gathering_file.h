// GatheringFile: writes that follow on each other reach the file as one. SQLite writes each frame of its log in two
// calls, some twenty for a small commit.
//
// Only for a file whose bytes nobody else looks for before sync(): the log of a database with synchronous=FULL. A write
// that fails is the error of a later call, of sync() at the latest; what still waits when it is closed is dropped.
// One thread at a time. Private to the VFS.
#pragma once

#include <memory>
#include <vector>

#include "io/disk.h"

namespace hansa::meta::sqlite {

inline constexpr std::size_t max_gathered_bytes = 128 * KiB;

class GatheringFile final : public io::File {
 public:
  explicit GatheringFile(std::unique_ptr<io::File> file) : file_(std::move(file)) {}

  Result<std::size_t> read(std::uint64_t offset, Bytes out) override;
  Result<void> write(std::uint64_t offset, ConstBytes data) override;
  Result<void> sync() override;
  void start_writeback(std::uint64_t offset, std::uint64_t length) override { file_->start_writeback(offset, length); }
  Result<void> truncate(std::uint64_t length) override;
  Result<std::uint64_t> size() override;
  Result<std::uint64_t> links() override { return file_->links(); }
  int descriptor() const override { return -1; }

 private:
  Result<void> flush();

  const std::unique_ptr<io::File> file_;
  std::vector<std::byte> gathered_;
  std::uint64_t from_ = 0;  // where they belong
};

}  // namespace hansa::meta::sqlite
