#include "registry/maintenance/options.h"

#include <algorithm>

#include "catalog/catalog.h"
#include "catalog/records/route.h"
#include "registry/maintenance/retention/site_pulls.h"

namespace hansa::maintenance {
namespace {

// A process must run for two ticks before it may remove blob files, and some nodes run only a few hours a day.
constexpr io::Duration longest_tick = std::chrono::hours(1);

io::Duration shorter_grace(const StoreOptions& store) {
  return store.untagged_grace == io::Duration::zero() ? store.grace : std::min(store.grace, store.untagged_grace);
}

}  // namespace

const StoreOptions& Options::of_store(const std::string& store) const {
  const auto found = sub_paths.find(store);
  if (found == sub_paths.end()) return *this;
  return found->second;
}

const StoreOptions& Options::of(const oci::RepositoryName& name) const {
  return of_store(catalog::store_of(name, sub_paths));
}

Result<RepositoryRetention> Options::retention_of(const oci::RepositoryName& name) const {
  RepositoryRetention retention;
  if (stored_retention) {
    HANSA_TRY(retention, stored_retention(name));
  }
  if (retention.policy) return retention;
  retention.policy = {std::shared_ptr<void>(), of(name).retention.policy_of(name)};
  // Outside a namespace, a policy that omits deleteReferrers keeps them, as in zot.
  const bool in_namespace = retention.mod != 0;
  if (!in_namespace && retention.policy && retention.policy->referrers_follow_subject) {
    auto keeping = std::make_shared<RetentionPolicy>(*retention.policy);
    keeping->referrers_follow_subject = false;
    retention.policy = std::move(keeping);
  }
  return retention;
}

bool Options::has_paired_sites(catalog::Catalog& catalog) const {
  return site_pulls && site_pulls->is_paired(catalog);
}

std::vector<std::string> Options::collected_stores() const {
  std::vector<std::string> stores;
  if (collect) stores.emplace_back(catalog::default_store);
  for (const auto& [route, store] : sub_paths) {
    if (store.collect) stores.push_back(route);
  }
  return stores;
}

io::Duration tick_length(const Options& options) {
  io::Duration grace = shorter_grace(options);
  for (const auto& [route, store] : options.sub_paths) {
    if (store.collect) grace = std::min(grace, shorter_grace(store));
  }
  const io::Duration tick = std::max(grace, smallest_grace) / catalog::ticks_per_grace;
  return std::min<io::Duration>(tick, longest_tick);
}

io::Duration first_wait(const Options& options, io::Duration interval) {
  return std::min(interval, std::max<io::Duration>(std::chrono::hours(1), 3 * tick_length(options)));
}

}  // namespace hansa::maintenance
