#include "extensions/migrate/importer/disk_layouts.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <system_error>
#include <utility>

#include "base/io/wait.h"
#include "extensions/migrate/layout/importer.h"

namespace hansa::importer {
namespace {

std::string layout_file(const std::string& layout, const oci::Digest& digest) {
  return layout + "/blobs/" + std::string(to_string(digest.algorithm())) + "/" + digest.hex();
}

}  // namespace

io::Task<Result<std::string>> DiskLayouts::read_index(OciLayout layout) {
  return read_source_file(layout.path + "/index.json", max_index_file);
}

// The modification time of a manifest's file is its push time. Ties keep the order of index.json, to which zot appends.
// If manifest files are hard-linked between repositories, their times are meaningless and only that order is used.
LayoutAccess::Entries DiskLayouts::in_order_of_push(const LayoutIndex& index, const OciLayout& layout) {
  Entries out(index.entries.begin(), index.entries.end());
  std::map<oci::Digest, std::filesystem::file_time_type> times;
  bool linked = false;
  for (const auto& [digest, entry] : out) {
    std::error_code error;
    const std::string file = layout_file(layout.path, digest);
    const auto time = std::filesystem::last_write_time(file, error);
    times[digest] = error ? std::filesystem::file_time_type::min() : time;
    const auto names = std::filesystem::hard_link_count(file, error);
    linked = linked || (!error && names > 1);
  }
  for (auto& [digest, time] : times) {
    if (linked || index.in_push_order) time = std::filesystem::file_time_type::min();
  }
  std::ranges::sort(out, {}, [&times](const auto& one) { return std::pair(times.at(one.first), one.second.row); });
  return out;
}

io::Task<Result<std::string>> DiskLayouts::read_manifest(OciLayout layout, oci::Digest digest) {
  const std::string path = layout_file(layout.path, digest);
  HANSA_CO_TRY(auto body, co_await read_source_file(path, oci::max_manifest_size));
  co_return co_await verified_manifest(std::move(body), digest, path);
}

// A path that cannot be examined is not absent, so that the attempt to read it reports the reason.
io::Task<bool> DiskLayouts::is_absent(OciLayout layout, oci::Digest digest) {
  auto examine = [path = layout_file(layout.path, digest)] {
    std::error_code ignored;
    return std::filesystem::symlink_status(path, ignored).type() == std::filesystem::file_type::not_found;
  };
  co_return co_await io::blocking(io::Pool::disk, std::move(examine));
}

io::Task<Result<void>> DiskLayouts::transfer_blob(registry::Registry& registry, OciLayout layout, oci::Digest digest) {
  return import_source_file(registry, std::move(layout.repository), digest, layout_file(layout.path, digest),
                            transfer_);
}

}  // namespace hansa::importer
