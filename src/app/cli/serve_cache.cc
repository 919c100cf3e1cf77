#include "app/cli/serve_cache.h"

#include "app/cli/command_parts.h"
#include "app/server/cache_application.h"
#include "base/version.h"
#include "extensions/cache/join_url.h"

namespace hansa::cli {

Result<config::Config> load_for_serving(const std::string& file, const std::string& join) {
  HANSA_TRY(config::Config loaded, file.empty() ? load_or_default(file) : config::load(file));
  if (!loaded.cache && !cache::is_join_url(join)) return loaded;
  if (file.empty()) {
    loaded.cache.emplace();
    loaded.storage.root += "-cache";
    loaded.http.address = "0.0.0.0";  // It is of use only to other machines, and the store nodes decide about access.
  }
  if (!loaded.cache) {
    return make_error(ErrorCode::invalid, Subject::config,
                      file + R"(: the join URL is for a cache node, but this file lacks "role": "cache")");
  }
  if (!join.empty()) loaded.cache->join = join;
  if (!loaded.cache->join.empty()) return loaded;
  return make_error(ErrorCode::invalid, Subject::config,
                    file + ": a cache node needs cache.join or --join; hansa cache create prints the URL");
}

int serve_cache(const config::Config& config, io::Clock& clock, server::ServerLog& log) {
  server::CacheApplication application(config, clock, log);
  if (const auto started = application.start(); !started) return fail(started.error());
  log.info("serving", {{"version", program_version},
                       {"role", "cache"},
                       {"address", config.http.address},
                       {"port", static_cast<int>(application.port())},
                       {"tls", config.http.tls.has_value()},
                       {"root", config.storage.root}});
  application.run();
  return 0;
}

}  // namespace hansa::cli
