#include "host/config/cache_driver.h"

#include <ranges>
#include <string_view>
#include <utility>

#include "net/http/protocol/text.h"

namespace hansa::config {
namespace {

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

Redis read_redis(const Keys& in) {
  Redis out;
  const Setting url =
      in.declare(Type::text, "url", "", "redis://, rediss:// or unix:// URL; replaces the other connection keys");
  const Keys separate = in.when(!url.filled());
  separate.bind(out.addresses, "addr", "", "host:port of the server, the cluster's nodes or the sentinels");
  if (out.addresses.empty()) out.addresses.emplace_back();
  for (std::string& address : out.addresses) address = with_redis_port(address);
  separate.bind(out.database, "db", "0", "Number of the database", {0, max_key_integer, "must not be negative"});
  separate.bind(out.username, "username", "", "User name");
  separate.bind(out.password, "password", "", "Password");
  separate.bind(out.master_name, "master_name", "", "Name of the master that the sentinels monitor");
  separate.bind(out.sentinel_username, "sentinel_username", "", "User name for the sentinels");
  separate.bind(out.sentinel_password, "sentinel_password", "", "Password for the sentinels");
  if (url.filled()) {
    const auto parsed = parse_redis_url(url.text());
    if (!parsed) url.error("must be like redis://[user:password@]host:port[/database], percent-encoded");
    out = parsed.value_or(Redis{});
  }
  in.bind(out.key_prefix, "keyprefix", "zot", "Prefix of zot's keys", text_or_default);
  const auto accept_tuning = [&in](std::initializer_list<std::string_view> names) {
    for (const std::string_view name : names) in.accept(Type::text, name, "", "No effect; tunes zot's client");
  };
  accept_tuning({"client_name", "protocol", "disable_identity", "identity_suffix", "unstable_resp3"});
  accept_tuning({"max_retries", "min_retry_backoff", "max_retry_backoff"});
  accept_tuning({"dial_timeout", "read_timeout", "write_timeout", "context_timeout_enabled"});
  accept_tuning({"pool_fifo", "pool_size", "pool_timeout", "conn_max_idle_time", "conn_max_lifetime"});
  accept_tuning({"min_idle_conns", "max_idle_conns", "max_active_conns"});
  accept_tuning({"max_redirects", "read_only", "route_by_latency", "route_randomly"});
  return out;
}

std::optional<DynamoDb> read_dynamodb(const Keys& section, bool has_bucket) {
  if (!has_bucket) section.error("dynamodb needs a bucket for the content; set storage.storageDriver, or remove it");
  const Keys in = section.when(has_bucket);
  DynamoDb out;
  in.bind(out.endpoint, "endpoint", "", "Address of the service; default: that of AWS", to_endpoint);
  in.bind(out.region, "region", "", "Region of the tables; required", to_plain_name)
      .required("set it to the region of the tables");
  in.bind(out.user_data_table, "userDataTablename", "",
          "Table from which zot's API keys, stars and bookmarks are imported", to_plain_name);
  in.bind(out.repo_meta_table, "repoMetaTablename", "", "Table from which zot's download counts are imported",
          to_plain_name);
  for (const char* table : {"cacheTablename", "repoBlobsInfoTablename", "imageMetaTablename", "apiKeyTablename"}) {
    in.accept(Type::text, table, "", "No effect; a table of zot");
  }
  const Setting log = in.declare(Type::text, "logTablename", "", "Table of the commit log");
  const Setting version =
      in.declare(Type::text, "versionTablename", "", "Table of the commit log, unless logTablename is set");
  version.unused_if(log.filled(), "beside " + log.path() + "; remove one of them");
  const Setting& chosen = log.filled() ? log : version;
  out.log_table = to_plain_name(chosen);
  out.log_table_key = chosen.path();
  if (!out.log_table.empty()) return out;
  // zot runs with cacheTablename alone, and the site's IAM policy then allows no table that could hold the log.
  in.warn("has no effect, because it names neither versionTablename nor logTablename");
  return std::nullopt;
}

}  // namespace

CacheDriver read_cache_driver(const Keys& store, bool has_bucket, bool dedupe) {
  const Keys section = store.section("cacheDriver", "zot's metadata database").if_present();
  // The default is zot's. logTablename is Hansa's key, so it shows the intent by itself.
  bool used = (has_bucket && dedupe) || section.at("logTablename").present();
  store.bind(used, "remoteCache", "", "Use cacheDriver; default: true with storageDriver and dedupe")
      .unused_if(used && section.canonical().empty(), "without storage.cacheDriver; remove it");
  if (!used) section.warn("has no effect, as in zot, unless storage.remoteCache is true");
  const Setting name_key = section.when(used).declare(
      Type::text, "name", "", "dynamodb holds the commit log; redis is only read for an import");
  const std::string name = one_of(name_key, {"dynamodb", "redis"});
  const Keys in = section.when(!name.empty());
  in.warn_if(name == "redis",
             "Hansa keeps its own metadata, because Redis may lose data; it reads Redis only to import zot's data");
  CacheDriver out{.dynamodb = read_dynamodb(in.of_drivers("dynamodb", name), has_bucket),
                  .redis = read_redis(in.of_drivers("redis", name))};
  if (name != "redis") out.redis.reset();
  return out;
}

}  // namespace hansa::config
