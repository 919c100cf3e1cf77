#include "host/node/reserve.h"

#include <algorithm>
#include <vector>

namespace hansa::node {
namespace {

std::string reserve_path(const std::string& root) {
  return root + "/reserve";
}

std::uint64_t size_on(const io::DiskSpace& space, std::uint64_t bytes) {
  return std::min(bytes, space.total / reserve_disk_fraction);
}

// Writes real zeros, because a sparse file would reserve nothing.
Result<void> write_zeros(io::Disk& disk, const std::string& path, std::uint64_t bytes) {
  constexpr std::size_t piece = 256 * KiB;
  const std::vector<std::byte> zeros(std::min<std::uint64_t>(piece, bytes));
  HANSA_TRY(auto file, disk.open(path, io::OpenMode::create));
  HANSA_CHECK(file->truncate(0));
  for (std::uint64_t at = 0; at < bytes; at += zeros.size()) {
    HANSA_CHECK(file->write(at, ConstBytes(zeros).first(std::min<std::uint64_t>(zeros.size(), bytes - at))));
  }
  return file->sync();
}

// Only a write reveals an exhausted quota or a lack of inodes.
bool can_write(io::Disk& disk, const std::string& root) {
  const std::string path = reserve_path(root) + ".try";
  const auto written = write_zeros(disk, path, 64 * KiB);
  static_cast<void>(disk.remove(path).has_value());
  return written || written.error().code != ErrorCode::out_of_space;
}

}  // namespace

bool use_reserve(io::Disk& disk, Logger& log, const std::string& root, std::uint64_t bytes) {
  if (!disk.info(reserve_path(root))) return false;  // There is no reserve.
  const auto space = disk.space(root);
  if (!space) return false;
  const bool reported_full = space->available < size_on(*space, bytes);
  if (!reported_full && can_write(disk, root)) return false;
  if (!disk.remove(reserve_path(root))) return false;
  log.warn("the disk is full; released the reserved space in order to start; free disk space now", {{"path", root}});
  return !reported_full;
}

Result<void> keep_reserve(io::Disk& disk, const std::string& root, std::uint64_t bytes) {
  HANSA_TRY(const auto space, disk.space(root));
  const std::uint64_t size = size_on(space, bytes);
  const auto existing = disk.info(reserve_path(root));
  if (existing && existing->size == size) return {};
  if (size == 0 || space.available / reserve_recreate_factor < size) return {};
  const auto made = write_zeros(disk, reserve_path(root), size);
  if (made) return {};
  (void)disk.remove(reserve_path(root));
  return made;
}

}  // namespace hansa::node
