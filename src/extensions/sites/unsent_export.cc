#include "extensions/sites/unsent_export.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <utility>

#include "base/io/wait.h"
#include "base/strings.h"
#include "extensions/backup/storage.h"

namespace hansa::sites {
namespace {

std::string directory_for(std::string_view part) {
  const auto is_layout_file = [](std::string_view name) { return name == "index.json" || name == "oci-layout"; };
  const auto clashes =
      std::ranges::count_if(strings::split(part.substr(0, part.find_first_of(":@")), '/'), is_layout_file);
  return clashes == 0 ? "images" : fmt::format("images-{}", clashes + 1);
}

// With these annotations, `hansa import` refuses an image that other users could read at the target.
auto namespace_annotations(const std::vector<Difference>& differences) {
  decltype(exporter::ExportOptions::annotations) annotations;
  for (const Difference& one : differences) {
    if (one.parts.empty()) continue;
    const std::string& part = one.parts.front();
    annotations[part.substr(0, part.find_first_of(":@"))] = one.annotations;
  }
  return annotations;
}

}  // namespace

io::Task<Result<UnsentExport>> export_unsent(exporter::ExportPorts ports, std::string directory,
                                             std::vector<Difference> differences) {
  // An earlier export may have the only copy of an image, and this one would replace its index.
  const auto claim = [&]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(ports.disk.make_directories(directory));
    HANSA_TRY(const auto entries, ports.disk.list(directory));
    return entries.empty() ? Result<void>() : refusal(directory + " is not empty; name a new directory");
  };
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::disk, claim));

  UnsentImages images;
  std::string list;
  for (const std::string_view kind : {unsent_revocation, unsent_change, unsent_image}) {
    for (const Difference& one : differences) {
      if (one.unsent != kind) continue;
      images.insert(one.parts.begin(), one.parts.end());
      list += fmt::format("{}: {}: {}\n", kind, one.item, one.detail);
    }
  }
  const auto storage = backup::make_directory_storage(ports.disk, ports.random, directory);
  HANSA_CO_RETURN_IF_ERROR(co_await backup::put_text(*storage, unsent_changes_file, std::move(list)));

  std::map<std::string, UnsentImages> by_directory;
  for (const std::string& part : images) by_directory[directory_for(part)].insert(part);
  UnsentExport out{fingerprint_of(images)};
  for (const auto& [below, parts] : by_directory) {
    const auto selects = [&](const oci::RepositoryName& name, const std::string& reference) {
      return parts.contains(name.text() + (reference.contains(':') ? "@" : ":") + reference);
    };
    exporter::ExportOptions options{out.directories.emplace_back(directory + "/" + below), {}, selects};
    options.annotations = namespace_annotations(differences);
    HANSA_CO_TRY(const auto report, co_await exporter::export_layouts(ports, std::move(options)));
    out.damaged.insert(out.damaged.end(), report.problems.begin(), report.problems.end());
  }
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::sync, [&] { return ports.disk.sync_directory(directory); }));
  co_return out;
}

}  // namespace hansa::sites
