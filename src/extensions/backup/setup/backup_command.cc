// `hansa backup` adds a generation to a directory or a bucket, and lists, verifies and prunes the generations.
#include <sys/stat.h>

#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <string>
#include <utility>

#include "extensions/backup/back_up.h"
#include "extensions/backup/prune.h"
#include "extensions/backup/setup/backup_parts.h"
#include "extensions/backup/setup/commands.h"
#include "host/cli/command_parts.h"
#include "host/cli/commands.h"
#include "host/server/data_directory.h"

namespace hansa::cli {
namespace {

constexpr const char* backup_help =
    R"(Adds a generation with the metadata and blobs of one point in time, and copies only the blobs that
DESTINATION lacks. The registry keeps serving. In a cluster on disks, run this on any one member.
A backup contains private images and the records of API keys, so keep it private.

DESTINATION is a directory, a URL (s3://, gs://, azure://) whose query sets keys of storageDriver,
or a configuration file with storage.storageDriver.

Examples:
  hansa backup /mnt/backup config.json
  hansa backup --keep 14 's3://backups/registry?region=eu-central-1' config.json
  hansa backup --list /mnt/backup
  hansa backup --verify /mnt/backup
  hansa backup --prune --keep 7 /mnt/backup)";

struct BackupArguments {
  CLI::App* command = nullptr;
  std::string destination;
  std::string config;
  std::size_t keep = 0;          // 0 keeps all generations.
  std::uint64_t generation = 0;  // 0 selects the newest.
  bool list = false;
  bool verify = false;
  bool prune = false;
};

// Returns false if the generation is incomplete.
Result<bool> add_generation(const config::Config& config, OfflineNode& offline, backup::Destination& destination) {
  HANSA_TRY(const auto source, open_backup_source(config, offline));
  ProgressPrinter progress(offline.ports().clock);
  const backup::BackupPorts ports{*source, destination, offline.ports().clock, offline.ports().random, progress};
  HANSA_TRY(const auto report, run_interruptible(offline.executor(), backup::back_up(ports)));
  std::printf("wrote %s; copied %s (%s)\n", describe_generation(report.generation).c_str(),
              format_count(report.copied_blobs, "new blob", "new blobs").c_str(),
              format_size(report.copied_bytes).c_str());
  std::fflush(stdout);
  for (const auto& [digest, reason] : report.missing) {
    std::fprintf(stderr, "hansa: failed to read %s %s\n", digest.text().c_str(), reason.c_str());
  }
  return report.missing.empty();
}

Result<void> prune_generations(OfflineNode& host, backup::Destination& destination, std::size_t keep) {
  ProgressPrinter progress(host.ports().clock);
  HANSA_TRY(const auto report,
            run_interruptible(host.executor(), backup::prune(destination, keep, host.ports().random, progress)));
  std::printf("removed %s and %s\n", format_count(report.generations, "generation", "generations").c_str(),
              format_count(report.files, "file", "files").c_str());
  return {};
}

Result<void> list_generations(io::Executor& executor, backup::Destination& destination) {
  HANSA_RETURN_IF_ERROR(run_interruptible(executor, destination.open()));
  HANSA_TRY(const auto numbers, run_interruptible(executor, destination.generations()));
  Result<void> result;
  for (const std::uint64_t number : numbers) {
    const auto generation = run_interruptible(executor, destination.read_generation(number));
    if (!generation && generation.error().code == ErrorCode::cancelled) return generation.error();
    if (!generation) {
      std::printf("generation %s: %s\n", std::to_string(number).c_str(), generation.error().message.c_str());
      result = make_error(ErrorCode::corrupt, "not all generations can be read");
      continue;
    }
    const std::string missing = "; INCOMPLETE, without " + format_count(generation->missing, "blob", "blobs");
    std::printf("%s%s\n", describe_generation(*generation).c_str(), generation->missing == 0 ? "" : missing.c_str());
  }
  return result;
}

Result<void> verify_generation(OfflineNode& host, backup::Destination& destination, std::uint64_t number) {
  HANSA_TRY(auto generation, find_generation(host.executor(), destination, number));
  ProgressPrinter progress(host.ports().clock);
  HANSA_TRY(const auto verified,
            run_interruptible(host.executor(), backup::verify(destination, std::move(generation), progress)));
  if (verified.damaged.empty()) {
    std::printf("verified %s\n", describe_generation(verified.generation).c_str());
    return {};
  }
  print_damage(verified);
  return make_error(ErrorCode::corrupt,
                    "the generation has " + format_count(verified.damaged.size(), "blob that is", "blobs that are") +
                        " missing or damaged. Delete the damaged files, and the next backup copies them again if the "
                        "registry still has them");
}

Result<void> run_backup(const BackupArguments& arguments, Logger& log) {
  const bool reads_registry = !arguments.list && !arguments.verify && !arguments.prune;
  HANSA_TRY(const auto config, reads_registry ? load_or_default(arguments.config) : config::Config());
  if (reads_registry) {
    HANSA_RETURN_IF_ERROR(check_outside_data_directory(arguments.destination, config));
  }
  OfflineNode offline(config, log);
  HANSA_TRY(const auto place, BackupPlace::open(arguments.destination, offline));
  backup::Destination& destination = place->destination();
  if (arguments.list) return list_generations(offline.executor(), destination);
  if (arguments.verify) return verify_generation(offline, destination, arguments.generation);
  if (arguments.prune) return prune_generations(offline, destination, arguments.keep);
  HANSA_TRY(const bool complete, add_generation(config, offline, destination));
  if (!complete) {
    return make_error(ErrorCode::corrupt,
                      "the generation is incomplete, because the registry could not supply these blobs. Start the "
                      "members that are down, or push or delete the images that `hansa scrub` finds damaged");
  }
  if (arguments.keep == 0) return {};
  return prune_generations(offline, destination, arguments.keep);
}

void define_backup_command(CLI::App& app, BackupArguments& arguments) {
  auto* command = app.add_subcommand("backup", "Back up the registry to a directory or a bucket")->footer(backup_help);
  command->add_option("DESTINATION", arguments.destination, "Directory or bucket that holds the backups")->required();
  command->add_option("CONFIG", arguments.config, "Configuration file of the registry");
  auto* keep = command->add_option("--keep", arguments.keep, "Afterwards, remove all but this many generations")
                   ->check(CLI::PositiveNumber);
  auto* list = command->add_flag("--list", arguments.list, "Only list the generations")->excludes(keep);
  auto* verify = command->add_flag("--verify", arguments.verify, "Only read a generation and check it");
  verify->excludes(keep, list);
  command->add_flag("--prune", arguments.prune, "Only remove generations")->needs(keep);
  command->add_option("--generation", arguments.generation, "Generation to verify (default: the newest)")
      ->check(CLI::PositiveNumber)
      ->needs(verify);
  arguments.command = command;
}

int run_backup_command(const BackupArguments& arguments) {
  ::umask(owner_only_umask);
  const auto clock = io::asio::real_clock();
  const auto log = quiet_log(*clock);
  if (!log) return fail(log.error());
  const auto done = run_backup(arguments, **log);
  return done ? 0 : fail(done.error());
}

}  // namespace

void add_backup_command(Commands& commands) {
  commands.add(define_backup_command, run_backup_command);
}

}  // namespace hansa::cli
