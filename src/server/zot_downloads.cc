#include "server/zot_downloads.h"

#include <memory>
#include <string>
#include <utility>

#include "http/curl/client.h"
#include "importer/zot/bolt_file.h"
#include "importer/zot/download_counts.h"
#include "importer/zot/dynamodb_table.h"
#include "importer/zot/redis_hash.h"
#include "importer/zot/repo_meta.h"
#include "server/system_ports.h"

namespace hansa::server {
namespace {

namespace zot = importer::zot;

struct DownloadSource {
  std::string id;
  std::unique_ptr<io::HttpClient> http;        // Only for DynamoDB.
  std::unique_ptr<zot::RecordSource> records;  // Null if zot left no database.
};

Result<DownloadSource> open_download_source(const ClusterEnvironment& env, const config::Storage& storage) {
  const std::string table(zot::repo_meta_table);
  DownloadSource source;
  if (storage.dynamodb) {
    if (storage.dynamodb->repo_meta_table.empty()) return source;
    meta::dynamodb::Settings settings;
    settings.endpoint = storage.dynamodb->endpoint;
    settings.region = storage.dynamodb->region;
    settings.table_key = "repoMetaTablename";
    source.http = http::curl::make_client(env.loops);
    const auto ports = system_driver_ports(*source.http, env.disk, env.clock, env.random, env.log);
    HANSA_TRY(auto client, meta::dynamodb::Client::open(ports, settings));
    source.id = "dynamodb";
    source.records = zot::dynamodb_table(std::move(client), storage.dynamodb->repo_meta_table, table);
  } else if (storage.redis) {
    source.id = "redis";
    source.records = zot::redis_hash(*storage.redis, table);
  } else if (const std::string path = storage.root + "/meta.db"; env.disk.info(path)) {
    // Each member of a zot cluster has a file of its own.
    HANSA_TRY(const std::string fingerprint, zot::bolt_fingerprint(env.disk, path));
    source.id = "meta.db-" + fingerprint;
    source.records = zot::bolt_bucket(env.disk, path, table);
  }
  return source;
}

io::Task<void> import_from(catalog::Catalog& catalog, DownloadSource& source, Logger& log, Result<void>& outcome) {
  auto report = co_await zot::import_download_counts(catalog, *source.records, source.id, log);
  if (!report) {
    outcome = std::move(report).error().with_context(source.records->location());
  } else if (report->repositories > 0) {
    log.info("imported zot's download counts", {{"source", source.records->location()},
                                                {"repositories", report->repositories},
                                                {"downloads", report->downloads}});
  }
}

}  // namespace

void import_zot_downloads(const ClusterEnvironment& environment, const config::Storage& storage,
                          catalog::Catalog& catalog, const std::function<bool()>& stop) {
  auto source = open_download_source(environment, storage);
  Result<void> outcome;
  if (!source) {
    outcome = source.error();
  } else if (source->records) {
    io::asio::run_until_stopped(environment.loops.executor(0), import_from(catalog, *source, environment.log, outcome),
                                stop);
  }
  if (outcome || outcome.error().code == ErrorCode::cancelled) return;
  environment.log.warn("failed to import zot's download counts; the next start tries again",
                       {{"error", outcome.error().message}});
}

}  // namespace hansa::server
