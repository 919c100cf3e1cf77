#include "base/io/directory_tree.h"

#include <vector>

namespace hansa::io {

Result<std::uint64_t> size_of_tree(Disk& disk, const std::string& path) {
  HANSA_TRY(const FileInfo info, disk.info(path));
  if (!info.directory) return info.size;
  std::uint64_t size = 0;
  HANSA_TRY(const auto entries, disk.list(path));
  for (const DirectoryEntry& entry : entries) {
    HANSA_TRY(const std::uint64_t inside, size_of_tree(disk, path + "/" + entry.name));
    size += inside;
  }
  return size;
}

Result<void> copy_tree(Disk& disk, const std::string& from, const std::string& to) {
  HANSA_TRY(const FileInfo info, disk.info(from));
  if (info.directory) {
    HANSA_RETURN_IF_ERROR(disk.make_directories(to));
    HANSA_TRY(const auto entries, disk.list(from));
    for (const DirectoryEntry& entry : entries)
      HANSA_RETURN_IF_ERROR(copy_tree(disk, from + "/" + entry.name, to + "/" + entry.name));
    return {};
  }
  HANSA_TRY(const auto source, disk.open(from, OpenMode::read));
  HANSA_TRY(const auto copy, disk.open(to, OpenMode::create_private));
  std::vector<std::byte> piece(MiB);
  for (std::uint64_t at = 0;;) {
    HANSA_TRY(const std::size_t bytes, source->read(at, piece));
    if (bytes == 0) return {};
    HANSA_RETURN_IF_ERROR(copy->write(at, ConstBytes(piece).first(bytes)));
    at += bytes;
  }
}

Result<void> sync_tree(Disk& disk, const std::string& path) {
  HANSA_TRY(const FileInfo info, disk.info(path));
  if (!info.directory) {
    HANSA_TRY(const auto file, disk.open(path, OpenMode::write));
    return file->sync();
  }
  HANSA_TRY(const auto entries, disk.list(path));
  for (const DirectoryEntry& entry : entries) HANSA_RETURN_IF_ERROR(sync_tree(disk, path + "/" + entry.name));
  return disk.sync_directory(path);
}

Result<void> remove_tree(Disk& disk, const std::string& path) {
  if (const auto removed = disk.remove(path); removed || removed.error().code == ErrorCode::not_found) return {};
  HANSA_TRY(const auto entries, disk.list(path));
  for (const DirectoryEntry& entry : entries) HANSA_RETURN_IF_ERROR(remove_tree(disk, path + "/" + entry.name));
  return disk.remove(path);
}

}  // namespace hansa::io
