// `hansa restore` writes a generation of `hansa backup` into an empty registry of any kind.
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/io/asio/posix_disk.h"
#include "cluster/managed_etcd/bootstrap.h"
#include "extensions/backup/restore.h"
#include "extensions/backup/setup/backup_parts.h"
#include "extensions/backup/setup/commands.h"
#include "extensions/backup/setup/credentials_choice.h"
#include "host/bootstrap/cluster_creation.h"
#include "host/bootstrap/cluster_settings.h"
#include "host/cli/cluster_init.h"
#include "host/cli/command_parts.h"
#include "host/cli/commands.h"
#include "host/server/data_directory.h"
#include "net/pki/cluster_directory.h"
#include "store/meta/etcd/grpc_channel.h"

namespace hansa::cli {
namespace {

constexpr const char* backup_restore_help =
    R"(Verifies the backup, and then writes it into the registry of CONFIG, which must be empty and stopped.
That may be another kind of deployment than the one that was backed up. In a cluster, run this on one
machine and follow the printed instructions. After an interruption, run it again.

If the blobs still exist and only the metadata is lost, see `hansa metadata`.

Examples:
  hansa restore /mnt/backup config.json
  hansa restore --generation 12 's3://backups/registry?region=eu-central-1' config.json
  hansa restore --credentials suspend /mnt/backup config.json)";

struct RestoreArguments {
  CLI::App* command = nullptr;
  std::string source;
  std::string config;
  std::uint64_t generation = 0;  // 0 selects the newest.
  CredentialsChoice credentials;
  bool allow_missing = false;
};

bool is_disk_cluster(const config::Config& config) {
  return config.cluster.configured && !config.storage.bucket;
}

bool has_file(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::exists(path, ignored);
}

Result<void> check_machine(const config::Config& config) {
  if (config.storage.bucket) return {};
  const std::string& root = config.storage.root;
  if (has_file(pki::cluster_paths(root).state) || (has_file(root + "/view.db") && !has_file(root + "/hansa.db"))) {
    return make_error(ErrorCode::wrong_state, root +
                                                  " is not empty, because it belongs to a cluster member; nothing was "
                                                  "changed. Restore into a new storage.rootDirectory");
  }
  if (!config.cluster.configured || !config.cluster.peer.empty()) return {};
  return make_error(ErrorCode::invalid, Subject::config,
                    "http.address does not tell other members how to reach this machine; set cluster.node.url");
}

// The site's etcd, for a cluster on disks.
class ExternalEtcd {
 public:
  ExternalEtcd(const config::ClusterEtcd& settings, io::Executor& executor)
      : settings_(settings), executor_(executor) {}

  // Uses the first endpoint that responds, and fails if it has another registry.
  Result<void> open() {
    Result<void> usable = make_error(ErrorCode::invalid, Subject::config, "cluster.metadata.etcd has no endpoints");
    for (const auto& endpoint : bootstrap::external_endpoints(settings_, 0)) {
      HANSA_TRY(channel_, runtime_.channels()(endpoint));
      usable = run_interruptible(executor_, managed_etcd::check_copy_target(*channel_, settings_.prefix));
      if (usable || usable.error().code == ErrorCode::exists || usable.error().code == ErrorCode::cancelled) break;
    }
    if (!usable) return std::move(usable).error().with_context("cluster.metadata.etcd");
    return usable;
  }

  Result<std::uint64_t> copy_from(meta::MetadataStore& store) {
    return run_interruptible(executor_, managed_etcd::copy_records(store, *channel_, settings_.prefix));
  }

 private:
  const config::ClusterEtcd& settings_;
  io::Executor& executor_;
  meta::etcd::GrpcRuntime runtime_;
  std::shared_ptr<meta::etcd::Channel> channel_;
};

Result<backup::RestorePorts> start_empty_node(OfflineNode& offline, const config::Config& config,
                                              ProgressPrinter& progress) {
  HANSA_RETURN_IF_ERROR(offline.start_for_restore());
  backup::RestorePorts ports{.node = offline.node(), .random = offline.ports().random, .progress = progress};
  if (config.storage.bucket) {
    ports.bucket_routes.emplace();
    for (const config::SubPath& path : config.storage.sub_paths) ports.bucket_routes->insert(path.route);
  }
  HANSA_RETURN_IF_ERROR(run_interruptible(offline.executor(), backup::await_empty_registry(ports)));
  return ports;
}

Result<void> check_damage(const backup::VerifiedGeneration& verified, bool allow_missing) {
  print_damage(verified);
  if (verified.damaged.empty() || allow_missing) return {};
  return make_error(ErrorCode::corrupt,
                    "nothing was restored, because the generation has " +
                        format_count(verified.damaged.size(), "blob that is", "blobs that are") +
                        " missing or damaged. Choose another with --generation, or restore the rest with "
                        "--allow-missing");
}

// Reads only the metadata, so that the operator is not asked after a verification of hours.
Result<void> check_credentials_choice(const RestoreArguments& arguments, OfflineNode& offline,
                                      backup::Destination& from, const backup::Generation& generation) {
  if (arguments.credentials.is_made()) return {};
  HANSA_TRY(const auto count, run_interruptible(offline.executor(), backup::count_credentials(from, generation)));
  if (count == 0) return {};
  return make_error(ErrorCode::precondition, "nothing was restored, because the generation has " +
                                                 format_count(count, "grant", "grants") + " of access as of " +
                                                 generation.created + ".\n" + credentials_question);
}

Result<void> restore_content(const RestoreArguments& arguments, const config::Config& config, Logger& log) {
  config::Config node_config = config;
  if (is_disk_cluster(config)) node_config.cluster.etcd.reset();
  OfflineNode offline(node_config, log);
  HANSA_TRY(const auto place, BackupPlace::open(arguments.source, offline));
  backup::Destination& from = place->destination();
  HANSA_TRY(auto generation, find_generation(offline.executor(), from, arguments.generation));
  HANSA_RETURN_IF_ERROR(check_credentials_choice(arguments, offline, from, generation));
  std::optional<ExternalEtcd> etcd;
  if (is_disk_cluster(config) && config.cluster.etcd) {
    HANSA_RETURN_IF_ERROR(etcd.emplace(*config.cluster.etcd, offline.executor()).open());
  }
  // The verification can take hours, so a registry in use is refused first. A new one is created only afterwards.
  ProgressPrinter progress(offline.ports().clock);
  std::optional<backup::RestorePorts> ports;
  const auto start = [&]() -> Result<void> {
    HANSA_TRY(auto started, start_empty_node(offline, config, progress));
    ports.emplace(std::move(started));
    return {};
  };
  if (config.storage.bucket || has_file(config.storage.root + "/hansa.db")) HANSA_RETURN_IF_ERROR(start());
  HANSA_TRY(const auto verified,
            run_interruptible(offline.executor(), backup::verify(from, std::move(generation), progress)));
  HANSA_RETURN_IF_ERROR(check_damage(verified, arguments.allow_missing));
  if (!ports) HANSA_RETURN_IF_ERROR(start());
  const auto after = is_disk_cluster(config) ? backup::AfterRestore::copy_to_etcd : backup::AfterRestore::serve;
  const auto credentials = arguments.credentials.suspends() ? backup::Credentials::suspend : backup::Credentials::keep;
  HANSA_RETURN_IF_ERROR(
      run_interruptible(offline.executor(), backup::restore(*ports, from, verified, after, credentials)));
  if (is_disk_cluster(config)) progress.begin("copying the metadata to etcd", 0);
  if (etcd) HANSA_RETURN_IF_ERROR(etcd->copy_from(offline.node().metadata()));
  std::printf("restored %s\n", describe_generation(verified.generation).c_str());
  if (verified.replicas) {
    std::printf("The registry had %s replicas of each blob, which %s.\n", std::to_string(*verified.replicas).c_str(),
                is_disk_cluster(config) ? "holds again unless cluster.replicas says otherwise"
                                        : "applies only to a cluster on disks");
  }
  std::fflush(stdout);
  return {};
}

// Returns how the operator continues.
Result<std::string> finish_deployment(const config::Config& config) {
  if (config.storage.bucket) return "Start the nodes with: hansa serve CONFIG";
  if (!config.cluster.configured) return "Start the registry with: hansa serve CONFIG";
  const std::string first = "Start this member with: hansa serve CONFIG\nThen ";
  if (config.cluster.etcd) {
    HANSA_RETURN_IF_ERROR(bootstrap::rename_database(*io::asio::posix_disk(), config.storage.root));
    return first + "start the others in the same way, with empty data directories.";
  }
  auto created = init_cluster(config);
  if (!created) {
    created.error().message += "\nThe content is restored. To finish, run: hansa cluster init CONFIG";
    return std::move(created).error();
  }
  if (config.cluster.discovery) return first + "start the others in the same way, with empty data directories.";
  return first + "add the others, with empty data directories: hansa serve --join " + created->join_url +
         " CONFIG\nThe URL is valid for one day; hansa cluster token prints a new one.";
}

Result<void> restore_generation(const RestoreArguments& arguments, const config::Config& config, Logger& log) {
  HANSA_RETURN_IF_ERROR(check_machine(config));
  HANSA_RETURN_IF_ERROR(restore_content(arguments, config, log));
  HANSA_TRY(const std::string next, finish_deployment(config));
  std::printf("%s\n%s\n", next.c_str(), arguments.credentials.note().c_str());
  return {};
}

void define_restore_command(CLI::App& app, RestoreArguments& arguments) {
  auto* command = app.add_subcommand("restore", "Restore a backup into an empty registry")->footer(backup_restore_help);
  command->add_option("SOURCE", arguments.source, "Directory or bucket that holds the backups")->required();
  command->add_option("CONFIG", arguments.config, "Configuration file of the new registry");
  command->add_option("--generation", arguments.generation, "Generation to restore (default: the newest)")
      ->check(CLI::PositiveNumber);
  command->add_flag("--allow-missing", arguments.allow_missing, "Restore even if blobs are missing or damaged");
  arguments.credentials.add_to(*command);
  arguments.command = command;
}

int run_restore_command(const RestoreArguments& arguments) {
  const auto clock = io::asio::real_clock();
  const auto log = quiet_log(*clock);
  if (!log) return fail(log.error());
  const auto config = load_or_default(arguments.config);
  if (!config) return fail(config.error());
  const auto done = restore_generation(arguments, *config, **log);
  return done ? 0 : fail(done.error());
}

}  // namespace

void add_restore_command(Commands& commands) {
  commands.add(define_restore_command, run_restore_command);
}

}  // namespace hansa::cli
