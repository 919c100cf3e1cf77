#include "extensions/migrate/importer/tree_layouts.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <system_error>
#include <utility>

#include "base/oci/attachment.h"
#include "base/strings.h"
#include "extensions/migrate/layout/importer.h"

namespace hansa::importer {

std::string TreeLayouts::location_of(const std::string& directory) const {
  return std::string(strings::trim_end(tree_.location(directory), "/"));
}

void TreeLayouts::add_repository(const std::string& directory, oci::RepositoryName repository, bool from_registry) {
  files_.emplace(location_of(directory), LayoutFiles{directory});
  layouts_.push_back({location_of(directory), std::move(repository), from_registry});
}

io::Task<std::vector<std::string>> TreeLayouts::add_bundle(std::string directory, Naming naming) {
  const std::string path = location_of(directory);
  progress_.begin("listing the images of " + path);
  auto bundle = co_await read_bundle(tree_, directory, naming.fallback, progress_);
  if (!bundle) co_return std::vector{path + ": " + bundle.error().message};
  BundlePlan plan = plan_bundle(bundle->index, bundle->graph, naming);
  files_.emplace(path, std::move(bundle->files));
  for (auto& [repository, index] : plan.repositories) {
    layouts_.push_back(
        {.path = path, .repository = repository, .planned = std::make_shared<const LayoutIndex>(std::move(index))});
  }
  std::ranges::move(bundle->problems, std::back_inserter(plan.problems));
  for (std::string& problem : plan.problems) problem.insert(0, path + ": ");
  co_return std::move(plan.problems);
}

// The delivery of a single image is a push. skopeo writes a bundle for each image, so all bundles count together.
std::vector<OciLayout> TreeLayouts::layouts() const {
  std::map<oci::RepositoryName, std::set<oci::Digest>> images;
  for (const OciLayout& layout : layouts_) {
    if (!layout.planned) continue;
    for (const auto& [digest, entry] : layout.planned->entries) {
      const auto is_attachment = [&](const oci::Tag& tag) { return oci::subject_of(tag.text(), digest).has_value(); };
      if (!std::ranges::all_of(entry.tags, is_attachment)) images[layout.repository].insert(digest);
    }
  }
  std::vector<OciLayout> all = layouts_;
  for (OciLayout& layout : all) layout.guesses_times = images[layout.repository].size() > 1;
  return all;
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
