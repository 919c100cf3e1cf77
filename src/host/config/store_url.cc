#include "host/config/store_url.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/json.h"
#include "host/config/config.h"
#include "host/config/value.h"
#include "net/http/protocol/text.h"

namespace hansa::config {
namespace {

constexpr std::string_view scheme_end = "://";
constexpr std::string_view secret_driver_keys[] = {"secretkey", "sessiontoken", "accountkey", "connectionstring"};

Result<void> add_query(std::string_view query, Json& driver) {
  for (const auto part : std::views::split(query, '&')) {
    const std::string_view item(part);
    const std::size_t equals = std::min(item.find('='), item.size());
    const std::string key = lower(item.substr(0, equals));
    if (std::ranges::find(secret_driver_keys, key) != std::end(secret_driver_keys) || key.starts_with("credentials")) {
      return make_error(ErrorCode::invalid, Subject::config,
                        "a URL must not contain " + key +
                            "; use the provider's environment variables, or name a file with storage.storageDriver");
    }
    HANSA_TRY(driver[key], http::percent_decode(item.substr(std::min(equals + 1, item.size()))));
  }
  return {};
}

}  // namespace

bool names_a_store(std::string_view argument) {
  return argument.contains(scheme_end) || argument.ends_with(".json") || argument.ends_with(".yaml") ||
         argument.ends_with(".yml");
}

Result<object_store::Settings> parse_store_url(std::string_view url) {
  const std::size_t end = url.find(scheme_end);
  const std::string scheme(url.substr(0, end));
  if (end == std::string_view::npos || (scheme != "s3" && scheme != "gs" && scheme != "azure")) {
    return make_error(ErrorCode::invalid, Subject::config, "the URL of a bucket begins with s3://, gs:// or azure://");
  }
  std::string_view rest = url.substr(end + scheme_end.size());
  Json driver = Json::object();
  if (const std::size_t mark = rest.find('?'); mark != std::string_view::npos) {
    HANSA_RETURN_IF_ERROR(add_query(rest.substr(mark + 1), driver));
    rest = rest.substr(0, mark);
  }
  const std::size_t slash = std::min(rest.find('/'), rest.size());
  const std::string_view path = rest.substr(slash);
  driver["name"] = scheme == "gs" ? "gcs" : scheme;
  driver[scheme == "azure" ? "container" : "bucket"] = std::string(rest.substr(0, slash));
  driver["rootdirectory"] = std::string(path);
  Json file;
  file["storage"] = {{"rootDirectory", "/"}, {"storageDriver", driver}};
  HANSA_TRY(Config config, parse("the URL", format_json(file)));
  // zot's default directory does not apply here.
  if (path.find_first_not_of('/') == std::string_view::npos) config.storage.bucket->root.clear();
  return *std::move(config.storage.bucket);
}

Result<object_store::Settings> read_store_argument(const std::string& argument) {
  if (argument.contains(scheme_end)) return parse_store_url(argument);
  HANSA_TRY(Config config, load(argument));
  if (config.storage.bucket) return *std::move(config.storage.bucket);
  return make_error(ErrorCode::invalid, Subject::config,
                    argument + " is given as the place of a bucket, but has no storage.storageDriver");
}

}  // namespace hansa::config
