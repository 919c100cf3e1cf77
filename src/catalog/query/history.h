// Queries of the activity log, and of the content that it keeps (docs/design/history.md). They read the transaction of
// a Snapshot, and have its errors and its thread rule.
//
// An *entry* is one ActivityRecord, and is named by its key. It *keeps* a manifest while it protects that manifest's
// tombstone from garbage collection. Its *weight* is its number of ChangeRows, and at least 1. Times are wall-clock
// milliseconds since 1970.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/oci/short_digest.h"
#include "catalog/query/snapshot.h"
#include "catalog/view/activity_tables.h"

namespace hansa::catalog {

// Each member that is not empty narrows the result.
struct ActivityFilter {
  std::string repository = {};
  std::string name_space = {};  // "team" matches "team" and "team/app", but not "teams".
  std::string user = {};
  std::string action = {};
  std::string tag = {};
  std::string digest = {};      // The digest before or after a change, or the beginning of that digest.
  std::string first_key = {};   // The lowest key, inclusive.
  std::string before_key = {};  // The upper bound of the keys, exclusive.
};

struct EntryRow {
  std::string key;
  std::string scope;
  EntryKind kind = EntryKind::administrative;
  Revision create = 0;
  std::uint64_t weight = 0;  // See activity_tables.h.
  std::string action;
};

// What one entry did to one tag, or the deletion or return of a manifest.
struct ChangeRow {
  std::string key;
  std::string name;                 // The tag, or deleted_manifest_mark and the digest.
  std::optional<oci::Digest> from;  // The digest before the change. Unset if the tag or manifest was absent.
  std::int64_t time_ms = 0;
  std::int64_t order_ms() const;  // The time in `key`.
};

// A manifest or a tombstone.
struct ParentName {
  oci::RepositoryName repository;
  oci::Digest digest;
};

struct UntaggedPage {
  std::vector<oci::Digest> digests;  // The newest first.
  std::optional<std::int64_t> next;  // The value of `before` for the next page; nullopt at the end.
};

// The digests of a repository for which a short digest may stand.
enum class DigestScope : std::uint8_t {
  pullable,  // Those of its manifests.
  // Also those of its tombstones, of what they and the manifests reference, and of the former values of its tags. An
  // image that is gone still counts, so that a pusher cannot take over its short digest. It reads a row per change.
  recorded,
};

class History {
 public:
  explicit History(Snapshot& view) : view_(view) {}

  // Returns true if the manifest is absent, has a tombstone, and an entry keeps it or an image that it is a part of.
  // Attachments under tags need no such rule, since losing their tag makes an entry of their own. If the search meets a
  // limit or unloaded references, the result is true, so that content is kept when in doubt.
  Result<bool> keeps_tombstone(const oci::RepositoryName& name, const oci::Digest& digest);
  Result<bool> keeps_tombstone(std::int64_t repo, std::int64_t digest);  // For Snapshot, with the view's ids.
  // Returns the changes that keep `digest` directly.
  Result<std::vector<ChangeRow>> changes_keeping(const oci::RepositoryName& name, const oci::Digest& digest,
                                                 std::size_t limit);
  // Returns the weight of the entries that keep content in `group` (history_group_of()), or everywhere if it is empty.
  Result<std::uint64_t> kept_weight(std::string_view group);

  // Lists entries, the newest first.
  Result<std::vector<EntryRow>> entries(const ActivityFilter& filter, std::size_t limit);
  // Returns the key of the `count`-th newest entry in the filter's range of keys, or empty text if the range has fewer.
  // It ignores the other members of the filter.
  Result<std::string> key_before(const ActivityFilter& filter, std::size_t count);
  // Passes the entries of a kind that keeps nothing to `visit`, the oldest first, until it returns false.
  Result<void> visit_oldest(EntryKind kind, const std::function<Result<bool>(const EntryRow&)>& visit);
  // Lists the entries of the repository's purges. The limits of the activity log bound their number.
  Result<std::vector<EntryRow>> purges_of(const oci::RepositoryName& name);
  // Lists the oldest entries of a repository that keep content.
  Result<std::vector<EntryRow>> oldest_keeping(std::string_view repository, std::size_t limit);
  // Returns the weight of all entries of a kind, reading a row for each. For EntryKind::keeping it returns 0; use
  // kept_weight() instead.
  Result<std::uint64_t> total_weight(EntryKind kind);
  // Returns the first repository after `after` with any change, or empty text.
  Result<std::string> next_changed_repository(std::string_view after);

  // Lists the changes of one ChangeRow::name, the newest first.
  Result<std::vector<ChangeRow>> changes_of(const oci::RepositoryName& name, std::string_view changed,
                                            std::size_t limit);
  // Returns the tag that the digest lost last, or empty text. It finds only the changes that keep the digest.
  Result<std::string> last_tag_of(const oci::RepositoryName& name, const oci::Digest& digest);
  // Returns the first change of `changed` after the time. Its `from` is the value at that time.
  Result<std::optional<ChangeRow>> first_change_of(const oci::RepositoryName& name, std::string_view changed,
                                                   std::int64_t after_ms);
  // Returns true if a later change of the same name has a time up to `time_ms`, which only a wrong clock causes.
  Result<bool> is_followed_by_earlier(const oci::RepositoryName& name, const ChangeRow& change, std::int64_t time_ms);
  // Returns the first ChangeRow::name of the repository after `after`, or empty text.
  Result<std::string> next_changed_name(const oci::RepositoryName& name, std::string_view after);
  // Returns the last change in which the tag `changed` stopped pointing to `digest`, followed by the tag's previous
  // change if there is one. For a tag that went from A to B to C, digest B yields "B to C" and then "A to B".
  Result<std::vector<ChangeRow>> last_loss(const oci::RepositoryName& name, std::string_view changed,
                                           const oci::Digest& digest);

  // Lists the manifests and tombstones whose ManifestRecord::owning_subject() is `digest`.
  Result<std::vector<oci::Digest>> referrers_of(const oci::RepositoryName& name, const oci::Digest& digest,
                                                std::size_t limit);
  // Lists the manifests and tombstones that are `digest` or reference it, other than as a non-distributable layer.
  // Searches the repository `only`, or all repositories if it is null.
  Result<std::vector<ParentName>> users_of(const oci::Digest& digest, const oci::RepositoryName* only,
                                           std::size_t limit);
  // Lists the manifests and tombstones that have `digest` as a non-distributable layer.
  Result<std::vector<oci::Digest>> foreign_users_of(const oci::RepositoryName& name, const oci::Digest& digest,
                                                    std::size_t limit);
  // Lists the tombstones of absent manifests that no purge has marked.
  Result<std::vector<oci::Digest>> unpurged_tombstones(const oci::RepositoryName& name, std::size_t limit);
  // Returns the namespace's first repository after `after` that has unpurged_tombstones(), or empty text.
  Result<std::string> unpurged_repository(std::string_view name_space, const std::string& after = "");
  // Lists the images that nothing in the repository leads to: manifests without a tag, an index or a subject, and
  // tombstones that an entry keeps directly. Examines at most `scan` rows. `before` is a page's `next`, or 0.
  Result<UntaggedPage> untagged(const oci::RepositoryName& name, std::int64_t before, std::size_t limit,
                                std::size_t scan);

  // Returns the whole digest. Fails like oci::ShortDigest::choose().
  Result<oci::Digest> expand_digest(const oci::RepositoryName& name, const oci::ShortDigest& digest, DigestScope scope);

 private:
  Snapshot& view_;
};

}  // namespace hansa::catalog
