#include "extensions/search/index_writer.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/io/backoff.h"
#include "catalog/internal_repository.h"
#include "catalog/query/pulls.h"
#include "extensions/accounts/preferences.h"
#include "extensions/scan/results/records.h"
#include "extensions/search/scan_table.h"

namespace hansa::search {
namespace {

bool same_counts(const catalog::PullCounts& a, const catalog::PullCounts& b) {
  return std::ranges::equal(a, b, [](const auto& x, const auto& y) {
    return x.first == y.first && x.second.pulls == y.second.pulls && x.second.last_ms == y.second.last_ms;
  });
}

constexpr std::string_view stats_keys = "stats/";  // The prefix of catalog::keys::stats().

// A restored store can reuse revisions, but not the operation id in the value.
Stamp stamp_of(const meta::KeyValue& record) {
  const std::string revisions = fmt::format("{} {}", record.create, record.mod);
  return static_cast<Stamp>(std::hash<std::string>()(record.value + revisions));
}

ManifestFields fields_of(catalog::ManifestRecord record) {
  ManifestFields fields;
  fields.is_index = record.kind == oci::ManifestKind::index;
  fields.size = record.size;
  fields.artifact_type = std::move(record.artifact_type);
  if (record.subject) fields.subject = record.subject->text();
  fields.annotations = std::move(record.annotations);
  for (const auto& [kind, descriptor] : record.references) {
    Layer blob{descriptor.digest.text(), descriptor.size, descriptor.media_type, {}};
    if (kind == catalog::ReferenceKind::config) {
      fields.config = std::move(blob);
    } else if (kind == catalog::ReferenceKind::child) {
      fields.children.push_back({.digest = std::move(blob.digest), .platform = {}});
    } else if (!fields.is_index) {
      fields.layers.push_back(std::move(blob));
    }
  }
  return fields;
}

// Turns keys into an update. A record that this version cannot decode counts as absent.
class UpdateBuilder {
 public:
  UpdateBuilder(catalog::Snapshot& view, RowReader rows) : view_(view), rows_(rows) {}

  Result<void> add(const std::string& key) {
    if (!seen_.insert(key).second) return {};
    const catalog::KeyParts parts = catalog::split_key(key);
    if (parts.kind == catalog::KeyKind::manifest) return add_manifest(key, 0);
    if (parts.kind == catalog::KeyKind::tag) return add_tag(key, parts);
    if (const auto scanned = scan::keys::digest_of_result(key)) {
      HANSA_TRY(const auto repositories, rows_.repositories_with(scanned->text()));
      update_.repositories.insert(repositories.begin(), repositories.end());
    }
    for (const std::string_view prefix : {stats_keys, accounts::star_count_prefix}) {
      if (key.starts_with(prefix)) update_.repositories.insert(key.substr(prefix.size()));
    }
    return {};
  }

  // With `attempts`, the content is read again even if the row is up to date.
  Result<void> add_manifest(const std::string& key, std::int64_t attempts) {
    const catalog::KeyParts parts = catalog::split_key(key);
    auto repository = oci::RepositoryName::parse(parts.repository);
    const auto digest = oci::Digest::parse(parts.rest);
    if (!repository || !digest || catalog::is_internal(*repository)) return {};
    HANSA_TRY(const auto stored, from_catalog(view_.get(key)));
    HANSA_TRY(const auto row, rows_.manifest(parts.repository, parts.rest));
    if (stored && row && row->push.stamp == stamp_of(*stored) && attempts == 0) return {};
    update_.repositories.emplace(parts.repository);
    ManifestChange& change = update_.manifests.emplace_back();
    change.repository = *std::move(repository);
    change.digest = *digest;
    change.attempts = attempts;
    if (!stored) return {};
    auto record = catalog::decode<catalog::ManifestRecord>(stored->value);
    if (!record) return {};
    change.push = {.stamp = stamp_of(*stored),
                   .created = stored->create,
                   .time = from_milliseconds(record->first_push_ms()),
                   .user = record->first_pusher(),
                   .upstream = record->upstream,
                   .media_type = record->media_type};
    const bool known = row && row->push.media_type == record->media_type && attempts == 0;
    change.action = known ? ManifestChange::Action::update_push : ManifestChange::Action::read_content;
    if (!known) change.fields = fields_of(*std::move(record));
    return {};
  }

  Update finish() && { return std::move(update_); }

 private:
  Result<void> add_tag(const std::string& key, const catalog::KeyParts& parts) {
    HANSA_TRY(const auto stored, from_catalog(view_.get(key)));
    update_.repositories.emplace(parts.repository);
    auto& change = update_.tags.emplace_back(std::string(parts.repository), std::string(parts.rest), std::nullopt);
    if (!stored) return {};
    const auto record = catalog::decode<catalog::TagRecord>(stored->value);
    const auto repository = oci::RepositoryName::parse(parts.repository);
    if (!record || !repository) return {};
    change.row = TagRow{.name = change.name,
                        .stamp = stamp_of(*stored),
                        .mod = stored->mod,
                        .tagged = from_milliseconds(record->pushed_ms),
                        .digest = record->digest.text(),
                        .user = record->pushed_by};
    // The tag may have moved on to a manifest that is still queued. Without its row, the tag would vanish meanwhile.
    return add(catalog::keys::manifest(*repository, record->digest));
  }

  catalog::Snapshot& view_;
  RowReader rows_;
  std::set<std::string> seen_;
  Update update_;
};

// Compares two sorted pages that start after the same key, as far as both are known.
IndexWriter::Step differences(const std::vector<meta::KeyValue>& records, const std::vector<KeyStamp>& rows) {
  IndexWriter::Step step;
  auto record = records.begin();
  auto row = rows.begin();
  while (step.keys.size() < max_step_keys) {
    const bool no_record = record == records.end();
    const bool no_row = row == rows.end();
    if ((no_record && records.size() == max_compared_keys) || (no_row && rows.size() == max_compared_keys)) break;
    if (no_record && no_row) return {.next = std::nullopt, .keys = std::move(step.keys)};
    const bool in_catalog = !no_record && (no_row || record->key <= row->key);
    const bool in_index = !no_row && (no_record || row->key <= record->key);
    step.next = in_catalog ? record->key : row->key;
    if (!in_catalog || !in_index || stamp_of(*record) != row->stamp) step.keys.push_back(*step.next);
    if (in_catalog) ++record;
    if (in_index) ++row;
  }
  return step;
}

}  // namespace

Result<PullLedger> PullLedger::refreshed(catalog::Snapshot& view) const {
  HANSA_TRY(const auto records, view.range(pull_batch_keys, "", max_unmerged_batches));
  PullLedger ledger;
  for (const meta::KeyValue& record : records) ledger.batches_ += fmt::format("{} {} ", record.key, record.mod);
  if (ledger.batches_ == batches_) return *this;
  Sums sums;
  for (const meta::KeyValue& record : records) {
    const auto batch = catalog::decode<catalog::PullBatchRecord>(record.value);
    if (!batch) continue;  // A newer version wrote it.
    for (const auto& [repository, counts] : batch->repositories) catalog::merge_pulls(sums[repository], counts);
  }
  ledger.unmerged_ = std::make_shared<Sums>(std::move(sums));
  return ledger;
}

Result<catalog::PullCounts> PullLedger::pulls_of(catalog::Snapshot& view, const oci::RepositoryName& repository) const {
  HANSA_TRY(catalog::PullCounts pulls, catalog::folded_pulls(view, repository));
  if (const auto found = unmerged_->find(repository.text()); found != unmerged_->end())
    catalog::merge_pulls(pulls, found->second);
  return pulls;
}

void PullLedger::add_changed(const PullLedger& earlier, std::set<std::string>& repositories) const {
  if (unmerged_ == earlier.unmerged_) return;
  for (const auto& [repository, counts] : *unmerged_) {
    const auto before = earlier.unmerged_->find(repository);
    if (before == earlier.unmerged_->end() || !same_counts(before->second, counts)) repositories.insert(repository);
  }
  for (const auto& [repository, counts] : *earlier.unmerged_) {
    if (!unmerged_->contains(repository)) repositories.insert(repository);
  }
}

bool has_row(std::string_view key) {
  return key.starts_with(tag_keys) || key.starts_with(manifest_keys);
}

bool affects_index(std::string_view key) {
  return has_row(key) || key.starts_with(stats_keys) || key.starts_with(pull_batch_keys) ||
         key.starts_with(accounts::star_count_prefix) || key.starts_with(scan::keys::result_prefix);
}

Retry next_retry(io::WallTime now, std::int64_t attempts) {
  const io::Duration delay = io::doubled(min_retry_delay, static_cast<std::uint64_t>(attempts), max_retry_delay);
  return {.due = instant_of(now + delay), .attempts = attempts + 1};
}

Result<Update> IndexWriter::prepare(const std::vector<std::string>& keys) {
  HANSA_TRY(const IndexView index, index_.view());
  HANSA_TRY(auto view, from_catalog(catalog_.snapshot()));
  UpdateBuilder builder(view, RowReader(index.read->connection()));
  for (const std::string& key : keys) HANSA_RETURN_IF_ERROR(builder.add(key));
  return std::move(builder).finish();
}

Result<void> IndexWriter::apply(const Update& update, const std::optional<jobs::FeedCursor>& cursor) {
  return write(update.repositories, [&](IndexFile& file) -> Result<void> {
    RowWriter rows(file.writer());
    for (const auto& [repository, name, row] : update.tags) {
      HANSA_RETURN_IF_ERROR(row ? rows.put_tag(repository, *row) : rows.remove_tag(repository, name));
    }
    for (const ManifestChange& change : update.manifests) HANSA_RETURN_IF_ERROR(write_manifest(rows, change));
    return file.set_cursor(cursor);
  });
}

Result<std::optional<jobs::FeedCursor>> IndexWriter::cursor() {
  HANSA_TRY(const IndexView index, index_.view());
  return index.file->cursor();
}

Result<void> IndexWriter::store_cursor(const jobs::FeedCursor& cursor) {
  return index_.write([&cursor](IndexFile& file) -> Result<Table::Changes> {
    HANSA_RETURN_IF_ERROR(file.set_cursor(cursor));
    return Table::Changes();
  });
}

Result<std::uint64_t> IndexWriter::count_incomplete() {
  HANSA_TRY(const IndexView index, index_.view());
  return RowReader(index.read->connection()).count_retries();
}

Result<Update> IndexWriter::prepare_retries() {
  HANSA_TRY(const IndexView index, index_.view());
  RowReader rows(index.read->connection());
  const io::WallTime now = catalog_.wall_time();
  HANSA_TRY(const auto due, rows.due_retries(instant_of(now), instant_of(now + max_retry_delay), max_step_keys));
  if (due.empty()) return Update{};
  HANSA_TRY(auto view, from_catalog(catalog_.snapshot()));
  UpdateBuilder builder(view, rows);
  for (const auto& [key, attempts] : due) HANSA_RETURN_IF_ERROR(builder.add_manifest(key, attempts));
  return std::move(builder).finish();
}

Result<void> IndexWriter::apply_retries(const Update& update) {
  return write(update.repositories, [&](IndexFile& file) -> Result<void> {
    RowWriter rows(file.writer());
    for (const ManifestChange& change : update.manifests) {
      HANSA_TRY(const auto row, RowReader(file.writer()).manifest(change.repository.text(), change.digest.text()));
      if (row && row->push.stamp == change.push.stamp) HANSA_RETURN_IF_ERROR(write_manifest(rows, change));
    }
    return {};
  });
}

Result<void> IndexWriter::write_manifest(RowWriter& rows, const ManifestChange& change) {
  const std::string& repository = change.repository.text();
  const std::string digest = change.digest.text();
  if (change.action == ManifestChange::Action::remove) return rows.remove_manifest(repository, digest);
  if (change.action == ManifestChange::Action::update_push) return rows.update_push(repository, digest, change.push);
  std::optional<Retry> retry;
  if (!change.is_complete()) retry = next_retry(catalog_.wall_time(), change.attempts);
  if (change.content) return rows.put_manifest(repository, digest, change.push, *change.content, retry);
  return rows.put_manifest(repository, digest, change.push, describe_manifest(change.fields), retry);
}

Result<IndexWriter::Step> IndexWriter::load_entries(const std::string& position) {
  Step step{.next = position, .keys = {}};
  std::set<std::string> repositories;
  {
    HANSA_TRY(const IndexView index, index_.view());
    RowReader rows(index.read->connection());
    while (step.next && repositories.size() < max_loaded_repositories) {
      HANSA_TRY(step.next, rows.next_repository(*step.next));
      if (step.next) repositories.insert(*step.next);
    }
  }
  HANSA_RETURN_IF_ERROR(write(std::move(repositories), [](IndexFile&) { return Result<void>{}; }));
  return step;
}

Result<IndexWriter::Step> IndexWriter::compare(std::string_view prefix, const std::string& position) {
  HANSA_TRY(const IndexView index, index_.view());
  HANSA_TRY(auto view, from_catalog(catalog_.snapshot()));
  HANSA_TRY(const auto records, from_catalog(view.range(prefix, position, max_compared_keys)));
  HANSA_TRY(const auto rows, RowReader(index.read->connection()).stamps(prefix, position, max_compared_keys));
  return differences(records, rows);
}

Result<void> IndexWriter::write(std::set<std::string> repositories,
                                const std::function<Result<void>(IndexFile&)>& change) {
  PullLedger pulls;
  HANSA_RETURN_IF_ERROR(index_.write([&](IndexFile& file) -> Result<Table::Changes> {
    HANSA_RETURN_IF_ERROR(change(file));
    HANSA_TRY(auto view, from_catalog(catalog_.snapshot()));
    HANSA_TRY(pulls, from_catalog(pulls_.refreshed(view)));
    pulls.add_changed(pulls_, repositories);
    Table::Changes changes;
    for (const std::string& repository : repositories) {
      HANSA_TRY(changes[repository], entry_of(repository, file, view, pulls));
    }
    return changes;
  }));
  pulls_ = std::move(pulls);
  return {};
}

Result<Table::Entry> IndexWriter::entry_of(const std::string& repository, IndexFile& file, catalog::Snapshot& view,
                                           const PullLedger& pulls) {
  RowReader rows(file.writer());
  const auto name = oci::RepositoryName::parse(repository);
  HANSA_TRY(const auto manifests, rows.manifests(repository));
  if (!name || manifests.empty()) return Table::Entry();
  HANSA_TRY(const auto tags, rows.tags(repository));
  HANSA_TRY(const auto counts, from_catalog(pulls.pulls_of(view, *name)));
  HANSA_TRY(const auto stars, from_catalog(view.get(std::string(accounts::star_count_prefix) + repository)));
  auto entry = std::make_shared<RepositoryEntry>(summarize(tags, manifests, counts));
  const auto table = index_.table();
  const RepositoryEntry* previous = table->find(repository);
  entry->name = std::string(repository);
  entry->id = previous != nullptr ? previous->id : next_repository_id_++;
  entry->stars = stars ? accounts::decode_star_count(stars->value) : 0;
  ReportRows reports(file.writer());
  if (with_scans_) HANSA_RETURN_IF_ERROR(add_scans(*entry, previous, manifests, view, reports));
  return Table::Entry(std::move(entry));
}

}  // namespace hansa::search
