#include "extensions/migrate/importer/lookup.h"

#include <set>

#include "catalog/query/history.h"
#include "catalog/query/purges.h"
#include "extensions/namespaces/readers.h"
#include "registry/permissions.h"
#include "registry/registry.h"

namespace hansa::importer {
namespace {

const char* configured_visibility(const ReadRules& rules, const oci::RepositoryName& name) {
  if (!rules.policy) return !rules.has_login ? "public" : rules.has_only_token_server ? "private" : "internal";
  if (rules.policy->allows({}, auth::Action::read, name)) return "public";
  const auth::Identity stranger{.user = "(any user)", .groups = {}};
  return rules.policy->allows(stranger, auth::Action::read, name) ? "internal" : "private";
}

// `changed` is the ChangeRow::name of an absent tag or manifest. Returns nullopt unless a client has deleted it.
// Retention and garbage collection have no login, so their entries have no method.
Result<std::optional<oci::Digest>> value_before_deletion(catalog::Snapshot& view, const oci::RepositoryName& name,
                                                         const std::string& changed) {
  HANSA_TRY(const auto changes, catalog::History(view).changes_of(name, changed, 1));
  if (changes.empty()) return std::optional<oci::Digest>();
  HANSA_TRY(const auto entry, catalog::find_record<catalog::ActivityRecord>(view, changes.front().key));
  return entry && !entry->author.method.empty() ? changes.front().from : std::nullopt;
}

bool asks_only_for_purges(const Lookup& lookup) {
  return lookup.purged && !lookup.tags_after && lookup.absent_tags.empty() && lookup.blobs.empty() &&
         lookup.manifests.empty();
}

Result<bool> is_deleted_by_client(catalog::Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                                  const std::set<oci::Digest>& purged) {
  if (purged.contains(digest)) return true;  // It may still wait for garbage collection.
  HANSA_TRY(const auto present, view.manifest(name, digest));
  if (present) return false;
  HANSA_TRY(const auto gone, view.tombstone(name, digest));
  if (gone) return !gone->record.swept || gone->record.state == catalog::TombstoneState::purged;
  HANSA_TRY(const auto last,
            value_before_deletion(view, name, std::string(catalog::deleted_manifest_mark) + digest.text()));
  return last.has_value();
}

Result<oci::NamespaceAccess> access_to(catalog::Snapshot& view, const ReadRules& rules,
                                       const oci::RepositoryName& name) {
  HANSA_TRY(auto home, namespaces::read_namespace_access(view, std::string(auth::namespace_of(name))));
  if (!home.exists) home.visibility = configured_visibility(rules, name);
  return home;
}

// See LookupAnswer::locations.
Result<std::optional<oci::RepositoryName>> location_of(catalog::Snapshot& view, const auth::Permissions& who,
                                                       const ReadRules& rules, const oci::RepositoryName& name,
                                                       const oci::Digest& digest) {
  HANSA_TRY(const auto own, view.blob(name, digest));
  if (own) return std::optional(name);
  HANSA_TRY(const auto others, view.repositories_with_blob(digest, registry::max_mount_candidates));
  for (const oci::RepositoryName& other : others) {
    if (!registry::require(who, auth::Action::read, other)) continue;
    HANSA_TRY(const auto home, access_to(view, rules, other));
    if (home.visibility == "public" || (home.exists && home.name == auth::namespace_of(name)))
      return std::optional(other);
  }
  return std::optional<oci::RepositoryName>();
}

}  // namespace

ReadRules ReadRules::of(const config::Config& config) {
  const config::Auth& logins = config.http.auth;
  const bool has_others =
      logins.has_passwords() || logins.browser_login || logins.workloads || config.http.client_certificates();
  return {config.http.has_login(), logins.token_server && !has_others, config.http.policy};
}

io::Task<Result<LookupAnswer>> answer_lookup(catalog::Catalog& catalog, const auth::Permissions& who, ReadRules rules,
                                             const oci::RepositoryName& repository, const Lookup& lookup) {
  HANSA_CO_RETURN_IF_ERROR(asks_only_for_purges(lookup) ? registry::require_push(who, repository)
                                                        : registry::require(who, auth::Action::read, repository));
  const auto query = [&](catalog::Snapshot& view) -> Result<LookupAnswer> {
    LookupAnswer answer;
    HANSA_TRY(const auto home, access_to(view, rules, repository));
    answer.visibility = home.visibility;
    if (lookup.tags_after) {
      HANSA_TRY(const auto page, view.tag_details(repository, *lookup.tags_after, max_lookup_items));
      for (const catalog::TagDetail& one : page) {
        answer.tags.push_back({one.tag, one.record.digest, one.record.media_type, one.record.imported_from});
      }
    }
    for (const oci::Tag& tag : lookup.absent_tags) {
      HANSA_TRY(const auto present, view.tag(repository, tag));
      if (present) continue;
      HANSA_TRY(const auto last, value_before_deletion(view, repository, tag.text()));
      if (last) answer.deleted.emplace(tag.text(), *last);
    }
    for (const oci::Digest& digest : lookup.blobs) {
      HANSA_TRY(const auto location, location_of(view, who, rules, repository, digest));
      if (location) answer.locations.emplace(digest.text(), *location);
    }
    if (lookup.manifests.empty() && !lookup.purged) return answer;
    HANSA_TRY(const auto purged, catalog::purged_digests(view, repository));
    if (lookup.purged) answer.purged.assign(purged.begin(), purged.end());
    for (const oci::Digest& digest : lookup.manifests) {
      HANSA_TRY(const bool is_deleted, is_deleted_by_client(view, repository, digest, purged));
      if (is_deleted) answer.deleted_manifests.push_back(digest);
    }
    return answer;
  };
  co_return co_await catalog.read(catalog::Freshness::current, io::Pool::query, query);
}

}  // namespace hansa::importer
