#include "extensions/namespaces/retention_preview.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "extensions/namespaces/repositories.h"
#include "registry/maintenance/retention/retention_scan.h"

namespace hansa::namespaces {
namespace {

constexpr std::size_t repositories_per_page = 100;

struct RetentionTally {
  Json tags = Json::array();
  std::uint64_t removed = 0;
  std::uint64_t kept = 0;
};

Result<void> preview_repository(catalog::Catalog& catalog, const maintenance::Options& options,
                                const oci::RepositoryName& repository, const maintenance::Retention& retention,
                                RetentionTally& preview) {
  const maintenance::StoreOptions& store = options.of(repository);
  const maintenance::RetentionPolicy* policy = retention.policy_of(repository);
  if (policy == nullptr) policy = store.retention.policy_of(repository);
  HANSA_TRY(const auto state, catalog.read(&catalog::Snapshot::repository_state, repository));
  const std::uint64_t tags = state ? state->tags : 0;
  std::vector<maintenance::Expiring> expiring;
  if (policy != nullptr && tags > 0) {
    HANSA_TRY(expiring, maintenance::expiring_tags(catalog, repository, *policy, store.grace));
  }
  std::erase_if(expiring, [&](const maintenance::Expiring& one) {
    return options.is_immutable && options.is_immutable(repository, one.tag.tag, one.digest);
  });
  preview.removed += expiring.size();
  preview.kept += tags - std::min<std::uint64_t>(tags, expiring.size());
  for (const maintenance::Expiring& one : expiring) {
    if (preview.tags.size() == max_previewed_tags) break;
    preview.tags.push_back({{"repository", repository.text()},
                            {"tag", one.tag.tag.text()},
                            {"digest", one.digest.text()},
                            {"reason", one.reason}});
  }
  return {};
}

}  // namespace

Result<Json> preview_retention(catalog::Catalog& catalog, const maintenance::Options& options, const std::string& name,
                               const maintenance::Retention& retention) {
  RetentionTally preview;
  for (std::string after;;) {
    HANSA_TRY(const auto page, catalog.read(repositories_in, name, after, repositories_per_page));
    for (const oci::RepositoryName& repository : page) {
      HANSA_RETURN_IF_ERROR(preview_repository(catalog, options, repository, retention, preview));
    }
    if (page.size() < repositories_per_page) break;
    after = page.back().text();
  }
  HANSA_TRY(const auto any_repository, oci::RepositoryName::parse(name + "/any"));
  const maintenance::StoreOptions& store = options.of(any_repository);
  const bool truncated = preview.removed > preview.tags.size();
  return Json{{"tags", std::move(preview.tags)},
              {"removed", preview.removed},
              {"kept", preview.kept},
              {"truncated", truncated},
              {"enforced", store.collect && !store.retention.dry_run}};
}

}  // namespace hansa::namespaces
