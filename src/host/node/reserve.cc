#include "host/node/reserve.h"

#include <fcntl.h>

#include <algorithm>
#include <vector>

namespace hansa::node {
namespace {

constexpr std::uint64_t reserve_step = 64 * KiB;

template <class T>
bool is_out_of_space(const Result<T>& result) {
  return !result && result.error().code == ErrorCode::out_of_space;
}

// Allocates the blocks, because a sparse file would reserve nothing. After an error the file keeps what it has got.
Result<void> grow_file(io::Disk& disk, const std::string& path, std::uint64_t bytes) {
  HANSA_TRY(const auto file, disk.open(path, io::OpenMode::create));
  if (file->descriptor() >= 0 && ::fallocate(file->descriptor(), 0, 0, static_cast<off_t>(bytes)) == 0) return {};
  const std::vector<std::byte> zeros(reserve_step);
  HANSA_TRY(const std::uint64_t size, file->size());
  for (std::uint64_t at = size; at < bytes; at += zeros.size()) {
    HANSA_RETURN_IF_ERROR(file->write(at, ConstBytes(zeros).first(std::min<std::uint64_t>(zeros.size(), bytes - at))));
  }
  return file->sync();
}

class FileWithReserve final : public io::File {
 public:
  FileWithReserve(std::unique_ptr<io::File> file, Reserve& reserve) : file_(std::move(file)), reserve_(reserve) {}

  Result<void> write(std::uint64_t offset, ConstBytes data) override {
    auto written = file_->write(offset, data);
    while (is_out_of_space(written) && reserve_.release(reserve_step)) written = file_->write(offset, data);
    return written;
  }
  Result<void> truncate(std::uint64_t length) override {
    HANSA_RETURN_IF_ERROR(file_->truncate(length));
    reserve_.refill();
    return {};
  }
  Result<std::size_t> read(std::uint64_t offset, Bytes out) override { return file_->read(offset, out); }
  Result<void> sync() override { return file_->sync(); }  // A failed sync must not be repeated (P1).
  void drop_cache() override { file_->drop_cache(); }
  void start_writeback(std::uint64_t offset, std::uint64_t length) override { file_->start_writeback(offset, length); }
  Result<std::uint64_t> size() override { return file_->size(); }
  Result<std::uint64_t> links() override { return file_->links(); }
  int descriptor() const override { return file_->descriptor(); }

 private:
  const std::unique_ptr<io::File> file_;
  Reserve& reserve_;
};

class DiskWithReserve final : public io::Disk {
 public:
  DiskWithReserve(io::Disk& disk, Reserve& reserve, std::set<std::string> paths)
      : disk_(disk), reserve_(reserve), paths_(std::move(paths)) {}

  Result<std::unique_ptr<io::File>> open(const std::string& path, io::OpenMode mode) override {
    auto file = disk_.open(path, mode);
    if (!paths_.contains(path)) return file;
    while (is_out_of_space(file) && reserve_.release_for_new_file()) {
      file = disk_.open(path, mode);
      if (file) reserve_.refill();
    }
    if (!file) return file;
    return std::make_unique<FileWithReserve>(*std::move(file), reserve_);
  }
  Result<void> rename(const std::string& from, const std::string& to) override {
    HANSA_RETURN_IF_ERROR(disk_.rename(from, to));
    if (paths_.contains(from)) reserve_.refill();
    return {};
  }
  Result<void> remove(const std::string& path) override {
    HANSA_RETURN_IF_ERROR(disk_.remove(path));
    if (paths_.contains(path)) reserve_.refill();
    return {};
  }
  Result<void> link(const std::string& from, const std::string& to) override { return disk_.link(from, to); }
  Result<void> make_directories(const std::string& path) override { return disk_.make_directories(path); }
  Result<void> sync_directory(const std::string& path) override { return disk_.sync_directory(path); }
  Result<std::vector<io::DirectoryEntry>> list(const std::string& path) override { return disk_.list(path); }
  Result<io::FileInfo> info(const std::string& path) override { return disk_.info(path); }
  Result<io::DiskSpace> space(const std::string& path) override { return disk_.space(path); }
  Result<std::unique_ptr<io::DirectoryLock>> lock(const std::string& path) override { return disk_.lock(path); }

 private:
  io::Disk& disk_;
  Reserve& reserve_;
  const std::set<std::string> paths_;
};

}  // namespace

std::uint64_t Reserve::size_on(const io::DiskSpace& space) const {
  return std::min(bytes_, space.total / reserve_disk_fraction);
}

// Blocks and inodes run out independently, so a lack of one does not stop the other.
Result<void> Reserve::fill(std::uint64_t size) {
  const MutexLock guard(mutex_);
  Result<void> created = disk_.make_directories(inodes());
  for (std::size_t i = 0; created && i < reserve_inodes; ++i) {
    const auto spare = disk_.open(inodes() + "/" + std::to_string(i), io::OpenMode::create);
    if (!spare) created = spare.error();
  }
  const auto existing = disk_.info(file());
  if (!existing || existing->size < size) HANSA_RETURN_IF_ERROR(grow_file(disk_, file(), size));
  return created;
}

Result<void> Reserve::keep() {
  HANSA_TRY(const auto space, disk_.space(directory_));
  const std::uint64_t size = size_on(space);
  if (size == 0 || space.available / reserve_recreate_factor < size) return {};
  const auto filled = fill(size);
  return is_out_of_space(filled) ? Result<void>() : filled;
}

void Reserve::refill() {
  const auto space = disk_.space(directory_);
  if (space && disk_.info(file())) (void)fill(size_on(*space));  // keep() reports a lasting error.
}

bool Reserve::release(std::uint64_t bytes) {
  const MutexLock guard(mutex_);
  const auto opened = disk_.open(file(), io::OpenMode::write);
  const std::uint64_t size = opened ? (*opened)->size().value_or(0) : 0;
  // A journaling file system reuses the blocks only after the sync.
  return size > 0 && (*opened)->truncate(size - std::min(size, bytes)) && (*opened)->sync();
}

// XFS creates a file only if some hundred KiB are free. The next refill takes back what was not needed.
bool Reserve::release_for_new_file() {
  constexpr std::uint64_t creation_bytes = 512 * KiB;
  const auto spares = disk_.list(inodes());
  const bool inode = spares && !spares->empty() && disk_.remove(inodes() + "/" + spares->back().name);
  const auto space = disk_.space(directory_);
  const bool blocks = space && space->available < creation_bytes && release(creation_bytes);
  return inode || blocks;
}

// Only a write reveals an exhausted quota or a lack of inodes.
bool Reserve::is_needed() {
  if (const auto space = disk_.space(directory_); space && space->available < size_on(*space)) return true;
  const MutexLock guard(mutex_);
  const auto written = grow_file(disk_, file() + ".try", reserve_step);
  (void)disk_.remove(file() + ".try");
  return is_out_of_space(written);
}

std::unique_ptr<io::Disk> with_reserve(io::Disk& disk, Reserve& reserve, std::set<std::string> paths) {
  return std::make_unique<DiskWithReserve>(disk, reserve, std::move(paths));
}

}  // namespace hansa::node
