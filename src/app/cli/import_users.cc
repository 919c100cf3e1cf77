#include "app/cli/import_users.h"

#include <cstdio>
#include <utility>

#include "app/server/zot_import.h"
#include "base/io/asio/posix_disk.h"
#include "extensions/migrate/zot/bolt_file.h"
#include "extensions/migrate/zot/user_data.h"

namespace hansa::cli {
namespace {

using UserImport = Result<importer::zot::UserDataReport>;

io::Task<void> keep_user_import(io::Task<UserImport> import, UserImport* out) {
  *out = co_await std::move(import);
}

}  // namespace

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
  UserImport report = zot::UserDataReport{};
  auto import = zot::import_user_data(offline.node().accounts(), *records, std::move(id), std::move(local_users), log);
  io::asio::run_and_wait(offline.executor(), keep_user_import(std::move(import), &report));
  if (!report) return std::move(report).error().with_context(path);
  std::puts((std::to_string(report->api_keys) + " API keys and " + std::to_string(report->marks) +
             " stars and bookmarks imported")
                .c_str());
  if (report->skipped == 0) return {};
  return make_error(ErrorCode::corrupt, "the data of " + std::to_string(report->skipped) + " users is incomplete");
}

}  // namespace hansa::cli
