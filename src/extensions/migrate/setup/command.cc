// `hansa import`: reads the images of another registry or of an export.
#include <algorithm>

#include <fmt/core.h>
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
#include "host/cli/offline_node.h"
#include "host/cli/offline_report.h"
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
See docs/how-to/migrate-from-zot.md and docs/how-to/migrate-from-docker-registry.md.

Examples:
  hansa import /var/lib/zot config.json
  hansa import ./image --root /var/lib/hansa --name team/app
  hansa import export.tar config.json --name team/app
  hansa import --remove-originals config.json
  hansa import /var/lib/registry config.json --copy                   From docker-registry's disk
  hansa import 's3://images/registry?region=eu-west-1' config.json    From docker-registry's bucket)";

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
Result<void> import_users(OfflineReport& out, OfflineNode& offline, const config::Config& config,
                          const std::string& source) {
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
      zot::import_user_data(accounts::of(offline.node()), *records, std::move(id), std::move(local_users), out.log));
  if (!report) return std::move(report).error().with_context(path);
  out.add(fmt::format("{} API keys and {} stars and bookmarks imported", report->api_keys, report->marks),
          {{"apiKeys", report->api_keys}, {"marks", report->marks}});
  if (report->skipped == 0) return {};
  return make_error(ErrorCode::corrupt, fmt::format("the data of {} users is incomplete", report->skipped));
}

// Removes the imported layouts from every root directory, and continues after a failure in one of them.
Result<void> remove_originals(OfflineReport& out, const config::Storage& storage) {
  const std::string& root = storage.root;
  HANSA_RETURN_IF_ERROR(server::check_not_root(root));
  auto imports = server::in_place_imports(storage);
  std::erase_if(imports, [](const importer::ImportOptions& one) {
    std::error_code ignored;
    return !std::filesystem::exists(std::filesystem::path(one.source) / import_marker, ignored);
  });
  if (imports.empty()) imports.push_back({.source = root, .repository = {}});  // Its error says that there is none.
  for (const importer::ImportOptions& one : imports) {
    const auto removed = importer::remove_originals(*io::asio::posix_disk(), one.source, root);
    if (!removed) {
      out.call.set_exit_code(fail(removed.error()));
      continue;
    }
    for (const auto& kept : removed->kept) out.add("kept: " + kept);
    out.add(fmt::format("removed {} files and {} complete OCI layouts; {}/{} lists what was not imported",
                        removed->files, removed->layouts, one.source, import_marker));
  }
  return {};
}

bool names_a_configuration(const Call& call) {
  const std::string extension = std::filesystem::path(call.text("SOURCE")).extension();
  return !call.has("CONFIG") && !call.has("--root") &&
         (extension == ".json" || extension == ".yaml" || extension == ".yml");
}

// Works on what zot has left in the registry's own storage. The only argument is then the configuration file.
Result<void> work_on_originals(OfflineReport& out, server::AdoptionWork work) {
  const std::string file = out.call.text("SOURCE");
  HANSA_TRY(const auto config, config::load(file));
  if (!config.storage.bucket) {
    if (work == server::AdoptionWork::remove_originals) return remove_originals(out, config.storage);
    return make_error(ErrorCode::invalid, "the source is missing; usage: hansa import SOURCE " + file);
  }
  OfflineNode offline(config, out.log);
  HANSA_RETURN_IF_ERROR(offline.start());
  HANSA_TRY(const auto done, server::wait_for_result(offline.executor(), server::run_adoption(offline.node(), work)));
  out.add(done);
  return {};
}

// Returns the options for `source`, which may be one of the configuration's own directories.
importer::ImportOptions import_options(const config::Storage& storage, const std::string& source, const Call& call) {
  importer::ImportOptions options{.source = source, .repository = {}};
  if (!storage.bucket) {
    const auto own = server::in_place_imports(storage);
    if (const auto found = std::ranges::find(own, source, &importer::ImportOptions::source); found != own.end()) {
      options = *found;
    }
  }
  options.repository = call.text("--name");
  options.copy = call.has("--copy") || storage.bucket.has_value();
  options.overwrite = call.has("--overwrite");
  return options;
}

void report_import(OfflineReport& out, const importer::ImportReport& report) {
  for (const auto& problem : report.problems) print_note("hansa: not imported: " + problem);
  for (const auto& tag : report.import_tags) out.add("tagged an image without a usable name as " + tag);
  if (report.absent_children > 0) {
    out.add(fmt::format("{} manifests that indexes list are not in the source", report.absent_children));
  }
  out.add(fmt::format("{} repositories, {} manifests, {} tags, {} blobs imported; {} problems", report.repositories,
                      report.manifests, report.tags, report.blobs, report.problems.size()),
          {{"repositories", report.repositories},
           {"manifests", report.manifests},
           {"tags", report.tags},
           {"blobs", report.blobs},
           {"problems", report.problems}});
  if (!report.problems.empty()) out.call.set_exit_code(command_failed);
}

// Imports a directory with OCI layouts, or an archive of one. `offline` must have started.
Result<void> import_oci_layouts(OfflineReport& out, OfflineNode& offline, const config::Config& config) {
  std::string source = absolute_path(out.call.text("SOURCE"));
  while (source.size() > 1 && source.ends_with('/')) source.pop_back();
  importer::ImportOptions options = import_options(config.storage, source, out.call);
  const bool in_place = options.in_place;
  std::optional<importer::UnpackedArchive> archive;
  if (std::error_code ignored; std::filesystem::is_regular_file(source, ignored)) {
    print_note("hansa: unpacking " + source);
    HANSA_RETURN_IF_ERROR(archive.emplace(offline.directory()).unpack(source));
    const std::string name = std::filesystem::path(source).filename();
    if (options.repository.empty()) options.repository = name.substr(0, name.find(".tar"));
    options.source = archive->directory();
  }
  if (in_place) {
    HANSA_TRY(const bool first, importer::begin_import(source, offline.node().status().repositories > 0));
    options.overwrite = options.overwrite || first;
  }
  HANSA_TRY(const auto report,
            importer::import_layouts(offline.node().registry(), offline.executor(), options, out.log));
  if (in_place && report.transient_problems == 0) HANSA_RETURN_IF_ERROR(importer::write_import_marker(source, report));
  report_import(out, report);
  // A key is a credential, so a directory that someone else prepared must not bring one along unasked.
  if (out.call.has("--users")) {
    HANSA_RETURN_IF_ERROR(import_users(out, offline, config, source));
  } else if (std::error_code ignored; !in_place && std::filesystem::exists(source + "/meta.db", ignored)) {
    out.add("zot's API keys, stars and bookmarks were not imported; add --users to import them");
  }
  if (report.unchanged > 0) {
    out.add(fmt::format("{} layouts were imported earlier and are unchanged", report.unchanged));
  } else if (report.repositories == 0 && report.problems.empty() && !out.call.has("--users")) {
    return make_error(ErrorCode::not_found,
                      source + ": no OCI layout found (a directory with oci-layout and index.json)");
  }
  return {};
}

Result<void> run_image_import(OfflineReport& out) {
  const Call& call = out.call;
  if (call.has("--remove-originals")) return work_on_originals(out, server::AdoptionWork::remove_originals);
  if (names_a_configuration(call)) return work_on_originals(out, server::AdoptionWork::adopt_changes);
  const bool from_docker_registry = names_docker_registry(call.text("SOURCE"));
  if (from_docker_registry ? call.has("--users") || call.has("--name") : call.has("--collect-untagged")) {
    return make_error(
        ErrorCode::invalid,
        "--users and --name apply only to OCI layouts, and --collect-untagged only to the storage of docker-registry");
  }
  HANSA_TRY(const auto config, call.config());
  OfflineNode offline(config, out.log);
  HANSA_RETURN_IF_ERROR(start_offline(offline, config));
  if (!from_docker_registry) return import_oci_layouts(out, offline, config);
  const bool copy = call.has("--copy") || config.storage.bucket;
  const importer::DistributionOptions options{.overwrite = call.has("--overwrite"),
                                              .collect_untagged = call.has("--collect-untagged")};
  HANSA_TRY(const auto report, import_docker_registry(offline, call.text("SOURCE"), copy, options));
  report_import(out, report);
  return {};
}

}  // namespace

void add_import_command(Commands& commands) {
  commands.add(Topic::backup, "import", "Import OCI image layouts, or the storage of zot or docker-registry")
      .with({argument("SOURCE", "Directory with OCI layouts at any depth, an archive, or the root of docker-registry"),
             text_option("--name", "REPOSITORY", "Repository for a single layout (default: its directory name)"),
             flag("--copy", "Copy blobs instead of linking them, as needed across file systems"),
             flag("--overwrite", "Replace existing tags that point to a different image"),
             flag("--collect-untagged", "Leave the untagged images of docker-registry to garbage collection"),
             flag("--users", "Also import API keys, stars and bookmarks from zot's meta.db"),
             flag("--remove-originals", "Delete what only zot needs; the only argument is the configuration file")
                 .excludes("CONFIG")})
      .details(import_help)
      .local("it writes the storage of the registry directly", with_report(run_image_import));
}

}  // namespace hansa::cli
