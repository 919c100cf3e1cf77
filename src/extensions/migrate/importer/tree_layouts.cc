#include "extensions/migrate/importer/tree_layouts.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <system_error>
#include <utility>

#include "base/strings.h"

namespace hansa::importer {

std::string TreeLayouts::location_of(const std::string& directory) const {
  return std::string(strings::trim_end(tree_.location(directory), "/"));
}

void TreeLayouts::add_repository(const std::string& directory, oci::RepositoryName repository, bool from_registry) {
  files_.emplace(location_of(directory), LayoutFiles{directory});
  stored_.push_back({location_of(directory), std::move(repository), from_registry});
}

io::Task<void> TreeLayouts::add_bundle(std::string directory, Naming naming, ImportReport& report) {
  const std::string path = location_of(directory);
  progress_.begin("listing the images of " + path);
  auto bundle = co_await read_bundle(tree_, directory, naming, progress_);
  if (!bundle) co_return report.problems.push_back(path + ": " + bundle.error().message);
  for (const std::string& problem : bundle->problems) report.problems.push_back(path + ": " + problem);
  files_.emplace(path, std::move(bundle->files));
  bundles_.push_back({path, std::move(bundle->index), std::move(bundle->graph), std::move(naming)});
}

std::set<std::string> TreeLayouts::unused(std::set<std::string> files) const {
  for (const auto& [location, layout] : files_) {
    for (const auto& [digest, path] : layout.paths) files.erase(path);
  }
  return files;
}

std::vector<OciLayout> TreeLayouts::plan(ImportReport& report) const {
  SourcePlan plan = plan_source(stored_, bundles_);
  std::ranges::move(plan.problems, std::back_inserter(report.problems));
  return std::move(plan.layouts);
}

io::Task<Result<std::string>> TreeLayouts::read_index(OciLayout layout) {
  return tree_.read(files_.at(layout.path).directory + "index.json", max_index_file);
}

// The modification time of a manifest's file is its push time. Ties keep the order of index.json, to which zot appends.
// If manifest files are hard-linked between repositories, their times are meaningless and only that order is used.
// All pushes then have the time of index.json. The files of a bundle only tell when a tool has written them.
LayoutAccess::Entries TreeLayouts::in_order_of_push(const LayoutIndex& index, const OciLayout& layout) {
  Entries out(index.entries.begin(), index.entries.end());
  std::map<oci::Digest, std::int64_t> times;
  bool linked = false;
  for (const auto& [digest, entry] : out) {
    std::error_code error;
    const std::string file = tree_.file_on_disk(blob_path(layout, digest));
    times[digest] = modification_time(file);
    const auto names = std::filesystem::hard_link_count(file, error);
    linked = linked || (!error && names > 1);
  }
  const std::int64_t last_change =
      modification_time(tree_.file_on_disk(files_.at(layout.path).directory + "index.json"));
  for (auto& [digest, entry] : out) {
    if (linked || index.in_push_order) times[digest] = last_change;
    if (!layout.planned && !entry.pushed) entry.pushed = as_push_time(times[digest]);
  }
  std::ranges::sort(out, {}, [&times](const auto& one) { return std::pair(times.at(one.first), one.second.row); });
  return out;
}

io::Task<bool> TreeLayouts::is_absent(OciLayout layout, oci::Digest digest) {
  co_return !co_await tree_.has(blob_path(layout, digest));
}

}  // namespace hansa::importer
