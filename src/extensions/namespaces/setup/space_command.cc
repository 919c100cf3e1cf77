// `hansa space` shows the account of space, and `hansa space prune` deletes what no tag needs.
#include <fmt/core.h>

#include <algorithm>
#include <string>

#include "extensions/namespaces/operations.h"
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

std::uint64_t bytes_of_part(const answers::Space& space, registry::SpacePart part) {
  const auto found = space.bytes.find(registry::key_of(part));
  return found == space.bytes.end() ? 0 : found->second;
}

std::string remedy_of_part(const answers::Space& space, registry::SpacePart part) {
  const auto found = space.remedies.find(registry::key_of(part));
  return found == space.remedies.end() ? "-" : found->second;
}

// Returns text such as "8.0 MiB of 10.0 MiB (80%)".
std::string limit_use_text(const answers::LimitUse& use, bool in_bytes = true) {
  const auto amount = [in_bytes](std::uint64_t value) { return in_bytes ? format_size(value) : std::to_string(value); };
  if (use.limit == 0) return amount(use.used);
  return fmt::format("{} of {} ({:.0f}%)", amount(use.used), amount(use.limit), 100 * use.ratio());
}

bool is_near_a_limit(const answers::Space& space) {
  constexpr double nearly_full = 0.8;
  for (const auto& [name, use] : space.limits) {
    if (use.ratio() >= nearly_full) return true;
  }
  return false;
}

// Returns true if a disk is full or the metadata nears its quota. Deleting images does not mend any other problem, such
// as a member that is down. A fault has no code, so its text tells a full disk from a broken one.
bool lacks_space(const answers::ClusterStatus& status) {
  constexpr double metadata_warning = 0.6;  // The level of the alert HansaMetadataNearlyFull.
  const auto names_space = [](const auto& fault) { return fault.second.contains(" space"); };
  for (const answers::Member& member : status.members) {
    if (member.disk_full == true || std::ranges::any_of(member.faults, names_space)) return true;
  }
  return status.metadata.out_of_space == true || status.space->metadata->ratio() >= metadata_warning;
}

void print_space_in_status(const answers::ClusterStatus& status) {
  if (!status.space || !status.space->metadata) return;
  const answers::Space& space = *status.space;
  const auto bytes = [&](registry::SpacePart part) { return bytes_of_part(space, part); };
  std::string line = "space: " + format_size(space.total);
  for (const registry::SpacePart part : registry::all_space_parts) {
    if (bytes(part) > 0) line += fmt::format(", {} {}", label_of(part), format_size(bytes(part)));
  }
  print_line(fmt::format("{}; metadata {}; see `hansa space`", line, limit_use_text(*space.metadata)));
  for (const std::string& warning : space.warnings) print_line("warning: " + warning);
  const registry::SpacePart largest = std::ranges::max(registry::all_space_parts, {}, bytes);
  if (bytes(largest) == 0 || status.health == "healthy" || !lacks_space(status)) return;
  print_line(fmt::format("to free the space of {}: {}", label_of(largest), remedy_of_part(space, largest)));
}

void print_space_overview(const answers::SpaceOverview& space) {
  print_space(space, SpaceAdvice::always);
  if (const answers::PulledByDigest& pulled = space.pulled_by_digest; pulled.images > 0 || pulled.bytes > 0) {
    print_line(fmt::format("untagged images that stay because clients have pulled them by digest: {}{} with {}",
                           pulled.complete ? "" : "at least ", pulled.images, format_size(pulled.bytes)));
  }
  for (const std::string& warning : space.warnings) print_line("warning: " + warning);
  if (space.stale) print_line("note: the metadata store does not respond, so this may be out of date");
  if (!space.namespaces || space.namespaces->empty()) return;
  Rows rows{{"NAMESPACE", "TOTAL", "IMAGES", "UNTAGGED", "HISTORY", "NO MANIFEST"}};
  for (const answers::Space& one : *space.namespaces) {
    const SpaceCells cells = space_cells(one);
    rows.push_back({one.name, format_size(one.total), cells.images, cells.untagged, cells.history, cells.unattached});
  }
  print_line();
  print_line(format_rows(rows));
  if (space.truncated == true) print_line("Smaller namespaces are not listed; show one with --namespace NAME.");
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
  if (!call.has("--namespace"))
    return with_namespace_hint(call, call.perform(operations::get_space, print_space_overview));
  return call.perform(operations::get_namespace_space, {call.text("--namespace")}, print_space_overview);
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
  static std::string name_of(const answers::PrunedItem& item) { return item.repository + "@" + item.digest; }
  void print_deleted(const std::string& what) const { print_line((dry_run_ ? "would delete " : "deleted ") + what); }

  Result<void> run_pass() {
    HANSA_TRY(auto pruning, call_.request<requests::SpacePruning>());
    pruning.part = of_blobs_ ? "unattached" : "untagged";
    Request request = call_.has("--namespace")
                          ? request_for(operations::prune_namespace_space, {pruning, call_.text("--namespace")})
                          : request_for(operations::prune_space, pruning);
    spared_ = Json::array();
    return call_.for_each_page(std::move(request), [this](const Json& page) {
      for (const Json& listed : json_member(page, json_name(&answers::PrunePage::items))) {
        const auto item = read_answer<answers::PrunedItem>(listed);
        if (!item.deleted) {
          spared_.push_back(listed);
          continue;
        }
        ++deleted_;
        if (!call_.json()) print_deleted(name_of(item));
      }
      return true;
    });
  }

  void print_summary(bool more) const {
    for (const auto& item : read_answer<std::vector<answers::PrunedItem>>(spared_))
      print_line("spared " + name_of(item) + ": " + item.reason.value_or(""));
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

SpaceCells space_cells(const answers::Space& space) {
  using enum registry::SpacePart;
  const auto against = [&](const char* limit, std::uint64_t used) {
    const auto use = space.limits.find(limit);
    return use == space.limits.end() ? format_size(used) : limit_use_text(use->second);
  };
  return {.images = against("quota", bytes_of_part(space, tagged) + bytes_of_part(space, untagged)),
          .untagged = format_size(bytes_of_part(space, untagged)),
          .history = against("history", bytes_of_part(space, kept)),
          .unattached = format_size(bytes_of_part(space, unattached))};
}

void print_space(const answers::Space& space, SpaceAdvice advice) {
  Rows rows{{"PART", "SIZE", "TO FREE IT"}};
  for (const registry::SpacePart part : registry::all_space_parts)
    rows.push_back({label_of(part), format_size(bytes_of_part(space, part)), remedy_of_part(space, part)});
  rows.push_back({"total", format_size(space.total), "-"});
  if (space.metadata) rows.push_back({"metadata", limit_use_text(*space.metadata), "-"});
  if (advice == SpaceAdvice::near_a_limit && !is_near_a_limit(space)) {
    for (auto& row : rows) row.pop_back();
  }
  print_line(format_rows(rows));
  constexpr std::array<const char*, namespaces::space_limit_names.size()> labels{
      "images (the quota)", "images and unfinished pushes", "blobs waiting for collection", "the history",
      "changes that keep content"};
  for (std::size_t i = 0; i < labels.size(); ++i) {
    const auto use = space.limits.find(namespaces::space_limit_names[i]);
    if (use != space.limits.end())
      print_line(fmt::format("limit of {}: {}", labels[i], limit_use_text(use->second, i + 1 < labels.size())));
  }
  if (!space.all_uploads) print_line("note: open uploads on other members may be missing");
  if (space.loading) print_line("note: the layers of some large manifests are not assigned to them yet");
}

void add_space_command(Commands& commands) {
  commands.status_printers.push_back(print_space_in_status);
  const Option name = text_option("--namespace", "NAME", "Only the repositories below this name");
  Command& command = commands.add(Topic::images, "space", "Show how space is used, and how to free it", {name});
  command.details(space_help).anywhere(show_space);
  command.verb("prune", "Delete untagged images or unused blobs now", {name})
      .exactly_one_of({flag("--untagged", "The images that no tag references"),
                       flag("--blobs", "The blobs without a manifest; a push in progress must then be repeated")})
      .with({flag("--force", "Include images that may be in use by digest, or that retention may keep")
                 .field(&requests::SpacePruning::force),
             flag("--dry-run", "Change nothing").field(&requests::SpacePruning::dry_run)})
      .anywhere([](Call& call) { return with_namespace_hint(call, PruneRun(call).run()); });
}

}  // namespace hansa::cli
