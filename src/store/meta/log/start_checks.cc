#include "store/meta/log/start_checks.h"

#include <fmt/core.h>

#include <utility>
#include <vector>

#include "store/meta/log/checkpoints.h"
#include "store/meta/log/tasks.h"

namespace hansa::meta::log {
namespace {

// Each start has its own probe item, because overlapping writes of one key are slow on some servers.
constexpr std::uint64_t probe_numbers = std::uint64_t{1} << 53;

Error no_conditional_writes_error(const StorePorts& ports, const std::string& detail) {
  return make_error(ErrorCode::unsupported,
                    ports.commit_log.location() + " cannot hold the metadata, because it has no create-only writes (" +
                        detail + "); keep the metadata in DynamoDB (storage.cacheDriver) or in etcd " +
                        "(cluster.metadata), or use a provider that supports conditional writes");
}

// An item that was deleted meanwhile is not public.
Result<void> require_private(Result<bool> is_public, const std::string& location) {
  if (!is_public && is_public.error().code != ErrorCode::not_found) return std::move(is_public).error();
  if (!is_public.value_or(false)) return {};
  return make_error(ErrorCode::denied, location + " can be read without credentials, but the metadata contains the " +
                                           "cluster's secret; block public access to the directory _hansa/");
}

io::Task<Result<void>> probe_item(const StorePorts& ports, LogClient& client, ItemName name) {
  const auto first = io::share_bytes("first");
  auto created = co_await client.create_and_confirm(name, first);
  if (!created && created.error().code == ErrorCode::unsupported) {
    co_return no_conditional_writes_error(ports, created.error().message);
  }
  HANSA_CO_RETURN_IF_ERROR(std::move(created));
  auto again = co_await client.create(name, io::share_bytes("second"));
  if (again) co_return no_conditional_writes_error(ports, "it accepted a second write of an item");
  if (again.error().code != ErrorCode::exists) co_return again;
  HANSA_CO_TRY(const auto stored, co_await client.get(name));
  if (stored != *first)
    co_return no_conditional_writes_error(ports, "a read did not return the first write of an item");
  co_return require_private(co_await ports.commit_log.is_public(name), ports.commit_log.location());
}

io::Task<Result<void>> probe_log(const StorePorts& ports, LogClient& client, ItemName name) {
  auto probed = co_await probe_item(ports, client, name);
  auto removed = co_await client.remove(name);
  co_return probed ? removed : probed;
}

io::Task<Result<void>> probe_checkpoints(const StorePorts& ports, std::string directory, std::uint64_t number) {
  const std::string key = fmt::format("{}probe-{}", directory, number);
  HANSA_CO_RETURN_IF_ERROR(
      co_await ports.bucket.put(key, io::share_bytes("probe"), object_store::ObjectKind::metadata));
  auto is_public = co_await ports.bucket.is_public(key);
  auto removed = co_await ports.bucket.remove(key);
  HANSA_CO_RETURN_IF_ERROR(require_private(std::move(is_public), ports.bucket.location(directory)));
  co_return removed;
}

}  // namespace

Result<void> check_options(const StoreOptions& options) {
  const auto invalid = [](const std::string& what) {
    return make_error(ErrorCode::invalid, "the commit log needs " + what);
  };
  if (options.cluster_id.empty() || options.cluster_id.size() > max_cluster_id_bytes) {
    return invalid(fmt::format("a cluster id of 1 to {} bytes", max_cluster_id_bytes));
  }
  if (!options.prefix.ends_with('/')) return invalid("a prefix that ends with a slash");
  if (options.checkpoint_part_bytes == 0 || options.checkpoint_part_bytes > max_checkpoint_part_bytes) {
    return invalid(fmt::format("checkpoint parts of at most {} bytes", max_checkpoint_part_bytes));
  }
  if (options.timings.renew_interval >= options.timings.lease_ttl) return invalid("a lease that outlasts its renewal");
  return {};
}

io::Task<Result<void>> probe_provider(const StorePorts& ports, const StoreOptions& options, LogClient& client) {
  const std::uint64_t number = ports.random.below(probe_numbers);
  std::vector<io::Task<Result<void>>> probes;
  probes.push_back(probe_log(ports, client, {Series::probe, number}));
  probes.push_back(probe_checkpoints(ports, checkpoint_directory(options.prefix), number));
  return run_all(std::move(probes));
}

io::Task<Result<void>> check_private(const StorePorts& ports, std::uint64_t entry, std::string manifest_key) {
  const auto check_entry = [&]() -> io::Task<Result<void>> {
    co_return require_private(co_await ports.commit_log.is_public({Series::entry, entry}), ports.commit_log.location());
  };
  const auto check_manifest = [&]() -> io::Task<Result<void>> {
    co_return require_private(co_await ports.bucket.is_public(manifest_key), ports.bucket.location(manifest_key));
  };
  std::vector<io::Task<Result<void>>> checks;
  if (entry != 0) checks.push_back(check_entry());
  if (!manifest_key.empty()) checks.push_back(check_manifest());
  co_return co_await run_all(std::move(checks));
}

io::Task<Result<bool>> has_content(const StorePorts& ports, const StoreOptions& options) {
  std::string token;
  do {
    HANSA_CO_TRY(auto page, co_await ports.bucket.list(options.prefix + "objects/", token));
    if (!page.items.empty()) co_return true;
    token = std::move(page.next);
  } while (!token.empty());
  if (!options.may_create) co_return false;
  HANSA_CO_TRY(const bool may_create, co_await options.may_create());
  co_return !may_create;
}

}  // namespace hansa::meta::log
