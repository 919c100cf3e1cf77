#include "extensions/history/lists.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/oci/image_walk.h"
#include "catalog/query/pulls.h"

namespace hansa::history {
namespace {

constexpr std::size_t max_rows_per_page = 10'000;  // Examined for one answer, whether or not they match or are shown.
constexpr std::size_t max_page_bytes = 2 * MiB;

answers::ActivityEntry describe_entry(std::string_view key, const catalog::ActivityRecord& entry,
                                      bool with_credential) {
  std::vector<answers::TagChange> changes;
  for (const catalog::TagChange& change : entry.changes) {
    if (!change.from && change.tags.empty() && !changes.empty()) continue;  // The tags show that the image is back.
    changes.push_back({.tags = change.tags,
                       .from = change.from,
                       .to = change.to,
                       .deletes_manifest = change.deletes_manifest,
                       .kept = change.keeps,
                       .subject = change.subject});
  }
  std::string detail = entry.author.relayed.empty() ? entry.detail : "from another site: " + entry.author.relayed;
  if (!entry.author.via.empty()) detail = "at the site " + entry.author.via;
  return {.id = std::string(key.substr(catalog::activity_prefix.size())),
          .time = format_instant(entry.time_ms),
          .action = entry.action,
          .user = entry.author.user,
          .method = entry.author.method,
          .credential = with_credential ? entry.author.credential : "",
          .scope = entry.scope,
          .object = entry.object,
          .detail = std::move(detail),
          .changes = std::move(changes)};
}

struct ScopeRights {
  bool sees_tags = false;
  bool manages = false;
};

Result<ScopeRights> rights_in(const Manager& manager, catalog::Snapshot& view, const Caller& caller,
                              const std::string& scope) {
  const auto name = oci::RepositoryName::parse(scope);
  HANSA_TRY(const bool managed, manages(manager, view, caller, scope));
  return ScopeRights{.sees_tags = name && sees_history(caller, *name), .manages = managed};
}

Result<answers::ActivityPage> activity_page(const Manager& manager, catalog::Snapshot& view, const Caller& caller,
                                            ActivityQuery query) {
  answers::ActivityPage page;
  std::map<std::string, ScopeRights> known;
  HANSA_TRY(const std::string floor, catalog::History(view).key_before(query.filter, max_rows_per_page));
  if (!floor.empty()) query.filter.first_key = floor;
  std::size_t bytes = 0;
  // Each query takes twice the rows of the last, so a caller who may see few of them causes few queries.
  for (std::size_t wanted = query.limit + 1;; wanted *= 2) {
    HANSA_TRY(const auto rows, catalog::History(view).entries(query.filter, wanted));
    if (rows.empty() && !floor.empty()) page.next = floor.substr(catalog::activity_prefix.size());
    if (rows.empty()) return page;
    for (const catalog::EntryRow& row : rows) {
      if (!known.contains(row.scope)) {
        HANSA_TRY(known[row.scope], rights_in(manager, view, caller, row.scope));
      }
      const ScopeRights rights = known[row.scope];
      const bool shown = row.kind == catalog::EntryKind::administrative ? rights.manages : rights.sees_tags;
      const bool full = page.entries.size() == query.limit || bytes > max_page_bytes;
      if (shown && full) {
        page.next = query.filter.before_key.substr(catalog::activity_prefix.size());
        return page;
      }
      query.filter.before_key = row.key;
      if (!shown) continue;
      HANSA_TRY(const auto stored, view.get(row.key));
      const auto entry = catalog::decode<catalog::ActivityRecord>(stored->value);
      if (!entry) continue;  // One entry of a newer version must not hide the others.
      bytes += stored->value.size();
      const bool own = entry->author.user == caller.access.identity().user;
      page.entries.push_back(describe_entry(row.key, *entry, rights.manages || own));
    }
  }
}

// Returns the bytes of an image with its platforms, or nullopt if they are unknown. `rows` counts the work of a page.
Result<std::optional<std::uint64_t>> untagged_bytes(catalog::Snapshot& view, const oci::RepositoryName& name,
                                                    const oci::Digest& root, std::size_t& rows) {
  std::set<oci::Digest> files;
  HANSA_TRY(const auto pullable, view.manifest(name, root));
  oci::ImageWalk walk(root);
  while (const auto digest = walk.next()) {
    if (++rows > max_rows_per_page) return std::nullopt;
    HANSA_TRY(const auto present, view.manifest(name, *digest));
    HANSA_TRY(const bool kept, pullable ? false : catalog::History(view).keeps_tombstone(name, *digest));
    if (!present && !kept) continue;
    HANSA_TRY(const auto references, view.references(name, *digest));
    if (!references) return std::nullopt;
    rows += references->blobs.size() + references->children.size();
    files.insert(*digest);
    files.insert(references->blobs.begin(), references->blobs.end());
    for (const oci::Digest& child : references->children) walk.add_child(child);
  }
  if (files.empty() || walk.is_partial()) return std::nullopt;
  std::uint64_t bytes = 0;
  for (const oci::Digest& file : files) {
    HANSA_TRY(const std::uint64_t size, view.size_of(file));
    bytes += size;
  }
  return bytes;
}

Result<answers::UntaggedImage> describe_untagged(catalog::Snapshot& view, const oci::RepositoryName& name,
                                                 const oci::Digest& digest) {
  HANSA_TRY(const auto present, view.manifest_record(name, digest));
  HANSA_TRY(const auto deleted, view.tombstone(name, digest));
  HANSA_TRY(const auto keeping, catalog::History(view).changes_keeping(name, digest, 1));
  const catalog::ManifestRecord& record = present ? present->record : deleted->record.manifest;
  HANSA_TRY(const auto last, catalog::History(view).last_tag_of(name, digest));
  return answers::UntaggedImage{.digest = digest.text(),
                                .media_type = record.media_type,
                                .artifact_type = record.artifact_type,
                                .pushed_at = format_instant(record.first_push_ms()),
                                .pushed_by = record.first_pusher(),
                                .last_tag = last,
                                .pullable = present.has_value(),
                                .kept = !keeping.empty()};
}

// Returns the Unix time of each manifest's last pull in milliseconds, or 0. It reads only the pages of pulls that have
// these manifests, and each of them once.
Result<std::vector<std::int64_t>> last_pulls_of(catalog::Snapshot& view, const oci::RepositoryName& name,
                                                const std::vector<oci::Digest>& digests) {
  std::map<std::string, std::size_t> positions;
  for (std::size_t i = 0; i < digests.size(); ++i) positions[catalog::pull_id(digests[i].text())] = i;
  HANSA_TRY(catalog::PullCounts recent, catalog::unfolded_pulls(view, name));
  const std::string prefix = catalog::pull_pages_of(name);
  std::vector<std::int64_t> times(digests.size());
  std::string page_key;
  catalog::PullPageRecord page;
  for (const auto& [id, position] : positions) {
    HANSA_TRY(const auto stored, view.range(prefix, prefix + id, 1));
    if (!stored.empty() && stored.front().key != page_key) {
      HANSA_TRY(page, catalog::decode<catalog::PullPageRecord>(stored.front().value));
      page_key = stored.front().key;
    }
    times[position] = std::max(recent[id].last_ms, page.entries[id].last_ms);
  }
  return times;
}

Result<answers::UntaggedPage> untagged_page(catalog::Snapshot& view, const UntaggedQuery& query) {
  const auto list = [&](std::size_t limit) {
    return catalog::History(view).untagged(query.repository, query.before, limit, max_rows_per_page);
  };
  HANSA_TRY(auto found, list(query.limit));
  HANSA_TRY(const auto pulled_ms, last_pulls_of(view, query.repository, found.digests));
  answers::UntaggedPage page;
  std::size_t rows = 0;
  for (std::size_t i = 0; i < found.digests.size(); ++i) {
    HANSA_TRY(const auto bytes, untagged_bytes(view, query.repository, found.digests[i], rows));
    if (!bytes && rows > max_rows_per_page && i > 0) {
      // The image starts the next page, where it gets its size.
      HANSA_TRY(found, list(i));
      break;
    }
    HANSA_TRY(auto image, describe_untagged(view, query.repository, found.digests[i]));
    if (bytes) image.size = *bytes;
    if (pulled_ms[i] != 0) image.last_pulled_at = format_instant(pulled_ms[i]);
    page.images.push_back(std::move(image));
  }
  if (found.next) page.next = std::to_string(*found.next);
  return page;
}

}  // namespace

io::Task<Result<answers::ActivityPage>> list_activity(const Manager& manager, const Caller& caller,
                                                      ActivityQuery query) {
  std::optional<oci::RepositoryName> repository;
  if (!query.filter.repository.empty()) {
    HANSA_CO_TRY(repository, oci::RepositoryName::parse(query.filter.repository));
    HANSA_CO_RETURN_IF_ERROR(require_history(caller, *repository));
  }
  auto read = [&](catalog::Snapshot& view) -> Result<answers::ActivityPage> {
    HANSA_TRY(auto page, activity_page(manager, view, caller, query));
    if (!repository) return page;
    HANSA_TRY(const io::Duration kept_for, manager.keep_time(view, *repository));
    HANSA_TRY(const bool may_purge, manages(manager, view, caller, repository->text()));
    page.repository = {.keep_content_seconds = std::chrono::ceil<std::chrono::seconds>(kept_for).count(),
                       .may_restore = caller.access.may_push(*repository),
                       .may_purge = may_purge};
    return page;
  };
  co_return co_await manager.catalog().read(catalog::Freshness::current, io::Pool::query, std::move(read));
}

io::Task<Result<answers::UntaggedPage>> list_untagged(const Manager& manager, const Caller& caller,
                                                      UntaggedQuery query) {
  HANSA_CO_RETURN_IF_ERROR(require_history(caller, query.repository));
  auto read = [&query](catalog::Snapshot& view) { return untagged_page(view, query); };
  co_return co_await manager.catalog().read(catalog::Freshness::current, io::Pool::query, std::move(read));
}

}  // namespace hansa::history
