#include "catalog/query/history.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/strings.h"
#include "catalog/view/interning.h"

namespace hansa::catalog {
namespace {

using meta::sqlite::Statement;

constexpr std::size_t max_keeping_owners = 1024;  // Indexes and subjects that are searched above one tombstone.

template <class Row, class Read>
Result<std::vector<Row>> collect_rows(Statement& statement, Read read) {
  std::vector<Row> rows;
  while (true) {
    HANSA_TRY(const bool more, statement.step());
    if (!more) return rows;
    HANSA_TRY(Row row, read(statement));
    rows.push_back(std::move(row));
  }
}

constexpr std::string_view entry_columns = "SELECT key, scope, kind, created, weight, action FROM catalog_activity a ";
Result<EntryRow> entry_row(const Statement& row) {
  return EntryRow{
      std::string(row.column_text(0)), std::string(row.column_text(1)), static_cast<EntryKind>(row.column_int(2)),
      unsigned_of(row.column_int(3)),  unsigned_of(row.column_int(4)),  std::string(row.column_text(5))};
}

Result<oci::Digest> first_column_digest(const Statement& row) {
  return digest_from_blob(row.column_blob(0));
}

std::string upper_key_of(const ActivityFilter& filter) {
  return filter.before_key.empty() ? std::string(activity_prefix) + "~" : filter.before_key;
}

constexpr std::string_view is_unpurged_tombstone = "h.manifest_create=0 AND h.tombstone_mod>0 AND h.state<>2";

// Reads the columns key, name, old and time.
Result<ChangeRow> change_row(const Statement& row) {
  ChangeRow change{std::string(row.column_text(0)), std::string(row.column_text(1)), std::nullopt, row.column_int(3)};
  if (row.column_text(2).empty()) return change;
  HANSA_TRY(change.from, oci::Digest::parse(row.column_text(2)));
  return change;
}

Result<std::string> first_text(Result<Statement> statement, std::string_view parameter) {
  HANSA_TRY(Statement find, std::move(statement));
  HANSA_TRY(const bool found, find.bind(1, parameter).step());
  return found ? std::string(find.column_text(0)) : std::string();
}

}  // namespace

std::int64_t ChangeRow::order_ms() const {
  const std::string_view id = std::string_view(key).substr(activity_prefix.size());
  return strings::parse_number<std::int64_t>(id.substr(0, id.find('-'))).value_or(time_ms);
}

Result<bool> History::keeps_tombstone(const oci::RepositoryName& name, const oci::Digest& digest) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id id, view_.digest_id(digest));
  if (repo == 0 || id == 0) return false;
  return keeps_tombstone(repo, id);
}

Result<bool> History::keeps_tombstone(std::int64_t repo, std::int64_t digest) {
  using Id = Snapshot::Id;
  HANSA_TRY(const Id possible, view_.lookup("SELECT 1 FROM catalog_parent h CROSS JOIN catalog_repo r ON r.id=h.repo "
                                            "WHERE h.digest=?1 AND h.repo=?2 AND h.manifest_create=0 AND EXISTS("
                                            "SELECT 1 FROM catalog_change INDEXED BY catalog_change_keeps "
                                            "WHERE scope=r.name AND keeps=1)",
                                            digest, repo));
  if (possible == 0) return false;
  HANSA_TRY(auto find, view_.read_->connection().prepare("SELECT name, unloaded FROM catalog_repo WHERE id=?1"));
  HANSA_RETURN_IF_ERROR(find.bind(1, repo).step());
  HANSA_TRY(const auto name, oci::RepositoryName::parse(find.column_text(0)));
  std::vector<Id> reached{digest};
  for (std::size_t i = 0; i < reached.size(); ++i) {
    HANSA_TRY(const oci::Digest text, view_.digest_name(reached[i]));
    HANSA_TRY(const auto direct, changes_keeping(name, text, 1));
    if (!direct.empty() || i == max_keeping_owners) return true;
    HANSA_TRY(const Id inherits, view_.lookup("SELECT 1 FROM catalog_parent WHERE digest=?1 AND repo=?2 AND "
                                              "(manifest_create>0 OR state<>2)",
                                              reached[i], repo));
    static_assert(std::to_underlying(TombstoneState::purged) == 2);
    if (inherits == 0) continue;
    if (find.column_int(1) != 0) return true;
    HANSA_TRY(auto above, view_.read_->connection().prepare(
                              "SELECT subject FROM catalog_parent WHERE digest=?1 AND repo=?2 AND subject>0 UNION ALL "
                              "SELECT h.digest FROM catalog_ref r CROSS JOIN catalog_parent h ON h.id=r.parent "
                              "WHERE r.digest=?1 AND r.repo=?2 AND r.kind<3 AND h.is_index=1 LIMIT ?3"));
    above.bind(1, reached[i]).bind(2, repo).bind(3, signed_of(max_keeping_owners));
    HANSA_TRY(const auto owners,
              collect_rows<Id>(above, [](const Statement& row) { return Result<Id>(row.column_int(0)); }));
    for (const Id owner : owners) {
      if (reached.size() <= max_keeping_owners && !std::ranges::count(reached, owner)) reached.push_back(owner);
    }
  }
  return false;
}

Result<std::vector<ChangeRow>> History::changes_keeping(const oci::RepositoryName& name, const oci::Digest& digest,
                                                        std::size_t limit) {
  HANSA_TRY(auto list, view_.read_->connection().prepare(
                           "SELECT key, name, old, time FROM catalog_change INDEXED BY catalog_change_keeps "
                           "WHERE scope=?1 AND old=?2 AND keeps=1 LIMIT ?3"));
  const std::string text = digest.text();
  return collect_rows<ChangeRow>(list.bind(1, name.text()).bind(2, text).bind(3, signed_of(limit)), change_row);
}

Result<std::uint64_t> History::kept_weight(std::string_view group) {
  HANSA_TRY(auto find, view_.read_->connection().prepare("SELECT weight FROM catalog_kept WHERE name=?1"));
  HANSA_TRY(const bool found, find.bind(1, group).step());
  return found ? unsigned_of(find.column_int(0)) : 0;
}

Result<std::vector<EntryRow>> History::entries(const ActivityFilter& filter, std::size_t limit) {
  const std::string sql =
      std::string(entry_columns) +
      "WHERE key>=?1 AND key<?2 AND (?3='' OR scope=?3) AND (?4='' OR scope=?4 OR (scope>?4||'/' AND scope<?4||'0')) "
      "AND (?5='' OR user=?5) AND (?6='' OR action=?6) AND (?8='' OR instr(digests, ?8)) AND (?7='' OR EXISTS("
      "SELECT 1 FROM catalog_change c WHERE c.scope=a.scope AND c.name=?7 AND c.key=a.key)) ORDER BY key DESC LIMIT ?9";
  HANSA_TRY(auto list, view_.read_->connection().prepare(sql));
  const std::string before = upper_key_of(filter);
  list.bind(1, filter.first_key).bind(2, before).bind(3, filter.repository).bind(4, filter.name_space);
  list.bind(5, filter.user).bind(6, filter.action).bind(7, filter.tag).bind(8, filter.digest);
  return collect_rows<EntryRow>(list.bind(9, signed_of(limit)), entry_row);
}

Result<std::string> History::key_before(const ActivityFilter& filter, std::size_t count) {
  HANSA_TRY(auto find,
            view_.read_->connection().prepare(
                "SELECT key FROM catalog_activity WHERE key<?1 AND key>=?2 ORDER BY key DESC LIMIT 1 OFFSET ?3-1"));
  find.bind(2, filter.first_key).bind(3, signed_of(count));
  return first_text(std::move(find), upper_key_of(filter));
}

Result<void> History::visit_oldest(EntryKind kind, const std::function<Result<bool>(const EntryRow&)>& visit) {
  const std::string sql = std::string(entry_columns) + "WHERE kind<2 AND kind=?1 ORDER BY created";
  HANSA_TRY(auto list, view_.read_->connection().prepare(sql));
  list.bind(1, std::int64_t{std::to_underlying(kind)});
  while (true) {
    HANSA_TRY(const bool more, list.step());
    if (!more) return {};
    HANSA_TRY(const EntryRow row, entry_row(list));
    HANSA_TRY(const bool wants_more, visit(row));
    if (!wants_more) return {};
  }
}

Result<std::vector<EntryRow>> History::purges_of(const oci::RepositoryName& name) {
  const std::string sql = std::string(entry_columns) + "WHERE action='purge' AND scope=?1";
  HANSA_TRY(auto list, view_.read_->connection().prepare(sql));
  return collect_rows<EntryRow>(list.bind(1, name.text()), entry_row);
}

Result<std::vector<EntryRow>> History::oldest_keeping(std::string_view repository, std::size_t limit) {
  const std::string sql = std::string(entry_columns) + "WHERE kind=2 AND scope=?1 ORDER BY created LIMIT ?2";
  HANSA_TRY(auto list, view_.read_->connection().prepare(sql));
  return collect_rows<EntryRow>(list.bind(1, repository).bind(2, signed_of(limit)), entry_row);
}

Result<std::uint64_t> History::total_weight(EntryKind kind) {
  HANSA_TRY(const Snapshot::Id total, view_.lookup("SELECT sum(weight) FROM catalog_activity WHERE kind<2 AND kind=?1",
                                                   std::to_underlying(kind)));
  return unsigned_of(total);
}

Result<std::string> History::next_changed_repository(std::string_view after) {
  return first_text(
      view_.read_->connection().prepare("SELECT scope FROM catalog_change WHERE scope>?1 ORDER BY scope LIMIT 1"),
      after);
}

Result<std::vector<ChangeRow>> History::changes_of(const oci::RepositoryName& name, std::string_view changed,
                                                   std::size_t limit) {
  HANSA_TRY(auto list, view_.read_->connection().prepare("SELECT key, name, old, time FROM catalog_change "
                                                         "WHERE scope=?1 AND name=?2 ORDER BY key DESC LIMIT ?3"));
  return collect_rows<ChangeRow>(list.bind(1, name.text()).bind(2, changed).bind(3, signed_of(limit)), change_row);
}

Result<std::string> History::last_tag_of(const oci::RepositoryName& name, const oci::Digest& digest) {
  HANSA_TRY(auto find, view_.read_->connection().prepare(
                           "SELECT name FROM catalog_change INDEXED BY catalog_change_keeps "
                           "WHERE scope=?2 AND old=?1 AND keeps=1 AND name<?3 ORDER BY key DESC LIMIT 1"));
  find.bind(2, name.text()).bind(3, deleted_manifest_mark);
  return first_text(std::move(find), digest.text());
}

Result<std::optional<ChangeRow>> History::first_change_of(const oci::RepositoryName& name, std::string_view changed,
                                                          std::int64_t after_ms) {
  HANSA_TRY(auto list,
            view_.read_->connection().prepare("SELECT key, name, old, time FROM catalog_change WHERE "
                                              "scope=?1 AND name=?2 AND key>?3 AND time>?4 ORDER BY key LIMIT 1"));
  list.bind(4, after_ms);
  const std::string first = activity_key_at(after_ms + 1);
  HANSA_TRY(auto rows, collect_rows<ChangeRow>(list.bind(1, name.text()).bind(2, changed).bind(3, first), change_row));
  return rows.empty() ? std::nullopt : std::optional(std::move(rows.front()));
}

Result<bool> History::is_followed_by_earlier(const oci::RepositoryName& name, const ChangeRow& change,
                                             std::int64_t time_ms) {
  HANSA_TRY(auto find, view_.read_->connection().prepare(
                           "SELECT 1 FROM catalog_change WHERE scope=?1 AND name=?2 AND key>?3 AND time<=?4 LIMIT 1"));
  return find.bind(1, name.text()).bind(2, change.name).bind(3, change.key).bind(4, time_ms).step();
}

Result<std::string> History::next_changed_name(const oci::RepositoryName& name, std::string_view after) {
  HANSA_TRY(auto find, view_.read_->connection().prepare(
                           "SELECT name FROM catalog_change WHERE scope=?2 AND name>?1 ORDER BY name LIMIT 1"));
  find.bind(2, name.text());
  return first_text(std::move(find), std::string(after));
}

Result<std::vector<ChangeRow>> History::last_loss(const oci::RepositoryName& name, std::string_view changed,
                                                  const oci::Digest& digest) {
  HANSA_TRY(auto list, view_.read_->connection().prepare(
                           "SELECT key, name, old, time FROM catalog_change WHERE scope=?1 AND name=?2 AND key<=("
                           "SELECT key FROM catalog_change WHERE scope=?1 AND name=?2 AND old=?3 "
                           "ORDER BY key DESC LIMIT 1) ORDER BY key DESC LIMIT 2"));
  const std::string text = digest.text();
  return collect_rows<ChangeRow>(list.bind(1, name.text()).bind(2, changed).bind(3, text), change_row);
}

Result<std::vector<oci::Digest>> History::referrers_of(const oci::RepositoryName& name, const oci::Digest& digest,
                                                       std::size_t limit) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id subject, view_.digest_id(digest));
  HANSA_TRY(auto list,
            view_.read_->connection().prepare(
                "SELECT d.name FROM catalog_parent h INDEXED BY catalog_parent_subject CROSS JOIN "
                "catalog_digest d ON d.id=h.digest WHERE h.subject>0 AND h.subject=?1 AND h.repo=?2 LIMIT ?3"));
  list.bind(1, subject).bind(2, repo).bind(3, signed_of(limit));
  return collect_rows<oci::Digest>(list, first_column_digest);
}

Result<std::vector<oci::Digest>> History::foreign_users_of(const oci::RepositoryName& name, const oci::Digest& digest,
                                                           std::size_t limit) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(const Snapshot::Id id, view_.digest_id(digest));
  HANSA_TRY(auto list, view_.read_->connection().prepare(
                           "SELECT d.name FROM catalog_ref r CROSS JOIN catalog_parent h ON h.id=r.parent CROSS JOIN "
                           "catalog_digest d ON d.id=h.digest WHERE r.digest=?1 AND r.repo=?2 AND r.kind=3 LIMIT ?3"));
  return collect_rows<oci::Digest>(list.bind(1, id).bind(2, repo).bind(3, signed_of(limit)), first_column_digest);
}

Result<std::vector<oci::Digest>> History::unpurged_tombstones(const oci::RepositoryName& name, std::size_t limit) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  const std::string sql =
      "SELECT d.name FROM catalog_parent h CROSS JOIN catalog_digest d ON d.id=h.digest WHERE h.repo=?1 AND " +
      std::string(is_unpurged_tombstone) + " LIMIT ?2";
  HANSA_TRY(auto list, view_.read_->connection().prepare(sql));
  return collect_rows<oci::Digest>(list.bind(1, repo).bind(2, signed_of(limit)), first_column_digest);
}

Result<std::string> History::unpurged_repository(std::string_view name_space, const std::string& after) {
  const std::string sql =
      "SELECT name FROM catalog_repo r WHERE name>=max(?1, ?2) AND name<>?2 AND name<?1||'0' AND (name=?1 OR "
      "name>?1||'/') AND "
      "EXISTS(SELECT 1 FROM catalog_parent h WHERE h.repo=r.id AND " +
      std::string(is_unpurged_tombstone) + ") ORDER BY name LIMIT 1";
  HANSA_TRY(auto find, view_.read_->connection().prepare(sql));
  find.bind(2, after);
  return first_text(std::move(find), name_space);
}

Result<std::vector<ParentName>> History::users_of(const oci::Digest& digest, const oci::RepositoryName* only,
                                                  std::size_t limit) {
  HANSA_TRY(const Snapshot::Id id, view_.digest_id(digest));
  HANSA_TRY(const Snapshot::Id first, only != nullptr ? view_.repo_id(*only) : Snapshot::Id{0});
  HANSA_TRY(
      auto list,
      view_.read_->connection().prepare(
          "SELECT r.name, d.name FROM (SELECT repo, digest FROM catalog_parent WHERE digest=?1 AND repo BETWEEN ?2 "
          "AND ?3 UNION ALL SELECT h.repo, h.digest FROM catalog_ref f CROSS JOIN catalog_parent h ON "
          "h.id=f.parent WHERE f.digest=?1 AND f.repo BETWEEN ?2 AND ?3 AND f.kind<3 LIMIT ?4) u "
          "CROSS JOIN catalog_repo r ON r.id=u.repo CROSS JOIN catalog_digest d ON d.id=u.digest"));
  list.bind(1, id).bind(2, first).bind(3, only != nullptr ? first : std::numeric_limits<std::int64_t>::max());
  return collect_rows<ParentName>(list.bind(4, signed_of(limit)), [](const Statement& row) -> Result<ParentName> {
    HANSA_TRY(auto repository, oci::RepositoryName::parse(row.column_text(0)));
    HANSA_TRY(auto user, digest_from_blob(row.column_blob(1)));
    return ParentName{std::move(repository), std::move(user)};
  });
}

Result<UntaggedPage> History::untagged(const oci::RepositoryName& name, std::int64_t before, std::size_t limit,
                                       std::size_t scan) {
  UntaggedPage page;
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(auto list, view_.read_->connection().prepare("SELECT id, digest, manifest_create FROM catalog_parent "
                                                         "WHERE repo=?1 AND tagged=0 AND id<?2 ORDER BY id DESC"));
  list.bind(1, repo).bind(2, before > 0 ? before : std::numeric_limits<std::int64_t>::max());
  for (std::size_t seen = 0;; ++seen) {
    HANSA_TRY(const bool more, list.step());
    if (!more) page.next.reset();
    if (!more || seen == scan || page.digests.size() == limit) return page;
    page.next = list.column_int(0);
    const bool present = list.column_int(2) != 0;
    HANSA_TRY(const bool retained, present ? view_.is_retained_by_id(repo, list.column_int(1)) : false);
    if (retained) continue;
    HANSA_TRY(oci::Digest digest, view_.digest_name(list.column_int(1)));
    HANSA_TRY(const auto keeping, changes_keeping(name, digest, 1));
    if (present || !keeping.empty()) page.digests.push_back(std::move(digest));
  }
}

Result<oci::Digest> History::expand_digest(const oci::RepositoryName& name, const oci::ShortDigest& digest,
                                           DigestScope scope) {
  HANSA_TRY(const Snapshot::Id repo, view_.repo_id(name));
  HANSA_TRY(auto stored,
            view_.read_->connection().prepare(
                "SELECT name FROM catalog_digest d WHERE name BETWEEN ?1 AND ?2 AND ("
                "EXISTS(SELECT 1 FROM catalog_parent WHERE digest=d.id AND repo=?3 AND (manifest_create>0 OR ?4)) OR "
                "(?4 AND EXISTS(SELECT 1 FROM catalog_ref WHERE digest=d.id AND repo=?3))) LIMIT 2"));
  const std::string first = digest_blob(digest.first());
  const std::string last = digest_blob(digest.last());
  stored.bind(1, as_bytes(first)).bind(2, as_bytes(last)).bind(3, repo);
  stored.bind(4, std::int64_t{scope == DigestScope::recorded});
  HANSA_TRY(auto found, collect_rows<oci::Digest>(stored, first_column_digest));
  if (scope == DigestScope::recorded) {
    HANSA_TRY(auto changed, view_.read_->connection().prepare(
                                "SELECT DISTINCT old FROM catalog_change WHERE scope=?1 AND instr(old, ?2)=1 LIMIT 2"));
    const auto parse = [](const Statement& row) { return oci::Digest::parse(row.column_text(0)); };
    HANSA_TRY(const auto former, collect_rows<oci::Digest>(changed.bind(1, name.text()).bind(2, digest.text()), parse));
    found.insert(found.end(), former.begin(), former.end());
  }
  auto whole = digest.choose({found.begin(), found.end()});
  if (!whole) return std::move(whole).error().with_context(name.text());
  return whole;
}

}  // namespace hansa::catalog
