// `hansa import`: reads the images of another registry or of an export.
#include <algorithm>

#include <fmt/core.h>
#include <cstdio>
#include <filesystem>
#include <optional>
#include <string>
#include <system_error>
#include <utility>

#include "base/io/asio/posix_disk.h"
#include "base/log.h"
#include "base/result.h"
#include "extensions/accounts/node_part.h"
#include "extensions/migrate/importer/archive.h"
#include "extensions/migrate/importer/distribution.h"
#include "extensions/migrate/importer/import.h"
#include "extensions/migrate/importer/originals.h"
#include "extensions/migrate/setup/commands.h"
#include "extensions/migrate/setup/zot_import.h"
#include "extensions/migrate/zot/bolt_file.h"
#include "extensions/migrate/zot/user_data.h"
#include "host/cli/command_parts.h"
#include "host/cli/commands.h"
#include "host/cli/offline_node.h"
#include "host/config/config.h"
#include "host/config/storage.h"
#include "host/config/store_url.h"
#include "host/server/data_directory.h"
#include "host/server/system_ports.h"
#include "net/http/curl/client.h"

namespace hansa::cli {
namespace {

constexpr const char* import_help =
    R"(Stop both the source and the destination registry first. Blobs are verified and hard-linked,
and the originals are not changed.

If the destination is on a bucket, its nodes may keep running and blobs are uploaded. With only the
configuration file, the command adopts what zot has changed in that bucket since the first start.

Examples:
  hansa import /var/lib/zot config.json
  hansa import ./image --root /var/lib/hansa --name team/app
  hansa import export.tar config.json --name team/app
  hansa import --remove-originals config.json
  hansa import /var/lib/registry config.json --copy                   From docker-registry's disk
  hansa import 's3://images/registry?region=eu-west-1' config.json    From docker-registry's bucket)";

struct ImportArguments {
  CLI::App* command = nullptr;
  std::string source;
  std::string config;
  std::string root;
  std::string repository;
  bool copy = false;
  bool overwrite = false;
  bool users = false;
  bool collect_untagged = false;
  bool remove_originals = false;  // If set, `source` is the configuration file.
};

// Returns true if `source` is a bucket, or a directory in which docker-registry has stored repositories.
bool names_docker_registry(const std::string& source) {
  std::error_code ignored;
  return std::filesystem::is_directory(source, ignored) ? importer::is_distribution_root(source)
                                                        : config::names_a_store(source);
}

// `offline` must have started. `copy` concerns only a directory, whose blobs are otherwise hard-linked.
Result<importer::ImportReport> import_docker_registry(OfflineNode& offline, const std::string& source, bool copy,
                                                      importer::DistributionOptions options) {
  const node::Ports& ports = offline.ports();
  const auto run = [&](importer::SourceTree& tree) -> Result<importer::ImportReport> {
    HANSA_TRY(auto report,
              run_interruptible(offline.executor(),
                                importer::import_distribution(tree, offline.node().registry(), options, ports.log)));
    if (report.stopped) return make_error(ErrorCode::cancelled, "interrupted; run the command again to continue");
    return report;
  };
  if (importer::is_distribution_root(source)) {
    return run(*importer::make_directory_tree(std::filesystem::absolute(source).string(), copy));
  }
  HANSA_TRY(const object_store::Settings settings, config::read_store_argument(source));
  const auto client = http::curl::make_client(offline.loops());
  const auto driver = server::system_driver_ports(*client, ports.disk, ports.clock, ports.random, ports.log);
  HANSA_TRY(const auto bucket, server::open_object_store(driver, settings));
  return run(*importer::make_bucket_tree(*bucket));
}

// Imports from `source`/meta.db and prints a summary. Fails if the file is missing or a user's data was skipped.
Result<void> import_users(OfflineNode& offline, const config::Config& config, const std::string& source, Logger& log) {
  namespace zot = importer::zot;
  const auto disk = io::asio::posix_disk();
  const std::string path = source + "/meta.db";
  if (!disk->info(path)) {
    return make_error(ErrorCode::not_found,
                      path + " does not exist; data in Redis or DynamoDB is imported when the server starts");
  }
  HANSA_TRY(std::string id, zot::bolt_source_id(*disk, path));
  const auto records = zot::bolt_bucket(*disk, path, std::string(zot::user_data_table));
  HANSA_TRY(auto local_users, server::htpasswd_users(config));
  auto report = server::wait_for_result(
      offline.executor(),
      zot::import_user_data(accounts::of(offline.node()), *records, std::move(id), std::move(local_users), log));
  if (!report) return std::move(report).error().with_context(path);
  std::puts((fmt::format("{} API keys and {} stars and bookmarks imported", report->api_keys, report->marks)).c_str());
  if (report->skipped == 0) return {};
  return make_error(ErrorCode::corrupt, fmt::format("the data of {} users is incomplete", report->skipped));
}

// Removes the imported layouts from every root directory, prints what it did, and returns the exit code.
int remove_originals(const config::Storage& storage) {
  const std::string& root = storage.root;
  if (const auto refused = server::check_not_root(root); !refused) return fail(refused.error());
  auto imports = server::in_place_imports(storage);
  std::erase_if(imports, [](const importer::ImportOptions& one) {
    std::error_code ignored;
    return !std::filesystem::exists(std::filesystem::path(one.source) / import_marker, ignored);
  });
  if (imports.empty()) imports.push_back({.source = root, .repository = {}});  // Its error says that there is none.
  int status = 0;
  for (const importer::ImportOptions& one : imports) {
    const auto removed = importer::remove_originals(*io::asio::posix_disk(), one.source, root);
    if (!removed) {
      status = fail(removed.error());
      continue;
    }
    for (const auto& kept : removed->kept) std::printf("kept: %s\n", kept.c_str());
    std::printf("removed %zu files and %zu complete OCI layouts; %s/%s lists what was not imported\n", removed->files,
                removed->layouts, one.source.c_str(), std::string(import_marker).c_str());
  }
  return status;
}

Result<config::Config> import_target(const ImportArguments& arguments) {
  if (arguments.root.empty()) return load_or_default(arguments.config);
  if (!arguments.config.empty()) {
    return make_error(ErrorCode::invalid, "give either a configuration file or --root, not both");
  }
  return built_in_at(arguments.root);
}

// Works on the repositories that zot left in a bucket.
int adoption_command(const config::Config& config, server::AdoptionWork work) {
  const auto clock = io::asio::real_clock();
  const auto log = quiet_log(*clock);
  if (!log) return fail(log.error());
  OfflineNode offline(config, **log);
  if (const auto started = offline.start(); !started) return fail(started.error());
  const auto answer = server::wait_for_result(offline.executor(), server::run_adoption(offline.node(), work));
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
  if (config->storage.bucket) return adoption_command(*config, server::AdoptionWork::adopt_changes);
  return fail(make_error(ErrorCode::invalid, "the source is missing; usage: hansa import SOURCE " + file));
}

int remove_originals_command(const std::string& file) {
  const auto config = config::load(file);
  if (!config) return fail(config.error());
  if (config->storage.bucket) return adoption_command(*config, server::AdoptionWork::remove_originals);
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

void define_import_command(CLI::App& app, ImportArguments& arguments) {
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
  arguments.command = command;
}

}  // namespace

void add_import_command(Commands& commands) {
  commands.add(define_import_command, run_import_command);
}

}  // namespace hansa::cli
