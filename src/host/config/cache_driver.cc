#include "host/config/cache_driver.h"

#include <ranges>
#include <string_view>
#include <utility>

#include "host/config/units.h"
#include "net/http/protocol/text.h"

namespace hansa::config {
namespace {

constexpr std::string_view cache_section = "storage.cacheDriver";
constexpr std::string_view default_redis_port = "6379";

// Removes the text from the first `separator` on, and returns what followed the separator.
std::string_view cut_off(std::string_view& text, char separator) {
  const std::size_t at = text.find(separator);
  if (at == std::string_view::npos) return {};
  const std::string_view rest = text.substr(at + 1);
  text = text.substr(0, at);
  return rest;
}

bool decode_into(std::string_view encoded, std::string& out) {
  auto decoded = http::percent_decode(encoded);
  if (decoded) out = *std::move(decoded);
  return decoded.has_value();
}

bool parse_database(std::string_view text, Redis& out) {
  const auto number = parse_integer(text);
  out.database = number.value_or(0);
  return number && *number >= 0;
}

std::string with_redis_port(std::string address) {
  if (address.empty() || address.starts_with(':')) address.insert(0, "localhost");
  const bool has_port = address.contains(':') && !address.ends_with(']');
  return has_port ? address : address + ":" + std::string(default_redis_port);
}

// Reads the options that select a server or a database. The others tune zot's client.
bool parse_redis_options(std::string_view query, Redis& out) {
  for (const auto part : std::views::split(query, '&')) {
    std::string_view name(part);
    std::string value;
    if (!decode_into(cut_off(name, '='), value)) return false;
    if (name == "addr") out.addresses.push_back(with_redis_port(value));
    if (name == "db" && !parse_database(value, out)) return false;
  }
  return true;
}

// Parses redis[s]://[user[:password]@]host[:port][/database][?options] and unix://[user[:password]@]/path[?options].
std::optional<Redis> parse_redis_url(std::string_view url) {
  Redis out;
  const bool is_socket = url.starts_with("unix://");
  out.tls = url.starts_with("rediss://");
  if (!is_socket && !out.tls && !url.starts_with("redis://")) return std::nullopt;
  url.remove_prefix(url.find("//") + 2);
  const std::string_view query = cut_off(url, '?');
  const std::string_view path = cut_off(url, '/');
  if (const std::size_t at = url.rfind('@'); at != std::string_view::npos) {
    std::string_view user = url.substr(0, at);
    const std::string_view password = cut_off(user, ':');
    if (!decode_into(user, out.username) || !decode_into(password, out.password)) return std::nullopt;
    url.remove_prefix(at + 1);
  }
  // An unescaped '/' or '?' in the password would otherwise make a part of it the address, which is logged.
  if (query.contains('@') || (!is_socket && !path.empty() && !parse_database(path, out))) return std::nullopt;
  if (is_socket && path.empty()) return std::nullopt;
  out.addresses.push_back(is_socket ? "/" + std::string(path) : with_redis_port(std::string(url)));
  if (!parse_redis_options(query, out)) return std::nullopt;
  return out;
}

Redis read_redis(const Section& in, const Section& section) {
  Redis out;
  if (const std::string url = section.text("url"); !url.empty()) {
    const auto parsed = parse_redis_url(url);
    if (!parsed) section.error("url", "must be like redis://[user:password@]host:port[/database], percent-encoded");
    out = parsed.value_or(Redis{});
  } else {
    for (const auto& address : in.texts(section.path_of("addr"))) out.addresses.push_back(with_redis_port(address));
    if (out.addresses.empty()) out.addresses.push_back(with_redis_port(""));
    out.username = section.text("username");
    out.password = section.text("password");
    if (!parse_database(section.text("db"), out)) section.error("db", "must not be negative");
    out.master_name = section.text("master_name");
    out.sentinel_username = section.text("sentinel_username");
    out.sentinel_password = section.text("sentinel_password");
  }
  if (const std::string prefix = section.text("keyprefix"); !prefix.empty()) out.key_prefix = prefix;
  return out;
}

std::optional<DynamoDb> read_dynamodb(const Section& in, const Section& section) {
  if (!in.has("storage.storageDriver")) {
    in.error(cache_section, "dynamodb needs a bucket for the content; set storage.storageDriver, or remove it");
    return std::nullopt;
  }
  DynamoDb out;
  out.endpoint = section.endpoint("endpoint");
  section.required("region", "set it to the region of the tables");
  out.region = section.plain_name("region");
  out.user_data_table = section.plain_name("userDataTablename");
  out.repo_meta_table = section.plain_name("repoMetaTablename");
  const std::string_view key = section.text("logTablename").empty() ? "versionTablename" : "logTablename";
  out.log_table = section.plain_name(key);
  out.log_table_key = section.path_of(key);
  if (!out.log_table.empty()) return out;
  // zot runs with cacheTablename alone, and the site's IAM policy then allows no table that could hold the log.
  in.warn(cache_section, "has no effect, because it names neither versionTablename nor logTablename");
  return std::nullopt;
}

// Returns whether zot uses the driver. logTablename is Hansa's key, so it shows the intent by itself.
bool uses_cache_driver(const Section& in) {
  if (in.has("storage.remoteCache")) return in.flag("storage.remoteCache");
  return (in.has("storage.storageDriver") && in.flag("storage.dedupe")) || in.has("storage.cacheDriver.logTablename");
}

}  // namespace

CacheDriver read_cache_driver(const Section& in) {
  if (!in.has(cache_section)) return {};
  if (!uses_cache_driver(in)) {
    in.warn(cache_section, "has no effect, as in zot, unless storage.remoteCache is true");
    return {};
  }
  const Section section = in.object(cache_section);
  const std::string name = section.one_of("name", {"dynamodb", "redis"});
  if (name.empty()) return {};
  section.check_keys_of(name);
  if (name == "dynamodb") return {.dynamodb = read_dynamodb(in, section), .redis = std::nullopt};
  in.warn(cache_section,
          "Hansa keeps its own metadata, because Redis may lose data; it reads Redis only to import zot's data");
  return {.dynamodb = std::nullopt, .redis = read_redis(in, section)};
}

void check_session_driver(const Section& in) {
  constexpr std::string_view key = "http.auth.sessionDriver";
  if (!in.has(key)) return;
  const Value* name = in.find("http.auth.sessionDriver.name");
  if (name == nullptr || (name->text != "redis" && name->text != "local")) {
    in.error(key, "must be an object whose name is redis or local");
  } else if (name->text == "redis") {
    in.warn(key, "has no effect, because Redis may lose data; Hansa keeps sessions in its own metadata");
  }
}

}  // namespace hansa::config
