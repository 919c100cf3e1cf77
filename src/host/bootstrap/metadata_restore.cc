#include "host/bootstrap/metadata_restore.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/io/asio/event_loops.h"
#include "base/io/wait.h"
#include "catalog/query/record_reads.h"
#include "catalog/records/key_names.h"
#include "catalog/records/record_kinds.h"
#include "catalog/records/records.h"
#include "host/server/main_thread.h"
#include "net/pki/cluster_directory.h"
#include "net/pki/files.h"
#include "store/meta/etcd/writers.h"

namespace hansa::bootstrap {
namespace {

constexpr std::string_view keep_credentials = "keep\n";
constexpr std::string_view suspend_credentials = "suspend\n";
constexpr io::Duration writers_deadline = std::chrono::seconds(15);
constexpr io::Duration writers_retry_delay = std::chrono::seconds(1);

std::string restored_logins_file(const std::string& root) {
  return pki::cluster_paths(root).directory + "/restored-logins";
}

std::string view_file(const std::string& root) {
  return root + "/view.db";
}

io::Task<Result<meta::etcd::Writers>> await_writers(meta::etcd::ChannelFactory channels,
                                                    std::vector<meta::etcd::ChannelSettings> endpoints, Logger& log) {
  while (true) {
    for (const auto& settings : endpoints) {
      HANSA_CO_TRY(const auto channel, channels(settings));
      auto writers = co_await meta::etcd::read_writers(*channel, node::ClusterOptions().prefix, 0, writers_deadline);
      if (writers || writers.error().code == ErrorCode::cancelled) co_return writers;
      log.warn("waiting for the metadata store", {{"endpoint", settings.endpoint}, {"error", writers.error().message}});
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(writers_retry_delay));
  }
}

}  // namespace

std::unique_ptr<meta::sqlite::Replica> open_stopped_view(io::Disk& disk, io::Clock& clock, Logger& log,
                                                         const std::string& root) {
  if (!disk.info(view_file(root))) return nullptr;
  auto replica = meta::sqlite::Replica::open(disk, clock, log, {.path = view_file(root)}, {});
  if (!replica || (*replica)->position().origin.empty()) return nullptr;
  return *std::move(replica);
}

Result<void> remove_view(io::Disk& disk, const std::string& root) {
  meta::sqlite::Replica::remove_files(disk, view_file(root));
  return disk.sync_directory(root);
}

Result<void> drop_recovered_view(const ClusterEnvironment& environment, const std::string& root,
                                 meta::etcd::ChannelFactory channels,
                                 std::vector<meta::etcd::ChannelSettings> endpoints,
                                 const std::function<bool()>& stop) {
  meta::etcd::Writers seen;
  if (const auto replica = open_stopped_view(environment.disk, environment.clock, environment.log, root)) {
    if (const auto view = replica->read()) seen = meta::etcd::read_writers(**view).value_or(meta::etcd::Writers());
  }
  if (seen.empty()) return {};
  auto reading = await_writers(std::move(channels), std::move(endpoints), environment.log);
  HANSA_TRY(const auto recovered, server::wait_for_result(environment.loops.executor(0), std::move(reading), stop));
  if (meta::etcd::lacks_commits(recovered, seen)) return {};
  return remove_view(environment.disk, root);
}

Result<ViewSummary> summarize_view(meta::sqlite::Replica& replica, std::uint64_t since_revision) {
  ViewSummary summary{.revision = replica.position().revision};
  HANSA_TRY(const auto view, replica.read());
  HANSA_TRY(summary.is_paired, catalog::has_record(*view, catalog::key_name::site_members));
  for (const std::string_view prefix : catalog::credential_prefixes()) {
    HANSA_TRY(const bool any, catalog::has_records(*view, prefix));
    summary.grants_access = summary.grants_access || any;
  }
  const auto count = [&](const meta::KeyValue& record, const catalog::TagRecord& tag) -> Result<void> {
    if (record.mod > since_revision) ++summary.newer_tags;
    summary.last_push_ms = std::max(summary.last_push_ms, tag.pushed_ms);
    return {};
  };
  HANSA_RETURN_IF_ERROR(catalog::for_each_record<catalog::TagRecord>(*view, catalog::key_name::tag, count));
  return summary;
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
