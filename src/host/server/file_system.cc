#include "host/server/file_system.h"

#include <linux/magic.h>
#include <sys/vfs.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

namespace hansa::server {
namespace {

struct UnfitFileSystem {
  std::uint32_t type;  // The f_type of statfs(2).
  std::string_view name;
  std::string_view risk;
};

constexpr std::string_view risk_in_memory = "its files are lost when the machine restarts";
constexpr std::string_view risk_of_server = "its locks and its fsync depend on another program";
constexpr std::string_view risk_without_journal = "a power cut can corrupt it";

constexpr auto unfit_file_systems = std::to_array<UnfitFileSystem>({
    {TMPFS_MAGIC, "tmpfs", risk_in_memory},
    {RAMFS_MAGIC, "ramfs", risk_in_memory},
    {OVERLAYFS_SUPER_MAGIC, "overlayfs", "in a container, its files are removed with the container"},
    {FUSE_SUPER_MAGIC, "FUSE", risk_of_server},
    {NFS_SUPER_MAGIC, "NFS", risk_of_server},
    {CIFS_SUPER_MAGIC, "SMB", risk_of_server},
    {SMB2_SUPER_MAGIC, "SMB", risk_of_server},
    {CEPH_SUPER_MAGIC, "CephFS", risk_of_server},
    {V9FS_MAGIC, "9p", risk_of_server},
    {MSDOS_SUPER_MAGIC, "FAT", risk_without_journal},
    {EXFAT_SUPER_MAGIC, "exFAT", risk_without_journal},
});

}  // namespace

void warn_of_unfit_file_system(const std::string& directory, Logger& log) {
  struct statfs info{};
  if (::statfs(directory.c_str(), &info) != 0) return;
  const auto unfit =
      std::ranges::find(unfit_file_systems, static_cast<std::uint32_t>(info.f_type), &UnfitFileSystem::type);
  if (unfit == unfit_file_systems.end()) return;
  log.warn("the data directory is on an unfit file system; move storage.rootDirectory to ext4, XFS or btrfs",
           {{"path", directory}, {"file_system", unfit->name}, {"risk", unfit->risk}});
}

}  // namespace hansa::server
