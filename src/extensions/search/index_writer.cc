#include "extensions/search/index_writer.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/io/backoff.h"
#include "catalog/internal_repository.h"
#include "catalog/records/pull_records.h"
#include "extensions/accounts/preferences.h"
#include "extensions/scan/results/records.h"
#include "extensions/search/repository_writer.h"
#include "extensions/search/scan_table.h"

namespace hansa::search {
namespace {

// Runs a query that also uses the index. Only a failure to open the catalog's view passes through from_catalog(), so
// that damage of the catalog is not taken for damage of the index.
template <class Query, class Answer = std::invoke_result_t<Query&, catalog::Snapshot&>>
Answer read_catalog(catalog::Catalog& catalog, Query query) {
  HANSA_TRY(Answer answer,
            from_catalog(catalog.read([&](catalog::Snapshot& view) { return Result<Answer>(query(view)); })));
  return answer;
}

// A restored store can reuse revisions, but not the operation id in the value.
Stamp stamp_of(const meta::KeyValue& record) {
  const std::string revisions = fmt::format("{} {}", record.create, record.mod);
  return static_cast<Stamp>(std::hash<std::string>()(record.value + revisions));
}

ManifestFields fields_of(catalog::ManifestRecord record) {
  ManifestFields fields;
  fields.is_index = record.kind == oci::ManifestKind::index;
  fields.is_build_cache = record.is_build_cache;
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
    } else if (!fields.is_index || fields.is_build_cache) {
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
    if (key.starts_with(accounts::star_count_prefix)) {
      update_.starred.push_back(key.substr(accounts::star_count_prefix.size()));
    } else {
      update_.records.push_back(key);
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

// The changes of one transaction. Pulls and scans come from one snapshot of the catalog.
class IndexWriter::Transaction {
 public:
  Transaction(meta::sqlite::Connection& connection, catalog::Snapshot& view, PullLedger& pulls, io::WallTime now)
      : sql_(connection), rows_(connection), view_(view), pulls_(pulls), now_(now) {}

  Result<void> write_tag(const Update::TagChange& change) {
    HANSA_TRY(RepositoryWriter* const writer, writer_of(change.repository));
    return writer->set_tag(change.name, change.row);
  }

  Result<void> write_manifest(const ManifestChange& change) {
    HANSA_TRY(RepositoryWriter* const writer, writer_of(change.repository.text()));
    const std::string digest = change.digest.text();
    if (change.action == ManifestChange::Action::remove) return writer->remove_manifest(digest);
    pulled_.emplace(change.repository.text(), catalog::pull_id(digest));
    if (change.action == ManifestChange::Action::update_push) return writer->update_push(digest, change.push);
    std::optional<Retry> retry;
    if (!change.is_complete()) retry = next_retry(now_, change.attempts);
    HANSA_TRY(const ManifestRow row,
              change.content ? writer->put_manifest(digest, change.push, *change.content, retry)
                             : writer->put_manifest(digest, change.push, describe_manifest(change.fields), retry));
    return refresh_scan(change.repository.text(), row);
  }

  // The file keeps the value of a record of pulls only to tell which manifests its next change affects.
  Result<void> write_record(const std::string& key) {
    HANSA_TRY(const auto stored, from_catalog(view_.get(key)));
    std::string value;
    if (!key.starts_with(scan::keys::result_prefix)) {
      if (stored) value = stored->value;
      HANSA_TRY(const auto before, sql_.texts("SELECT value FROM record WHERE key=?1", key));
      pulled_.merge(changed_pulls(key, before.empty() ? std::string() : before.front(), value));
    } else if (const auto scanned = scan::keys::digest_of_result(key)) {
      HANSA_TRY(const auto repositories, rows_.repositories_with(scanned->text()));
      for (const std::string& repository : repositories) {
        HANSA_TRY(const auto row, rows_.manifest(repository, scanned->text()));
        if (row) HANSA_RETURN_IF_ERROR(refresh_scan(repository, *row));
      }
    }
    if (!stored) return sql_.run("DELETE FROM record WHERE key=?1", key);
    return sql_.run("INSERT OR REPLACE INTO record VALUES(?1, ?2, ?3)", key, stamp_of(*stored), as_bytes(value));
  }

  // Returns the entries of the changed repositories.
  Result<std::vector<RepositoryEntry>> finish() {
    if (!pulled_.empty()) HANSA_RETURN_IF_ERROR(from_catalog(pulls_.refresh(view_)));
    for (const auto& [repository, id] : pulled_) HANSA_RETURN_IF_ERROR(refresh_pulls(repository, id));
    std::vector<RepositoryEntry> entries;
    for (auto& [repository, writer] : writers_) {
      HANSA_TRY(entries.emplace_back(), writer.finish());
    }
    return entries;
  }

 private:
  Result<RepositoryWriter*> writer_of(const std::string& repository) {
    if (const auto found = writers_.find(repository); found != writers_.end()) return &found->second;
    HANSA_TRY(RepositoryEntry entry, SummaryRows(sql_.connection()).repository(repository));
    return &writers_.try_emplace(repository, sql_.connection(), std::move(entry)).first->second;
  }

  Result<void> refresh_scan(const std::string& repository, const ManifestRow& row) {
    HANSA_TRY(const ScanEntry scan, read_scan(row, view_, ReportRows(sql_.connection())));
    HANSA_TRY(RepositoryWriter* const writer, writer_of(repository));
    return writer->set_scan(row, scan);
  }

  Result<void> refresh_pulls(const std::string& repository, const std::string& id) {
    const auto name = oci::RepositoryName::parse(repository);
    HANSA_TRY(const auto manifests, rows_.manifests(repository, id));
    if (!name || manifests.empty()) return {};
    HANSA_TRY(const PullEntry pulls, from_catalog(pulls_.pulls_of(view_, *name, id)));
    HANSA_TRY(RepositoryWriter* const writer, writer_of(repository));
    for (const ManifestRow& row : manifests) HANSA_RETURN_IF_ERROR(writer->set_pulls(row.id, pulls));
    return {};
  }

  Sql sql_;
  RowReader rows_;
  catalog::Snapshot& view_;
  PullLedger& pulls_;
  const io::WallTime now_;
  std::map<std::string, RepositoryWriter> writers_;
  std::set<PulledManifest> pulled_;  // Those whose pulls must be read again.
};

bool affects_index(std::string_view key) {
  return key.starts_with(accounts::star_count_prefix) ||
         std::ranges::any_of(compared_prefixes, [key](std::string_view prefix) { return key.starts_with(prefix); });
}

Retry next_retry(io::WallTime now, std::int64_t attempts) {
  const io::Duration delay = io::doubled(min_retry_delay, static_cast<std::uint64_t>(attempts), max_retry_delay);
  return {.due = instant_of(now + delay), .attempts = attempts + 1};
}

Result<Update> IndexWriter::prepare(const std::vector<std::string>& keys) {
  HANSA_TRY(const IndexView index, index_.view());
  return read_catalog(catalog_, [&](catalog::Snapshot& view) -> Result<Update> {
    UpdateBuilder builder(view, RowReader(index.read->connection()));
    for (const std::string& key : keys) HANSA_RETURN_IF_ERROR(builder.add(key));
    return std::move(builder).finish();
  });
}

Result<void> IndexWriter::apply(const Update& update, const std::optional<jobs::FeedCursor>& cursor) {
  return write(update.starred, [&](Transaction& transaction, IndexFile& file) -> Result<void> {
    for (const Update::TagChange& change : update.tags) HANSA_RETURN_IF_ERROR(transaction.write_tag(change));
    for (const ManifestChange& change : update.manifests) HANSA_RETURN_IF_ERROR(transaction.write_manifest(change));
    for (const std::string& key : update.records) HANSA_RETURN_IF_ERROR(transaction.write_record(key));
    return file.set_cursor(cursor);
  });
}

Result<std::optional<jobs::FeedCursor>> IndexWriter::cursor() {
  HANSA_TRY(const IndexView index, index_.view());
  return index.file->cursor();
}

Result<void> IndexWriter::store_cursor(const jobs::FeedCursor& cursor, const std::vector<std::string>& pending) {
  return index_.write([&](IndexFile& file) -> Result<Table::Changes> {
    for (const std::string& key : pending) {
      HANSA_RETURN_IF_ERROR(Sql(file.writer()).run("INSERT OR IGNORE INTO pending VALUES(?1)", key));
    }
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
  return read_catalog(catalog_, [&](catalog::Snapshot& view) -> Result<Update> {
    UpdateBuilder builder(view, rows);
    for (const auto& [key, attempts] : due) HANSA_RETURN_IF_ERROR(builder.add_manifest(key, attempts));
    return std::move(builder).finish();
  });
}

Result<void> IndexWriter::apply_retries(const Update& update) {
  return write({}, [&](Transaction& transaction, IndexFile& file) -> Result<void> {
    for (const ManifestChange& change : update.manifests) {
      HANSA_TRY(const auto row, RowReader(file.writer()).manifest(change.repository.text(), change.digest.text()));
      if (row && row->push.stamp == change.push.stamp) HANSA_RETURN_IF_ERROR(transaction.write_manifest(change));
    }
    return {};
  });
}

Result<IndexWriter::Step> IndexWriter::load_entries(const std::string& position) {
  HANSA_TRY(const IndexView index, index_.view());
  HANSA_TRY(const auto names,
            SummaryRows(index.read->connection()).repositories_after(position, max_loaded_repositories));
  HANSA_RETURN_IF_ERROR(write(names, [](Transaction&, IndexFile&) { return Result<void>{}; }));
  Step step;
  if (names.size() == max_loaded_repositories) step.next = names.back();
  return step;
}

Result<IndexWriter::Step> IndexWriter::list_pending(const std::string& position) {
  Step step;
  HANSA_RETURN_IF_ERROR(index_.write([&](IndexFile& file) -> Result<Table::Changes> {
    Sql sql(file.writer());
    HANSA_TRY(step.keys,
              sql.texts("SELECT key FROM pending WHERE key>?1 ORDER BY key LIMIT ?2", position, max_step_keys));
    if (step.keys.empty() && !position.empty()) HANSA_RETURN_IF_ERROR(sql.run("DELETE FROM pending"));
    return Table::Changes();
  }));
  if (!step.keys.empty()) step.next = step.keys.back();
  return step;
}

Result<IndexWriter::Step> IndexWriter::compare(std::string_view prefix, const std::string& position) {
  HANSA_TRY(const IndexView index, index_.view());
  HANSA_TRY(const auto records,
            from_catalog(catalog_.read(&catalog::Snapshot::range, prefix, position, max_compared_keys)));
  HANSA_TRY(const auto rows, RowReader(index.read->connection()).stamps(prefix, position, max_compared_keys));
  return differences(records, rows);
}

Result<void> IndexWriter::write(const std::vector<std::string>& reloaded,
                                const std::function<Result<void>(Transaction&, IndexFile&)>& change) {
  return index_.write([&](IndexFile& file) -> Result<Table::Changes> {
    return read_catalog(catalog_, [&](catalog::Snapshot& view) -> Result<Table::Changes> {
      Transaction transaction(file.writer(), view, pulls_, catalog_.wall_time());
      HANSA_RETURN_IF_ERROR(change(transaction, file));
      HANSA_TRY(auto entries, transaction.finish());
      for (const std::string& name : reloaded) {
        HANSA_TRY(entries.emplace_back(), SummaryRows(file.writer()).repository(name));
      }
      Table::Changes changes;
      for (RepositoryEntry& entry : entries) {
        Table::Entry& published = changes[entry.name];
        HANSA_TRY(published, table_entry(std::move(entry), view));
      }
      return changes;
    });
  });
}

Result<Table::Entry> IndexWriter::table_entry(RepositoryEntry entry, catalog::Snapshot& view) {
  if (entry.manifests == 0) return Table::Entry();
  HANSA_TRY(const auto stars, from_catalog(view.get(std::string(accounts::star_count_prefix) + entry.name)));
  const auto table = index_.table();
  const RepositoryEntry* previous = table->find(entry.name);
  entry.id = previous != nullptr ? previous->id : next_repository_id_++;
  entry.tag_cache = std::make_shared<TagCache>(cached_tag_bytes_);
  entry.stars = stars ? accounts::decode_star_count(stars->value) : 0;
  return std::make_shared<const RepositoryEntry>(std::move(entry));
}

}  // namespace hansa::search
