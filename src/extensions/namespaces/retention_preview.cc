#include "extensions/namespaces/retention_preview.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "base/io/wait.h"
#include "extensions/namespaces/repositories.h"
#include "registry/maintenance/retention/retention_scan.h"
#include "registry/maintenance/retention/site_pulls.h"

namespace hansa::namespaces {
namespace {

constexpr std::size_t repositories_per_page = 100;

struct RetentionTally {
  std::vector<answers::ExpiringTag> tags = {};
  std::uint64_t removed = 0;
  std::uint64_t kept = 0;
  io::BootTime began;
  std::string unknown_pulls = {};  // Why the pulls of a paired site are unknown.
};

io::Task<Result<void>> preview_repository(catalog::Catalog& catalog, const maintenance::Options& options,
                                          const oci::RepositoryName& repository,
                                          const maintenance::Retention& retention, RetentionTally& preview) {
  const maintenance::StoreOptions& store = options.of(repository);
  const maintenance::RetentionPolicy* policy = retention.policy_of(repository);
  if (policy == nullptr) policy = store.retention.policy_of(repository);
  HANSA_CO_TRY(const auto state, catalog.read(&catalog::Snapshot::repository_state, repository));
  const std::uint64_t tags = state ? state->tags : 0;
  std::vector<maintenance::Expiring> expiring;
  const auto scan = [&] {
    auto found = maintenance::expiring_tags(catalog, repository, *policy, store.grace);
    if (found && options.is_immutable) {
      std::erase_if(*found, [&](const auto& one) { return options.is_immutable(repository, one.tag.tag, one.digest); });
    }
    return found;
  };
  if (policy != nullptr && tags > 0) {
    HANSA_CO_TRY(expiring, co_await io::blocking(io::Pool::query, scan));
  }
  if (std::ranges::any_of(expiring, &maintenance::Expiring::depends_on_pulls) && options.has_paired_sites(catalog)) {
    if (const auto fetched = co_await options.site_pulls->fetch(repository, preview.began)) {
      HANSA_CO_TRY(expiring, co_await io::blocking(io::Pool::query, scan));
    } else {
      preview.unknown_pulls = fetched.error().message;
      std::erase_if(expiring, [](const maintenance::Expiring& one) { return one.depends_on_pulls; });
    }
  }
  preview.removed += expiring.size();
  preview.kept += tags - std::min<std::uint64_t>(tags, expiring.size());
  for (const maintenance::Expiring& one : expiring) {
    if (preview.tags.size() == answers::RetentionPreview::max_tags) break;
    preview.tags.push_back({.repository = repository.text(),
                            .tag = one.tag.tag.text(),
                            .digest = one.digest.text(),
                            .reason = one.reason});
  }
  co_return {};
}

}  // namespace

io::Task<Result<answers::RetentionPreview>> preview_retention(catalog::Catalog& catalog,
                                                              const maintenance::Options& options,
                                                              const std::string& name,
                                                              const maintenance::Retention& retention) {
  RetentionTally preview{.began = catalog.boot_time()};
  for (std::string after;;) {
    const auto list = [&] { return catalog.read(repositories_in, name, after, repositories_per_page); };
    HANSA_CO_TRY(const auto page, co_await io::blocking(io::Pool::query, list));
    for (const oci::RepositoryName& repository : page) {
      HANSA_CO_RETURN_IF_ERROR(co_await preview_repository(catalog, options, repository, retention, preview));
    }
    if (page.size() < repositories_per_page) break;
    after = page.back().text();
  }
  HANSA_CO_TRY(const auto any_repository, oci::RepositoryName::parse(name + "/any"));
  const maintenance::StoreOptions& store = options.of(any_repository);
  const bool truncated = preview.removed > preview.tags.size();
  answers::RetentionPreview answer{.tags = std::move(preview.tags),
                                   .removed = preview.removed,
                                   .kept = preview.kept,
                                   .truncated = truncated,
                                   .enforced = store.collect && !store.retention.dry_run};
  answer.pulls_unknown = preview.unknown_pulls;
  co_return answer;
}

}  // namespace hansa::namespaces
