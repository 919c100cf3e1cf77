#include "host/bootstrap/metadata_restore.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/io/asio/event_loops.h"
#include "catalog/query/record_reads.h"
#include "catalog/records/record_kinds.h"
#include "catalog/records/records.h"
#include "net/pki/cluster_directory.h"
#include "net/pki/files.h"
#include "store/meta/sqlite/replica.h"

namespace hansa::bootstrap {
namespace {

constexpr std::string_view keep_credentials = "keep\n";
constexpr std::string_view suspend_credentials = "suspend\n";

std::string restored_logins_file(const std::string& root) {
  return pki::cluster_paths(root).directory + "/restored-logins";
}

}  // namespace

Result<std::optional<ViewSummary>> summarize_view(io::Disk& disk, io::Clock& clock, Logger& log,
                                                  const std::string& root, std::uint64_t since_revision) {
  const meta::sqlite::DatabaseOptions options{.path = root + "/view.db"};
  if (!disk.info(options.path)) return std::optional<ViewSummary>();
  HANSA_TRY(const auto replica, meta::sqlite::Replica::open(disk, clock, log, options, {}));
  ViewSummary summary{.revision = replica->position().revision};
  HANSA_TRY(const auto view, replica->read());
  for (const std::string_view prefix : catalog::credential_prefixes()) {
    HANSA_TRY(const bool any, catalog::has_records(*view, prefix));
    summary.grants_access = summary.grants_access || any;
  }
  const auto count = [&](const meta::KeyValue& record, const catalog::TagRecord& tag) -> Result<void> {
    if (record.mod > since_revision) ++summary.newer_tags;
    summary.last_push_ms = std::max(summary.last_push_ms, tag.pushed_ms);
    return {};
  };
  HANSA_RETURN_IF_ERROR(catalog::for_each_record<catalog::TagRecord>(*view, "tag/", count));
  return std::optional(summary);
}

Result<void> note_restored_logins(io::Disk& disk, const std::string& root, bool suspend) {
  HANSA_RETURN_IF_ERROR(disk.make_directories(pki::cluster_paths(root).directory));
  return pki::replace_file(disk, restored_logins_file(root), suspend ? suspend_credentials : keep_credentials,
                           io::OpenMode::create);
}

Result<void> end_logins_of_restore(io::Disk& disk, const std::string& root,
                                   const std::function<Result<void>(bool suspend)>& end) {
  const auto choice = pki::read_file(disk, restored_logins_file(root));
  if (!choice && choice.error().code == ErrorCode::not_found) return {};
  if (!choice) return choice.error();
  auto ended = end(*choice != keep_credentials);
  if (!ended) return std::move(ended).error().with_context("failed to end the sessions of the restored snapshot");
  HANSA_RETURN_IF_ERROR(disk.remove(restored_logins_file(root)));
  return disk.sync_directory(pki::cluster_paths(root).directory);
}

}  // namespace hansa::bootstrap
