// `hansa export`: writes repositories as OCI image layouts.
#include <cstdio>
#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "extensions/backup/exporter/export.h"
#include "extensions/backup/setup/backup_parts.h"
#include "extensions/backup/setup/commands.h"
#include "host/cli/command_parts.h"
#include "host/cli/commands.h"

namespace hansa::cli {
namespace {

constexpr const char* export_help =
    R"(The result is a root directory for zot, with one OCI layout per repository. The server may be running.
Running the command again copies only what is missing.

Examples:
  hansa export /mnt/export config.json
  hansa export /mnt/export config.json --repository 'team/**')";

struct ExportArguments {
  CLI::App* command = nullptr;
  std::string directory;
  std::string config;
  std::vector<std::string> repositories;  // Glob patterns.
};

Result<exporter::ExportOptions> export_options(const ExportArguments& arguments) {
  if (arguments.directory.empty() || arguments.directory.contains("://")) {
    return make_error(ErrorCode::invalid, "the destination of an export must be a directory");
  }
  exporter::ExportOptions options;
  options.directory = std::filesystem::absolute(arguments.directory).lexically_normal().string();
  while (options.directory.size() > 1 && options.directory.ends_with('/')) options.directory.pop_back();
  for (const std::string& pattern : arguments.repositories) {
    HANSA_TRY(auto glob, oci::Glob::compile(pattern));
    options.patterns.push_back(std::move(glob));
  }
  return options;
}

Result<exporter::ExportReport> run_export(const ExportArguments& arguments, Logger& log) {
  HANSA_TRY(auto options, export_options(arguments));
  HANSA_TRY(const auto config, load_or_default(arguments.config));
  HANSA_RETURN_IF_ERROR(check_outside_data_directory(options.directory, config));
  OfflineNode offline(config, log);
  HANSA_TRY(const auto source, open_backup_source(config, offline));
  ProgressPrinter progress(offline.ports().clock);
  const exporter::ExportPorts ports{*source, offline.ports().disk, offline.ports().random, progress};
  return run_interruptible(offline.executor(), exporter::export_layouts(ports, std::move(options)));
}

void define_export_command(CLI::App& app, ExportArguments& arguments) {
  auto* command = app.add_subcommand("export", "Write repositories as OCI image layouts")->footer(export_help);
  command->add_option("DIRECTORY", arguments.directory, "New or empty directory, or an earlier export")->required();
  command->add_option("CONFIG", arguments.config, "Configuration file of the registry");
  command->add_option("--repository", arguments.repositories, "Export only the matching repositories; may be repeated")
      ->type_name("PATTERN")
      ->allow_extra_args(false);
  arguments.command = command;
}

int run_export_command(const ExportArguments& arguments) {
  const auto clock = io::asio::real_clock();
  const auto log = quiet_log(*clock);
  if (!log) return fail(log.error());
  const auto report = run_export(arguments, **log);
  if (!report) return fail(report.error());
  for (const std::string& problem : report->problems)
    std::fprintf(stderr, "hansa: not exported: %s\n", problem.c_str());
  std::printf("exported %s, %s and %s; copied %s (%s); %s\n",
              format_count(report->repositories, "repository", "repositories").c_str(),
              format_count(report->manifests, "manifest", "manifests").c_str(),
              format_count(report->tags, "tag", "tags").c_str(),
              format_count(report->copied_blobs, "blob", "blobs").c_str(), format_size(report->copied_bytes).c_str(),
              format_count(report->problems.size(), "problem", "problems").c_str());
  if (report->docker_manifests > 0) {
    std::puts(R"(some manifests have Docker's media types, for which zot needs "http": {"compat": ["docker2s2"]})");
  }
  return report->problems.empty() ? 0 : command_failed;
}

}  // namespace

void add_export_command(Commands& commands) {
  commands.add(define_export_command, run_export_command);
}

}  // namespace hansa::cli
