#include "extensions/policy/quotas.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/oci/attachment.h"
#include "catalog/query/reachability.h"
#include "catalog/query/usage.h"
#include "extensions/policy/attachments.h"
#include "registry/space_account.h"

namespace hansa::policy {
namespace {

// The conflict key of the pushes that put the first manifest into a repository.
constexpr std::string_view repository_count_guard = "quota/repositories";

// The push compares the delete guard, so a repository that has a pushed manifest in the snapshot has one at the commit.
// Mirrored content does not count, because any reader could use up the quota with it.
Result<void> limit_repositories(const catalog::Planning& planning, const oci::RepositoryName& name, std::uint64_t limit,
                                meta::Commit& commit) {
  HANSA_TRY(const auto state, planning.view.repository_state(name));
  if (state && state->manifests > state->mirrored) return {};
  HANSA_TRY(const std::uint64_t count, catalog::Reachability(planning.view).repositories_with_manifests());
  if (count >= limit) {
    return registry::quota_refusal("the registry has no space for the new repository " + name.text() +
                                       "; delete all manifests of another one, or ask to raise storage.maxRepos",
                                   {.current = count, .projected = count + 1, .limit = limit});
  }
  const std::string guard(repository_count_guard);
  commit.puts.push_back({guard, catalog::encode_operation_id(planning.operation), 0});
  return compare_unchanged(planning.view, guard, commit);
}

// Returns false for the tags of signatures and of indexes of referrers, as they are after the write.
bool counts_towards_quota(catalog::Snapshot& view, const registry::ManifestWrite& write, std::string_view text) {
  if (!is_referrers_tag(text)) return !is_cosign_signature_tag(text);
  if (std::ranges::count(write.tags, text, &oci::Tag::text) > 0) return !oci::subject_of(text, write.digest);
  const auto tag = oci::Tag::parse(text);
  const auto stored = tag ? view.tag(write.repository, *tag).value_or(std::nullopt) : std::nullopt;
  return !stored || !oci::subject_of(text, stored->manifest.digest);
}

Result<void> limit_bytes(catalog::Snapshot& view, const registry::ManifestWrite& write, std::uint64_t limit,
                         meta::Commit& commit) {
  const oci::RepositoryName& name = write.repository;
  // Even a push by digest needs this, because an index that lists the manifest may be tagged at the same time.
  HANSA_RETURN_IF_ERROR(compare_unchanged(view, catalog::keys::push_guard(name), commit));
  HANSA_TRY(const bool listed, view.is_child(name, write.digest));
  const auto counts = [&](const oci::Tag& tag) { return counts_towards_quota(view, write, tag.text()); };
  if (!listed && std::ranges::none_of(write.tags, counts)) return {};
  catalog::Reachability reachability(view);
  const catalog::Reachability::Push push{.digest = write.digest, .manifest = *write.manifest, .tags = write.tags};
  HANSA_TRY(const auto state, view.repository_state(name));
  const auto is_pushed = [&](std::string_view text) {
    if (!state || state->mirrored == 0) return true;
    const auto tag = oci::Tag::parse(text);
    const auto stored = tag ? view.tag_record(name, *tag).value_or(std::nullopt) : std::nullopt;
    return !stored || stored->record.upstream.empty();
  };
  const auto counts_now = [&](std::string_view tag) {
    return counts_towards_quota(view, write, tag) && is_pushed(tag);
  };
  const auto counts_afterwards = [&](std::string_view tag) {
    return counts_towards_quota(view, write, tag) &&
           (std::ranges::count(write.tags, tag, &oci::Tag::text) > 0 || is_pushed(tag));
  };
  HANSA_TRY(std::uint64_t projected, reachability.tagged_bytes(name, counts_afterwards, &push));
  if (write.preview) projected += write.preview->earlier_tagged_bytes;
  if (projected <= limit) return {};
  // A repository that is above its limit accepts the pushes that do not make it larger.
  HANSA_TRY(const std::uint64_t current, reachability.tagged_bytes(name, counts_now));
  if (projected <= current) return {};
  return registry::quota_refusal("the tagged images of repository " + name.text() +
                                     " would have too many bytes; delete tags, for example with `skopeo delete "
                                     "docker://IMAGE`, or ask to raise maxRepoBytes",
                                 {.current = current, .projected = projected, .limit = limit});
}

// Relies on the compare of limit_bytes(). A restore is exempt, because it stores no new byte.
Result<void> limit_pushed_bytes(catalog::Snapshot& view, const registry::ManifestWrite& write, std::uint64_t quota) {
  if (write.is_restore || write.preview) return {};
  const std::uint64_t limit = pushed_limit(quota);
  // The view has the sum of the namespace, which often saves reading the repository.
  const std::string_view name_space = catalog::namespace_of(write.repository.text());
  HANSA_TRY(const catalog::NamespaceUsage usage, catalog::Usage(view).of(name_space));
  HANSA_TRY(const std::uint64_t added, catalog::Usage(view).added_by(name_space, write.digest, *write.manifest));
  if (usage.complete && usage.bytes + added <= limit) return {};
  catalog::Reachability reachability(view);
  const catalog::Reachability::Push push{.digest = write.digest, .manifest = *write.manifest, .tags = write.tags};
  HANSA_TRY(const std::uint64_t projected, reachability.pushed_bytes(write.repository, &push));
  if (projected <= limit) return {};
  HANSA_TRY(const std::uint64_t current, reachability.pushed_bytes(write.repository));
  if (projected <= current) return {};
  return registry::quota_refusal(
      fmt::format("with its untagged images and attachments, repository {} would exceed {} times its quota; delete "
                  "untagged images with `hansa space prune --untagged --namespace {}`, which needs --force for recent "
                  "ones, delete attachments, or ask to raise maxRepoBytes",
                  write.repository.text(), pushed_bytes_per_quota, name_space),
      {.current = current, .projected = projected, .limit = limit});
}

// Every push that makes the namespace larger writes and compares one key, so the snapshot has all the earlier ones.
Result<void> limit_namespace(const catalog::Planning& planning, const registry::ManifestWrite& write,
                             std::uint64_t limit, meta::Commit& commit) {
  const std::string name(catalog::namespace_of(write.repository.text()));
  catalog::Usage usage(planning.view);
  HANSA_TRY(const auto stored, planning.view.manifest_record(write.repository, write.digest));
  if (stored && stored->record.upstream.empty()) return {};  // The commit compares this record.
  HANSA_TRY(const std::uint64_t added,
            write.preview ? write.preview->added_bytes : usage.added_by(name, write.digest, *write.manifest));
  HANSA_TRY(catalog::NamespaceUsage current, usage.of(name));
  if (!current.complete) {
    return make_error(ErrorCode::unavailable, Subject::repository,
                      "the size of namespace " + name +
                          " is unknown while the references of its manifests are loading; try again soon");
  }
  if (write.preview) current.bytes += write.preview->earlier_bytes;
  if (added > 0 && current.bytes + added > limit) {
    HANSA_TRY(const auto account, registry::read_account(planning.view, name, 0));
    constexpr std::array counted{registry::SpacePart::tagged, registry::SpacePart::untagged};
    const std::string advice = added > limit ? "the image alone is too large" : space_advice(account, counted);
    return registry::quota_refusal(fmt::format("namespace {0} would exceed its quota of bytes; {1}; an administrator "
                                               "raises the quota with `hansa namespaces update {0} --quota SIZE`",
                                               name, advice),
                                   {.current = current.bytes, .projected = current.bytes + added, .limit = limit});
  }
  const std::string guard = namespace_quota_guard(name);
  commit.puts.push_back({guard, catalog::encode_operation_id(planning.operation), 0});
  return compare_unchanged(planning.view, guard, commit);
}

}  // namespace

std::uint64_t pushed_limit(std::uint64_t quota) {
  if (quota > UINT64_MAX / pushed_bytes_per_quota) return UINT64_MAX;
  return std::max(quota * pushed_bytes_per_quota, min_pushed_limit);
}

io::Task<Result<registry::Amendment>> Quotas::before_push(registry::ManifestWrite write) {
  HANSA_CO_TRY(const RepositorySettings settings, settings_.of(write.repository, write.who));
  const std::uint64_t repositories = settings.file->max_repositories;
  std::uint64_t bytes = settings.file->max_bytes_of(write.repository);
  std::uint64_t namespace_bytes = settings.of_namespace ? settings.of_namespace->max_namespace_bytes : 0;
  if (write.end_state && write.end_state->of_repository <= bytes) bytes = 0;
  if (write.end_state && write.end_state->of_namespace <= namespace_bytes) namespace_bytes = 0;
  if (repositories == 0 && bytes == 0 && namespace_bytes == 0) co_return registry::Amendment();
  co_return registry::Amendment([write = std::move(write), repositories, bytes, namespace_bytes](
                                    const catalog::Planning& planning, catalog::Plan& plan) -> Result<void> {
    if (!plan.commit) return {};
    if (repositories != 0)
      HANSA_RETURN_IF_ERROR(limit_repositories(planning, write.repository, repositories, *plan.commit));
    if (bytes != 0) HANSA_RETURN_IF_ERROR(limit_bytes(planning.view, write, bytes, *plan.commit));
    if (bytes != 0) HANSA_RETURN_IF_ERROR(limit_pushed_bytes(planning.view, write, bytes));
    if (namespace_bytes != 0) HANSA_RETURN_IF_ERROR(limit_namespace(planning, write, namespace_bytes, *plan.commit));
    return {};
  });
}

}  // namespace hansa::policy
