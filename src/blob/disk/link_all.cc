// Hard-links all blobs into another directory on the same file system, for backups.
#include "blob/disk/store_impl.h"
#include "io/wait.h"

namespace hansa::blob::disk {

io::Task<Result<std::uint64_t>> Store::link_all(std::string root) {
  const BlobPaths target_paths(std::move(root));
  io::TaskContext& context = co_await io::current_context();
  std::uint64_t count = 0;
  for (const auto algorithm : all_algorithms) {
    const std::string from = paths_.algorithm_directory(algorithm);
    const std::string to = target_paths.algorithm_directory(algorithm);
    auto list_entries = [this, &from] { return disk_.list(from); };
    HANSA_CO_TRY(const auto directories, co_await io::blocking(io::Pool::maintenance, std::move(list_entries)));
    for (const auto& directory : directories) {
      if (!directory.directory) continue;
      if (context.cancelled()) co_return make_error(ErrorCode::cancelled, "the node is shutting down");
      auto link = [this, source = from + "/" + directory.name, target = to + "/" + directory.name] {
        return link_directory(source, target);
      };
      HANSA_CO_TRY(const std::uint64_t linked, co_await io::blocking(io::Pool::maintenance, std::move(link)));
      count += linked;
    }
  }
  co_return count;
}

Result<std::uint64_t> Store::link_directory(const std::string& from, const std::string& to) {
  HANSA_CHECK(disk_.make_directories(to));
  HANSA_TRY(const auto entries, disk_.list(from));
  std::uint64_t count = 0;
  for (const auto& entry : entries) {
    auto linked = disk_.link(from + "/" + entry.name, to + "/" + entry.name);
    if (!linked && linked.error().code == ErrorCode::not_found) continue;  // Quarantined in the meantime.
    if (!linked) return std::move(linked).error();
    if (!entry.name.ends_with(".crc")) ++count;
  }
  HANSA_CHECK(disk_.sync_directory(to));
  return count;
}

}  // namespace hansa::blob::disk
