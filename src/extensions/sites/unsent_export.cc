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

constexpr std::string_view images_directory = "images";
constexpr std::string_view conflicts_directory = "conflicts";
constexpr std::string_view quarantine_directory = "quarantine";

std::string directory_for(std::string_view base, std::string_view part) {
  const auto is_layout_file = [](std::string_view name) { return name == "index.json" || name == "oci-layout"; };
  const auto clashes =
      std::ranges::count_if(strings::split(part.substr(0, part.find_first_of(":@")), '/'), is_layout_file);
  return clashes == 0 ? std::string(base) : fmt::format("{}-{}", base, clashes + 1);
}

struct ExportPlan {
  std::string list;  // The text of changes.txt.
  UnsentImages images;
  std::map<std::string, UnsentImages> by_directory;
  std::int64_t pushed_before_ms = 0;
};

// What the other site has done that an import must not undo.
struct Hazards {
  std::set<std::string> changed_there;
  std::map<std::string, std::string> purged_copies;
};

struct Placement {
  std::string_view directory = images_directory;
  std::string reason = {};  // For changes.txt. It is empty for `images_directory`.
};

Placement place(const Difference& image, const Hazards& hazards) {
  Placement placement;
  const auto is_copy = [&](const std::string& part) { return hazards.purged_copies.contains(part); };
  if (const auto copy = std::ranges::find_if(image.parts, is_copy); copy != image.parts.end()) {
    placement = {quarantine_directory,
                 fmt::format("it has content of {}, which was purged", hazards.purged_copies.at(*copy))};
  }
  const auto is_changed = [&](const std::string& part) { return hazards.changed_there.contains(part); };
  if (const auto conflict = std::ranges::find_if(image.parts, is_changed); conflict != image.parts.end()) {
    placement.directory = conflicts_directory;
    strings::append_item(
        placement.reason, ", and ",
        fmt::format("{} has {} {}", image.site, conflict->contains('@') ? "removed" : "moved or deleted", *conflict));
  }
  return placement;
}

ExportPlan plan_export(const std::vector<Difference>& differences) {
  Hazards hazards;
  for (const Difference& one : differences) {
    hazards.changed_there.insert(one.changed_there);
    hazards.purged_copies.insert(one.purged_copies.begin(), one.purged_copies.end());
  }
  ExportPlan plan;
  for (const std::string_view kind : {unsent_revocation, unsent_change, unsent_image}) {
    for (const Difference& one : differences) {
      if (one.unsent != kind) continue;
      plan.pushed_before_ms = std::max(plan.pushed_before_ms, one.pushed_before_ms);
      const auto [directory, reason] = place(one, hazards);
      for (const std::string& part : one.parts) {
        plan.images.insert(part);
        plan.by_directory[directory_for(directory, part)].insert(part);
      }
      plan.list += fmt::format("{}: {}: {}", kind, one.item, one.detail);
      if (!reason.empty()) plan.list += fmt::format("; in {}, because {}", directory, reason);
      plan.list += '\n';
    }
  }
  return plan;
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
  // Require an empty directory. This export would overwrite the index of an earlier export, which may hold the only
  // copy of an image.
  const auto claim = [&]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(ports.disk.make_directories(directory));
    HANSA_TRY(const auto entries, ports.disk.list(directory));
    return entries.empty() ? Result<void>() : refusal(directory + " is not empty; name a new directory");
  };
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::disk, claim));

  const ExportPlan plan = plan_export(differences);
  const auto storage = backup::make_directory_storage(ports.disk, ports.random, directory);
  HANSA_CO_RETURN_IF_ERROR(co_await backup::put_text(*storage, unsent_changes_file, plan.list));

  UnsentExport out{fingerprint_of(plan.images)};
  for (const auto& [below, parts] : plan.by_directory) {
    auto& written = below.starts_with(conflicts_directory)    ? out.conflicts
                    : below.starts_with(quarantine_directory) ? out.quarantine
                                                              : out.directories;
    const auto selects = [&](const oci::RepositoryName& name, const std::string& reference) {
      return parts.contains(name.text() + (reference.contains(':') ? "@" : ":") + reference);
    };
    exporter::ExportOptions options{written.emplace_back(directory + "/" + below), {}, selects};
    options.annotations = namespace_annotations(differences);
    options.pushed_before_ms = plan.pushed_before_ms;
    HANSA_CO_TRY(const auto report, co_await exporter::export_layouts(ports, std::move(options)));
    out.damaged.insert(out.damaged.end(), report.problems.begin(), report.problems.end());
  }
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::sync, [&] { return ports.disk.sync_directory(directory); }));
  co_return out;
}

}  // namespace hansa::sites
