// `hansa export`: writes repositories as OCI image layouts.
#include <fmt/core.h>
#include <string>
#include <utility>

#include "extensions/backup/exporter/export.h"
#include "extensions/backup/setup/backup_parts.h"
#include "extensions/backup/setup/commands.h"
#include "extensions/backup/setup/view_source.h"
#include "host/cli/offline_report.h"

namespace hansa::cli {
namespace {

constexpr const char* export_help =
    R"(The result is a root directory for zot, with one OCI layout per repository. The server may be running.
Running the command again copies only the missing files. See docs/how-to/export-images.md.

Examples:
  hansa export /mnt/export config.json
  hansa export /mnt/export config.json --repository 'team/**')";

Result<exporter::ExportOptions> export_options(const Call& call) {
  if (call.text("DIRECTORY").contains("://")) {
    return make_error(ErrorCode::invalid, "the destination of an export must be a directory");
  }
  exporter::ExportOptions options;
  options.directory = absolute_path(call.text("DIRECTORY"));
  while (options.directory.size() > 1 && options.directory.ends_with('/')) options.directory.pop_back();
  for (const std::string& pattern : call.texts("--repository")) {
    HANSA_TRY(auto glob, oci::Glob::compile(pattern));
    options.patterns.push_back(std::move(glob));
  }
  return options;
}

void report_export(OfflineReport& out, const exporter::ExportReport& report) {
  for (const std::string& problem : report.problems) print_note("hansa: not exported: " + problem);
  out.answer = {
      {"repositories", report.repositories}, {"manifests", report.manifests},      {"tags", report.tags},
      {"copiedBlobs", report.copied_blobs},  {"copiedBytes", report.copied_bytes}, {"problems", report.problems}};
  out.add(fmt::format("exported {}, {} and {}; copied {} ({}); {}",
                      format_count(report.repositories, "repository", "repositories"),
                      format_count(report.manifests, "manifest", "manifests"), format_count(report.tags, "tag", "tags"),
                      format_count(report.copied_blobs, "blob", "blobs"), format_size(report.copied_bytes),
                      format_count(report.problems.size(), "problem", "problems")));
  if (report.docker_manifests > 0) {
    out.add(R"(some manifests have Docker's media types, for which zot needs "http": {"compat": ["docker2s2"]})");
  }
  if (!report.problems.empty()) out.call.set_exit_code(command_failed);
}

Result<void> run_layout_export(OfflineReport& out) {
  HANSA_TRY(auto options, export_options(out.call));
  HANSA_TRY(const auto config, out.call.config());
  HANSA_RETURN_IF_ERROR(check_outside_data_directory(options.directory, config));
  OfflineNode offline(config, out.log);
  HANSA_TRY(const auto chosen, open_chosen_source(out.call, config, offline));
  ProgressPrinter progress(offline.ports().clock);
  const exporter::ExportPorts ports{*chosen.source, offline.ports().disk, offline.ports().random, progress};
  HANSA_TRY(const auto report,
            run_interruptible(offline.executor(), exporter::export_layouts(ports, std::move(options))));
  report_export(out, report);
  return {};
}

}  // namespace

void add_export_command(Commands& commands) {
  commands.add(Topic::backup, "export", "Write repositories as OCI image layouts")
      .with({argument("DIRECTORY", "New or empty directory, or an earlier export"),
             text_option("--repository", "PATTERN", "Export only the matching repositories").repeated(),
             from_view_option()})
      .details(export_help)
      .local("it reads all records and images, as a backup does", with_report(run_layout_export));
}

}  // namespace hansa::cli
