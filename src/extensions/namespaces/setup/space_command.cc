// `hansa space` shows the account of space, and `hansa space prune` deletes what no tag needs.
#include <fmt/core.h>

#include <algorithm>
#include <cstdio>
#include <string>

#include "extensions/namespaces/api/routes.h"
#include "extensions/namespaces/setup/commands.h"
#include "extensions/namespaces/space/report.h"

namespace hansa::cli {
namespace {

constexpr const char* space_help = R"(With --registry, a command works from any machine, with the login that docker
stored. Otherwise it asks the server on this machine and needs no login. Only administrators may omit --namespace.

Examples:
  hansa space config.json
  hansa space --namespace team --registry registry.example.org
  hansa space prune --untagged --namespace team --dry-run config.json)";

// Each pass deletes one level: an index, then its platforms, then their signatures.
constexpr int max_prune_passes = 8;

struct SpaceArguments : NamespaceTarget {
  std::string name;  // Empty for the registry.
  bool untagged = false;
  bool blobs = false;
  bool dry_run = false;
  bool force = false;
};

// Returns text such as "8.0 MiB of 10.0 MiB (80%)".
std::string limit_use_text(const Json& json, bool in_bytes = true) {
  const namespaces::LimitUse use{json_number(json, "used"), json_number(json, "limit")};
  const auto amount = [in_bytes](std::uint64_t value) { return in_bytes ? format_size(value) : std::to_string(value); };
  if (use.limit == 0) return amount(use.used);
  return fmt::format("{} of {} ({:.0f}%)", amount(use.used), amount(use.limit), 100 * use.ratio());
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
  std::printf("%s; metadata %s; see `hansa space`\n", line.c_str(),
              limit_use_text(json_member(space, "metadata")).c_str());
  const registry::SpacePart largest = std::ranges::max(registry::all_space_parts, {}, bytes);
  if (bytes(largest) == 0) return;
  std::printf("to free the space of %s: %s\n", label_of(largest),
              json_string(json_member(space, "remedies"), registry::key_of(largest)).c_str());
}

Result<void> show_space(NamespaceClient& client, const SpaceArguments& arguments) {
  const char* const path = arguments.name.empty() ? namespaces::space_path : namespaces::namespace_space_path;
  HANSA_TRY(const Json space, client.send({.path = path, .name = arguments.name}));
  if (arguments.json) {
    std::puts(format_json(space).c_str());
    return {};
  }
  print_space(space);
  Json rows = Json::array();
  for (const Json& one : json_member(space, "namespaces")) {
    rows.push_back(space_cells(one));
    rows.back()["name"] = json_string(one, "name");
  }
  if (rows.empty()) return {};
  std::puts("");
  print_table(rows, {{"NAMESPACE", "name"},
                     {"TOTAL", "total"},
                     {"IMAGES", "images"},
                     {"UNTAGGED", "untagged"},
                     {"HISTORY", "history"},
                     {"NO MANIFEST", "unattached"}});
  if (json_flag(space, "truncated")) std::puts("Smaller namespaces are not listed; show one with --namespace NAME.");
  return {};
}

// Prunes one part of the account, and prints the deleted items page by page.
class PruneRun {
 public:
  PruneRun(NamespaceClient& client, const SpaceArguments& arguments) : client_(client), arguments_(arguments) {}

  Result<void> run() {
    bool more = true;
    for (int pass = 0; more && pass < max_prune_passes; ++pass) {
      const std::uint64_t before = deleted_;
      HANSA_RETURN_IF_ERROR(run_pass());
      more = arguments_.untagged && !arguments_.dry_run && deleted_ > before && !spared_.empty();
    }
    if (arguments_.json) {
      std::puts(format_json({{"deleted", deleted_}, {"spared", spared_}, {"more", more}}).c_str());
      return {};
    }
    for (const Json& item : spared_)
      std::printf("spared %s: %s\n", name_of(item).c_str(), json_string(item, "reason").c_str());
    std::printf(
        "%s %s\n", verb(),
        (arguments_.blobs ? format_count(deleted_, "blob", "blobs") : format_count(deleted_, "manifest", "manifests"))
            .c_str());
    if (more) std::puts("More may have become unused; run this command again.");
    if (spared_.empty() || arguments_.blobs) return {};
    if (arguments_.dry_run) std::puts("The platforms and signatures of a deleted image would go with it.");
    if (!arguments_.force) {
      std::printf("To delete images that may be in use too, run `hansa space prune --untagged --force%s`.\n",
                  (arguments_.name.empty() ? "" : " --namespace " + arguments_.name).c_str());
    }
    return {};
  }

 private:
  static std::string name_of(const Json& item) {
    return json_string(item, "repository") + "@" + json_string(item, "digest");
  }
  const char* verb() const { return arguments_.dry_run ? "would delete" : "deleted"; }

  Result<void> run_pass() {
    const char* const path = arguments_.name.empty() ? namespaces::prune_path : namespaces::namespace_prune_path;
    Json body;
    body["part"] = arguments_.blobs ? "unattached" : "untagged";
    body["dryRun"] = arguments_.dry_run;
    body["force"] = arguments_.force;
    spared_ = Json::array();
    while (true) {
      HANSA_TRY(const Json page, client_.send({.method = "POST", .path = path, .name = arguments_.name, .body = body}));
      for (const Json& item : json_member(page, "items")) {
        if (!json_flag(item, "deleted")) {
          spared_.push_back(item);
          continue;
        }
        ++deleted_;
        if (!arguments_.json) std::printf("%s %s\n", verb(), name_of(item).c_str());
      }
      if (!page.contains("next")) return {};
      body["last"] = json_string(page, "next");
    }
  }

  NamespaceClient& client_;
  const SpaceArguments& arguments_;
  std::uint64_t deleted_ = 0;
  Json spared_;  // By the last pass.
};

Result<void> run_space_command(const SpaceArguments& arguments) {
  HANSA_TRY(NamespaceClient client, NamespaceClient::open(arguments));
  return arguments.untagged || arguments.blobs ? PruneRun(client, arguments).run() : show_space(client, arguments);
}

void define_space_command(CLI::App& app, SpaceArguments& arguments) {
  arguments.command = app.add_subcommand("space", "Show what takes space, and what frees it");
  arguments.command->footer(space_help)->require_subcommand(0, 1);
  CLI::App* const prune = arguments.command->add_subcommand("prune", "Delete untagged images or unused blobs now");
  for (CLI::App* const command : {arguments.command, prune}) {
    // An unset shell variable must not select the whole registry.
    arguments.add_to(command)
        ->add_option("--namespace", arguments.name, "Only the repositories below this name")
        ->check([](const std::string& value) { return std::string(value.empty() ? "must not be empty" : ""); });
  }
  auto* const what = prune->add_option_group("What");
  what->add_flag("--untagged", arguments.untagged, "The images to which no tag leads");
  what->add_flag("--blobs", arguments.blobs, "The blobs without a manifest; a push in progress must then be repeated");
  what->require_option(1);
  prune->add_flag("--force", arguments.force,
                  "Also the images that may be in use by digest, or that retention may keep");
  prune->add_flag("--dry-run", arguments.dry_run, "Change nothing");
}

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

void print_space(const Json& space) {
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
  print_table(rows, {{"PART", "part"}, {"SIZE", "size"}, {"TO FREE IT", "remedy"}});
  constexpr std::array<const char*, namespaces::space_limit_names.size()> labels{
      "images (the quota)", "images and unfinished pushes", "blobs waiting for collection", "the history",
      "changes that keep content"};
  for (std::size_t i = 0; i < labels.size(); ++i) {
    const Json& use = json_member(json_member(space, "limits"), namespaces::space_limit_names[i]);
    if (use.is_object())
      std::printf("limit of %s: %s\n", labels[i], limit_use_text(use, i + 1 < labels.size()).c_str());
  }
  if (!json_flag(space, "allUploads")) std::puts("note: open uploads on other members may be missing");
  if (json_flag(space, "loading")) std::puts("note: the layers of some large manifests are not assigned to them yet");
  if (json_flag(space, "stale")) std::puts("note: the metadata store does not respond, so this may be out of date");
}

void add_space_command(Commands& commands) {
  commands.status_printers.push_back(print_space_in_status);
  commands.add(define_space_command, [](const SpaceArguments& arguments) {
    const auto done = run_space_command(arguments);
    return done ? 0 : fail(done.error());
  });
}

}  // namespace hansa::cli
