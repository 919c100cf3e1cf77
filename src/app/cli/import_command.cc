#include "app/cli/import_command.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <system_error>

#include "app/cli/command_parts.h"
#include "app/cli/help.h"
#include "app/cli/import_docker_registry.h"
#include "app/cli/import_users.h"
#include "app/cli/offline_node.h"
#include "app/cli/remove_originals.h"
#include "app/server/in_place_imports.h"
#include "extensions/migrate/importer/archive.h"
#include "extensions/migrate/importer/import.h"

namespace hansa::cli {
namespace {

Result<config::Config> import_target(const ImportArguments& arguments) {
  if (arguments.root.empty()) return load_or_default(arguments.config);
  if (!arguments.config.empty()) {
    return make_error(ErrorCode::invalid, "give either a configuration file or --root, not both");
  }
  return built_in_at(arguments.root);
}

// Runs "adopt" or "remove-originals" on the repositories that zot left in a bucket.
int adoption_command(const config::Config& config, const std::string& verb) {
  const auto clock = io::asio::real_clock();
  const auto log = quiet_log(*clock);
  if (!log) return fail(log.error());
  OfflineNode offline(config, **log);
  if (const auto started = offline.start(); !started) return fail(started.error());
  const auto answer = offline.run_operation(verb);
  if (!answer) return fail(answer.error());
  std::printf("%s\n", answer->c_str());
  return 0;
}

bool names_a_configuration(const ImportArguments& arguments) {
  const std::string extension = std::filesystem::path(arguments.source).extension();
  return arguments.config.empty() && arguments.root.empty() &&
         (extension == ".json" || extension == ".yaml" || extension == ".yml");
}

int adopt_changes_command(const std::string& file) {
  const auto config = config::load(file);
  if (!config) return fail(config.error());
  if (config->storage.bucket) return adoption_command(*config, "adopt");
  return fail(make_error(ErrorCode::invalid, "the source is missing; usage: hansa import SOURCE " + file));
}

int remove_originals_command(const std::string& file) {
  const auto config = config::load(file);
  if (!config) return fail(config.error());
  if (config->storage.bucket) return adoption_command(*config, "remove-originals");
  return remove_originals(config->storage);
}

// Returns the options for `source`, which may be one of the configuration's own directories.
importer::ImportOptions import_options(const config::Storage& storage, const std::string& source,
                                       const ImportArguments& arguments) {
  importer::ImportOptions options{.source = source, .repository = {}};
  if (!storage.bucket) {
    const auto own = server::in_place_imports(storage);
    if (const auto found = std::ranges::find(own, source, &importer::ImportOptions::source); found != own.end()) {
      options = *found;
    }
  }
  options.repository = arguments.repository;
  options.copy = arguments.copy || storage.bucket.has_value();
  options.overwrite = arguments.overwrite;
  return options;
}

void print_import_report(const importer::ImportReport& report) {
  for (const auto& problem : report.problems) std::fprintf(stderr, "hansa: not imported: %s\n", problem.c_str());
  for (const auto& tag : report.import_tags) std::printf("tagged an image without a usable name as %s\n", tag.c_str());
  if (report.absent_children > 0) {
    std::printf("%zu manifests that indexes list are not in the source\n", report.absent_children);
  }
  std::printf("%zu repositories, %zu manifests, %zu tags, %zu blobs imported; %zu problems\n", report.repositories,
              report.manifests, report.tags, report.blobs, report.problems.size());
}

int import_docker_registry_command(const ImportArguments& arguments, OfflineNode& offline,
                                   const config::Storage& storage) {
  const auto report =
      import_docker_registry(offline, arguments.source, arguments.copy || storage.bucket,
                             {.overwrite = arguments.overwrite, .collect_untagged = arguments.collect_untagged});
  if (!report) return fail(report.error());
  print_import_report(*report);
  return report->problems.empty() ? 0 : command_failed;
}

}  // namespace

int run_import_command(const ImportArguments& arguments) {
  if (arguments.remove_originals) return remove_originals_command(arguments.source);
  if (names_a_configuration(arguments)) return adopt_changes_command(arguments.source);
  const bool from_docker_registry = names_docker_registry(arguments.source);
  if (from_docker_registry ? arguments.users || !arguments.repository.empty() : arguments.collect_untagged) {
    return fail(make_error(
        ErrorCode::invalid,
        "--users and --name apply only to OCI layouts, and --collect-untagged only to the storage of docker-registry"));
  }
  const auto config = import_target(arguments);
  if (!config) return fail(config.error());
  std::string source = std::filesystem::absolute(arguments.source).lexically_normal().string();
  while (source.size() > 1 && source.ends_with('/')) source.pop_back();
  const auto clock = io::asio::real_clock();
  const auto log = quiet_log(*clock);
  if (!log) return fail(log.error());
  OfflineNode offline(*config, **log);
  if (const auto started = start_offline(offline, *config); !started) return fail(started.error());
  if (from_docker_registry) return import_docker_registry_command(arguments, offline, config->storage);
  importer::ImportOptions options = import_options(config->storage, source, arguments);
  const bool in_place = options.in_place;
  std::optional<importer::UnpackedArchive> archive;
  if (std::error_code ignored; std::filesystem::is_regular_file(source, ignored)) {
    std::fprintf(stderr, "hansa: unpacking %s\n", source.c_str());
    if (auto unpacked = archive.emplace(offline.directory()).unpack(source); !unpacked) return fail(unpacked.error());
    const std::string name = std::filesystem::path(source).filename();
    if (options.repository.empty()) options.repository = name.substr(0, name.find(".tar"));
    options.source = archive->directory();
  }
  if (in_place) {
    const auto first = importer::begin_import(source, offline.node().status().repositories > 0);
    if (!first) return fail(first.error());
    options.overwrite = options.overwrite || *first;
  }
  const auto report = importer::import_layouts(offline.node().registry(), offline.executor(), options, **log);
  if (!report) return fail(report.error());
  if (in_place && report->transient_problems == 0) {
    if (const auto marked = importer::write_import_marker(source, *report); !marked) return fail(marked.error());
  }
  print_import_report(*report);
  // A key is a credential, so a directory that someone else prepared must not bring one along unasked.
  if (arguments.users) {
    if (const auto users = import_users(offline, *config, source, **log); !users) return fail(users.error());
  } else if (std::error_code ignored; !in_place && std::filesystem::exists(source + "/meta.db", ignored)) {
    std::puts("zot's API keys, stars and bookmarks were not imported; add --users to import them");
  }
  if (report->unchanged > 0) {
    std::printf("%zu layouts were imported earlier and are unchanged\n", report->unchanged);
  } else if (report->repositories == 0 && report->problems.empty() && !arguments.users) {
    return fail(make_error(ErrorCode::not_found,
                           source + ": no OCI layout found (a directory with oci-layout and index.json)"));
  }
  return report->problems.empty() ? 0 : command_failed;
}

CLI::App* add_import_command(CLI::App& app, ImportArguments& arguments) {
  auto* command = app.add_subcommand("import", "Import OCI image layouts, or the storage of zot or docker-registry");
  command->footer(import_help);
  command->add_option("SOURCE", arguments.source, "Directory with OCI layouts at any depth, or root of docker-registry")
      ->required();
  auto* config = command->add_option("CONFIG", arguments.config, "Configuration file of the destination registry");
  command->add_option("--root", arguments.root, "Data directory, instead of a configuration file");
  command->add_option("--name", arguments.repository, "Repository for a single layout (default: its directory name)");
  command->add_flag("--copy", arguments.copy, "Copy blobs instead of linking them, as needed across file systems");
  command->add_flag("--overwrite", arguments.overwrite, "Replace existing tags that point to a different image");
  command->add_flag("--collect-untagged", arguments.collect_untagged,
                    "Leave the untagged images of docker-registry to garbage collection");
  command->add_flag("--users", arguments.users, "Also import API keys, stars and bookmarks from zot's meta.db");
  command
      ->add_flag("--remove-originals", arguments.remove_originals,
                 "Delete the imported layouts from the data directory; the only argument is the configuration file")
      ->excludes(config);
  return command;
}

}  // namespace hansa::cli
