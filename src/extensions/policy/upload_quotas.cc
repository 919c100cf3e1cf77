#include "extensions/policy/upload_quotas.h"

#include <algorithm>
#include <array>
#include <string>

#include "catalog/query/reachability.h"
#include "catalog/query/usage.h"
#include "extensions/policy/quotas.h"
#include "registry/hooks.h"

namespace hansa::policy {
namespace {

using registry::SpacePart;

constexpr std::uint64_t max_effective_quota = std::uint64_t{1} << 59U;  // Its multiples do not overflow.

// Returns the largest blob that a repository accepts. Its unfinished pushes may take twice as much.
std::uint64_t largest_blob(std::uint64_t quota) {
  return std::clamp(quota, min_upload_allowance, max_effective_quota);
}

bool exceeds_free_space(std::uint64_t part, std::uint64_t others, std::uint64_t limit) {
  return part > (limit - std::min(limit, others)) / 2;
}

Result<void> check_repository_upload(catalog::Snapshot& view, const registry::UploadGrowth& growth,
                                     std::uint64_t quota) {
  const std::string& name = growth.repository.text();
  const std::uint64_t largest = largest_blob(quota);
  const std::uint64_t limit = 2 * largest;
  if (growth.digest && growth.others_in_repository <= limit) {
    HANSA_TRY(const auto present, view.blob(growth.repository, *growth.digest));
    if (present && present->size == growth.size) return {};
  }
  if (growth.size > largest) {
    return registry::quota_refusal(
        "the blob is larger than the quota of repository " + name + "; ask to raise maxRepoBytes",
        {.projected = growth.size, .limit = quota});
  }
  registry::SpaceAccount pending{.name = std::string(catalog::namespace_of(name)),
                                 .uploads = growth.others_in_repository};
  HANSA_TRY(pending.stored.unattached, catalog::Usage(view).unattached_in(growth.repository));
  if (pending.total() + growth.size <= limit) return {};
  return registry::quota_refusal(
      "the unfinished pushes to repository " + name + " are too large for its quota (maxRepoBytes); " +
          space_advice(pending),
      {.current = pending.total(), .projected = pending.total() + growth.size, .limit = limit});
}

Result<bool> is_late_part(catalog::Snapshot& view, const registry::UploadGrowth& growth) {
  HANSA_TRY(const auto present, view.blob(growth.repository, *growth.digest));
  if (present) return false;
  return catalog::Reachability(view).is_optional_part(growth.repository, *growth.digest);
}

// A foreign layer or a child that follows its manifest must fit the limit on all images of the repository. The manifest
// has passed the quota without it, and the limit on unfinished pushes omits it, even after the manifest is deleted.
io::Task<Result<void>> check_late_part(catalog::Catalog& catalog, const registry::UploadGrowth& growth,
                                       std::uint64_t quota) {
  if (quota == 0 || !growth.digest) co_return {};
  HANSA_CO_TRY(const bool is_late, catalog.read(is_late_part, growth));
  if (!is_late) co_return {};
  const std::uint64_t limit = pushed_limit(quota);
  auto measure = [&growth, limit](catalog::Snapshot& view) -> Result<std::uint64_t> {
    HANSA_TRY(const catalog::Space space, catalog::Usage(view).space_in(growth.repository));
    if (quota_distance(space.total(), growth.size, limit) != QuotaDistance::beyond) return space.total();
    return catalog::Reachability(view).bytes_with_optional_parts(growth.repository);
  };
  HANSA_CO_TRY(const std::uint64_t current,
               co_await catalog.read(catalog::Freshness::current, io::Pool::query, std::move(measure)));
  if (current <= limit && growth.size <= limit - current) co_return {};
  co_return registry::quota_refusal(
      fmt::format("with this foreign layer or child of an index, repository {} would exceed {} times its "
                  "quota; delete images, purge deleted ones and run `hansa gc`, or ask to raise maxRepoBytes",
                  growth.repository.text(), pushed_bytes_per_quota),
      {.current = current, .projected = current + growth.size, .limit = limit});
}

}  // namespace

std::uint64_t bytes_with_uploads(const registry::SpaceAccount& account) {
  return account.stored.images() + account.stored.unattached + account.uploads;
}

std::uint64_t upload_limit(std::uint64_t quota) {
  return std::min(quota, max_effective_quota) + std::clamp(quota, min_upload_allowance, max_effective_quota);
}

std::uint64_t waiting_limit(std::uint64_t quota) {
  return std::max(std::min(quota, max_effective_quota) * waiting_bytes_per_quota, min_waiting_limit);
}

Result<void> check_upload(const registry::SpaceAccount& account, std::uint64_t quota, std::uint64_t size,
                          const catalog::BlobUses& uses) {
  // A copy or a repair of stored content takes space only while it is open.
  if (uses.stored > 0 && account.uploads <= upload_limit(quota)) return {};
  if (size > quota) {
    return registry::quota_refusal(
        fmt::format("the blob alone exceeds the quota of namespace {0}; an administrator raises it with `hansa "
                    "namespaces update {0} --quota SIZE`",
                    account.name),
        {.current = account.stored.images(), .projected = account.stored.images() + size, .limit = quota});
  }
  const auto bound = [&](std::string_view problem, std::initializer_list<SpacePart> parts,
                         std::uint64_t limit) -> Result<void> {
    std::uint64_t current = 0;
    for (const SpacePart part : parts) current += account.bytes(part);
    if (current + size <= limit) return {};
    return registry::quota_refusal(
        fmt::format("namespace {} {}; {}", account.name, problem, space_advice(account, {parts.begin(), parts.size()})),
        {.current = current, .projected = current + size, .limit = limit});
  };
  // A manifest that names the blob as a foreign layer has passed the quota without it, and would keep it from now on.
  const auto awaited_by = uses.stored == 0 ? uses.first_use() : std::nullopt;
  constexpr std::string_view over_quota = "would exceed its quota with this foreign layer";
  if (awaited_by) HANSA_RETURN_IF_ERROR(bound(over_quota, {SpacePart::tagged, SpacePart::untagged}, quota));
  if (awaited_by == catalog::BlobUse::kept)
    HANSA_RETURN_IF_ERROR(bound(over_quota, {SpacePart::kept}, waiting_limit(quota)));
  if (awaited_by == catalog::BlobUse::mirrored)
    HANSA_RETURN_IF_ERROR(bound(over_quota, {SpacePart::mirrored}, waiting_limit(quota)));
  HANSA_RETURN_IF_ERROR(bound("would exceed its quota and the allowance for unfinished pushes",
                              {SpacePart::tagged, SpacePart::untagged, SpacePart::unattached, SpacePart::uploads},
                              upload_limit(quota)));
  // Nothing may shorten the grace period (P7), so only a quota helps at once. This one suffices for any blob.
  const std::uint64_t sufficient_mib = account.stored.waiting / (waiting_bytes_per_quota - 1) / MiB + 1;
  return bound(fmt::format("has too much deleted content for its quota; to allow pushes until that is collected, an "
                           "administrator runs `hansa namespaces update {} --quota {}MiB`",
                           account.name, sufficient_mib),
               {SpacePart::waiting}, waiting_limit(quota));
}

bool is_namespace_short(const catalog::Space& space, std::uint64_t quota) {
  return exceeds_free_space(space.untagged, space.tagged, quota) ||
         exceeds_free_space(space.unattached, space.images(), upload_limit(quota)) ||
         exceeds_free_space(space.waiting, 0, waiting_limit(quota));
}

bool is_repository_short(const catalog::Space& space, std::uint64_t quota) {
  return exceeds_free_space(space.untagged, space.tagged, pushed_limit(quota)) ||
         space.unattached > largest_blob(quota);
}

Result<bool> UploadQuotas::is_quota_short(const oci::RepositoryName& repository) const {
  HANSA_TRY(const RepositorySettings settings, settings_.of(repository));
  const std::uint64_t of_repository = settings.file->max_bytes_of(repository);
  const std::uint64_t of_namespace = settings.of_namespace ? settings.of_namespace->max_namespace_bytes : 0;
  return catalog_.read([&](catalog::Snapshot& view) -> Result<bool> {
    HANSA_TRY(const catalog::Space own, catalog::Usage(view).space_in(repository));
    HANSA_TRY(const catalog::Space all, catalog::Usage(view).space_of(catalog::namespace_of(repository.text())));
    return (of_repository != 0 && is_repository_short(own, of_repository)) ||
           (of_namespace != 0 && is_namespace_short(all, of_namespace));
  });
}

io::Task<Result<void>> UploadQuotas::before_growth(registry::UploadGrowth growth) {
  if (!check(growth)) {
    // The view may lack the deletion or the new quota that has made space (H9).
    HANSA_CO_RETURN_IF_ERROR(co_await catalog_.barrier());
    HANSA_CO_RETURN_IF_ERROR(check(growth));
  }
  HANSA_CO_TRY(const RepositorySettings settings, settings_.of(growth.repository));
  co_return co_await check_late_part(catalog_, growth, settings.file->max_bytes_of(growth.repository));
}

Result<void> UploadQuotas::check(const registry::UploadGrowth& growth) const {
  HANSA_TRY(const RepositorySettings settings, settings_.of(growth.repository));
  const std::uint64_t of_repository = settings.file->max_bytes_of(growth.repository);
  const std::uint64_t of_namespace = settings.of_namespace ? settings.of_namespace->max_namespace_bytes : 0;
  if (of_repository == 0 && of_namespace == 0) return {};
  return catalog_.read([&](catalog::Snapshot& view) -> Result<void> {
    if (of_repository != 0) HANSA_RETURN_IF_ERROR(check_repository_upload(view, growth, of_repository));
    if (of_namespace == 0) return {};
    const std::string name(catalog::namespace_of(growth.repository.text()));
    HANSA_TRY(const auto account, registry::read_account(view, name, growth.others_in_namespace));
    HANSA_TRY(const auto uses,
              growth.digest ? catalog::Usage(view).uses_of(name, *growth.digest, growth.size) : catalog::BlobUses{});
    return check_upload(account, of_namespace, growth.size, uses);
  });
}

}  // namespace hansa::policy
