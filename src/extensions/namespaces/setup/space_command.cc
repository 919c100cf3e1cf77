// `hansa space` shows the account of space, and `hansa space prune` deletes what no tag needs.
#include <fmt/core.h>

#include <algorithm>
#include <string>

#include "extensions/namespaces/api/routes.h"
#include "extensions/namespaces/setup/commands.h"
#include "extensions/namespaces/space/report.h"

namespace hansa::cli {
namespace {

constexpr const char* space_help = R"(Only administrators may omit --namespace. See docs/how-to/manage-space.md.

Examples:
  hansa space config.json
  hansa space --namespace team --registry registry.example.org
  hansa space prune --untagged --namespace team --dry-run config.json)";

// Each pass deletes one level: an index, then its platforms, then their signatures.
constexpr int max_prune_passes = 8;

namespaces::LimitUse limit_use_of(const Json& json) {
  return {json_number(json, "used"), json_number(json, "limit")};
}

// Returns text such as "8.0 MiB of 10.0 MiB (80%)".
std::string limit_use_text(const Json& json, bool in_bytes = true) {
  const namespaces::LimitUse use = limit_use_of(json);
  const auto amount = [in_bytes](std::uint64_t value) { return in_bytes ? format_size(value) : std::to_string(value); };
  if (use.limit == 0) return amount(use.used);
  return fmt::format("{} of {} ({:.0f}%)", amount(use.used), amount(use.limit), 100 * use.ratio());
}

bool is_near_a_limit(const Json& space) {
  constexpr double nearly_full = 0.8;
  for (const Json& use : json_member(space, "limits")) {
    if (limit_use_of(use).ratio() >= nearly_full) return true;
  }
  return false;
}

// Returns true if a disk is full or the metadata nears its quota. Deleting images does not mend any other problem, such
// as a member that is down. A fault has no code, so its text tells a full disk from a broken one.
bool lacks_space(const Json& status) {
  constexpr double metadata_warning = 0.6;  // The level of the alert HansaMetadataNearlyFull.
  for (const Json& member : json_member(status, "members")) {
    const std::string faults = json_member(member, "faults").dump();
    if (json_flag(member, "disk_full") || faults.find(" space") != std::string::npos) return true;
  }
  return json_flag(json_member(status, "metadata"), "out_of_space") ||
         limit_use_of(json_member(json_member(status, "space"), "metadata")).ratio() >= metadata_warning;
}

void print_space_in_status(const Json& status) {
  const Json& space = json_member(status, "space");
  if (!space.is_object()) return;
  const auto bytes = [&](registry::SpacePart part) {
    return json_number(json_member(space, "bytes"), registry::key_of(part));
  };
  std::string line = "space: " + format_size(json_number(space, "total"));
  for (const registry::SpacePart part : registry::all_space_parts) {
    if (bytes(part) > 0) line += fmt::format(", {} {}", label_of(part), format_size(bytes(part)));
  }
  print_line(fmt::format("{}; metadata {}; see `hansa space`", line, limit_use_text(json_member(space, "metadata"))));
  const registry::SpacePart largest = std::ranges::max(registry::all_space_parts, {}, bytes);
  if (bytes(largest) == 0 || json_string(status, "health") == "healthy" || !lacks_space(status)) return;
  print_line(fmt::format("to free the space of {}: {}", label_of(largest),
                         json_string(json_member(space, "remedies"), registry::key_of(largest))));
}

void print_space_overview(const Json& space) {
  print_space(space, SpaceAdvice::always);
  Json rows = Json::array();
  for (const Json& one : json_member(space, "namespaces")) {
    rows.push_back(space_cells(one));
    rows.back()["name"] = json_string(one, "name");
  }
  if (rows.empty()) return;
  print_line();
  print_table(rows, {{"NAMESPACE", "name"},
                     {"TOTAL", "total"},
                     {"IMAGES", "images"},
                     {"UNTAGGED", "untagged"},
                     {"HISTORY", "history"},
                     {"NO MANIFEST", "unattached"}});
  if (json_flag(space, "truncated")) print_line("Smaller namespaces are not listed; show one with --namespace NAME.");
}

// Tells a caller who may not act on the whole registry that a namespace needs only a role.
Result<void> with_namespace_hint(const Call& call, Result<void> result) {
  if (result || call.has("--namespace")) return result;
  Error error = std::move(result).error();
  // An untrusted certificate has the same code, but no status.
  if (error.code == ErrorCode::denied && error.details && error.details->contains("status")) {
    error.message += "\nFor a namespace in which you have a role, add --namespace NAME";
  }
  return error;
}

Result<void> show_space(Call& call) {
  const char* const path = call.has("--namespace") ? namespaces::namespace_space_path : namespaces::space_path;
  return with_namespace_hint(call, call.show({.path = path, .names = call.texts("--namespace")}, print_space_overview));
}

// Prunes one part of the account, and prints the deleted items page by page.
class PruneRun {
 public:
  explicit PruneRun(Call& call) : call_(call), of_blobs_(call.has("--blobs")), dry_run_(call.has("--dry-run")) {}

  Result<void> run() {
    bool more = true;
    for (int pass = 0; more && pass < max_prune_passes; ++pass) {
      const std::uint64_t before = deleted_;
      HANSA_RETURN_IF_ERROR(run_pass());
      more = !of_blobs_ && !dry_run_ && deleted_ > before && !spared_.empty();
    }
    call_.print({{"deleted", deleted_}, {"spared", spared_}, {"more", more}},
                [&](const Json&) { print_summary(more); });
    return {};
  }

 private:
  static std::string name_of(const Json& item) {
    return json_string(item, "repository") + "@" + json_string(item, "digest");
  }
  void print_deleted(const std::string& what) const { print_line((dry_run_ ? "would delete " : "deleted ") + what); }

  Result<void> run_pass() {
    Request request{.method = "POST",
                    .path = call_.has("--namespace") ? namespaces::namespace_prune_path : namespaces::prune_path,
                    .names = call_.texts("--namespace"),
                    .body = call_.fields()};
    request.body["part"] = of_blobs_ ? "unattached" : "untagged";
    spared_ = Json::array();
    return call_.for_each_page(std::move(request), [this](const Json& page) {
      for (const Json& item : json_member(page, "items")) {
        if (!json_flag(item, "deleted")) {
          spared_.push_back(item);
          continue;
        }
        ++deleted_;
        if (!call_.json()) print_deleted(name_of(item));
      }
      return true;
    });
  }

  void print_summary(bool more) const {
    for (const Json& item : spared_) print_line("spared " + name_of(item) + ": " + json_string(item, "reason"));
    print_deleted(of_blobs_ ? format_count(deleted_, "blob", "blobs")
                            : format_count(deleted_, "manifest", "manifests"));
    if (more) print_line("More may have become unused; run this command again.");
    if (spared_.empty() || of_blobs_) return;
    if (dry_run_) print_line("The platforms and signatures of a deleted image would go with it.");
    if (call_.has("--force")) return;
    print_line(fmt::format("To delete images that may be in use too, run `hansa space prune --untagged --force{}`.",
                           call_.has("--namespace") ? " --namespace " + call_.text("--namespace") : ""));
  }

  Call& call_;
  const bool of_blobs_;
  const bool dry_run_;
  std::uint64_t deleted_ = 0;
  Json spared_;  // By the last pass.
};

}  // namespace

Json space_cells(const Json& space) {
  if (!space.is_object()) return Json::object();
  const auto bytes = [&](const char* part) { return json_number(json_member(space, "bytes"), part); };
  const auto against = [&](const char* limit, std::uint64_t used) {
    const Json& use = json_member(json_member(space, "limits"), limit);
    return use.is_object() ? limit_use_text(use) : format_size(used);
  };
  return {{"total", format_size(json_number(space, "total"))},
          {"images", against("quota", bytes("tagged") + bytes("untagged"))},
          {"untagged", format_size(bytes("untagged"))},
          {"history", against("history", bytes("kept"))},
          {"unattached", format_size(bytes("unattached"))}};
}

void print_space(const Json& space, SpaceAdvice advice) {
  if (!space.is_object()) return;
  Json rows = Json::array();
  for (const registry::SpacePart part : registry::all_space_parts) {
    const char* const key = registry::key_of(part);
    rows.push_back({{"part", label_of(part)},
                    {"size", format_size(json_number(json_member(space, "bytes"), key))},
                    {"remedy", json_member(json_member(space, "remedies"), key)}});
  }
  rows.push_back({{"part", "total"}, {"size", format_size(json_number(space, "total"))}});
  if (space.contains("metadata")) rows.push_back({{"part", "metadata"}, {"size", limit_use_text(space["metadata"])}});
  Columns columns = {{"PART", "part"}, {"SIZE", "size"}, {"TO FREE IT", "remedy"}};
  if (advice == SpaceAdvice::near_a_limit && !is_near_a_limit(space)) columns.pop_back();
  print_table(rows, columns);
  constexpr std::array<const char*, namespaces::space_limit_names.size()> labels{
      "images (the quota)", "images and unfinished pushes", "blobs waiting for collection", "the history",
      "changes that keep content"};
  for (std::size_t i = 0; i < labels.size(); ++i) {
    const Json& use = json_member(json_member(space, "limits"), namespaces::space_limit_names[i]);
    if (use.is_object())
      print_line(fmt::format("limit of {}: {}", labels[i], limit_use_text(use, i + 1 < labels.size())));
  }
  if (!json_flag(space, "allUploads")) print_line("note: open uploads on other members may be missing");
  if (json_flag(space, "loading")) print_line("note: the layers of some large manifests are not assigned to them yet");
  if (json_flag(space, "stale")) print_line("note: the metadata store does not respond, so this may be out of date");
}

void add_space_command(Commands& commands) {
  commands.status_printers.push_back(print_space_in_status);
  const Option name = text_option("--namespace", "NAME", "Only the repositories below this name");
  Command& command = commands.add(Topic::images, "space", "Show what takes space, and what frees it", {name});
  command.details(space_help).anywhere(show_space);
  command.verb("prune", "Delete untagged images or unused blobs now", {name})
      .exactly_one_of({flag("--untagged", "The images to which no tag leads"),
                       flag("--blobs", "The blobs without a manifest; a push in progress must then be repeated")})
      .with({flag("--force", "Also the images that may be in use by digest, or that retention may keep").field("force"),
             flag("--dry-run", "Change nothing").field("dryRun")})
      .anywhere([](Call& call) { return with_namespace_hint(call, PruneRun(call).run()); });
}

}  // namespace hansa::cli
