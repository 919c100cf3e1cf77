#include "app/cli/import_docker_registry.h"

#include <filesystem>
#include <system_error>

#include "app/cli/backup_parts.h"
#include "app/server/object_stores.h"
#include "app/server/system_ports.h"
#include "host/config/store_url.h"
#include "net/http/curl/client.h"

namespace hansa::cli {

bool names_docker_registry(const std::string& source) {
  std::error_code ignored;
  return std::filesystem::is_directory(source, ignored) ? importer::is_distribution_root(source)
                                                        : config::names_a_store(source);
}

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

}  // namespace hansa::cli
