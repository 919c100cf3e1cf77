#include "extensions/search/rows.h"

#include <array>
#include <bit>
#include <utility>

#include "catalog/records/records.h"
#include "extensions/search/encoding.h"
#include "extensions/search/sql.h"
#include "extensions/search/tag_grams.h"
#include "store/meta/sqlite/database_impl.h"

namespace hansa::search {
namespace {

using meta::sqlite::Statement;

// `chain` is the fingerprints of a manifest's layers in their order, so images with a common base have a common prefix.
// `fingerprint` finds the manifests that have or reference a digest, and `document.digests` has those digests in full.
// `record` has the records of pulls and scans that the index reflects, and `pending` the keys that were queued when the
// node stopped. `tag_gram` finds tags by a part of their name (tag_grams.h), and its rowid is `tag.id`.
constexpr std::string_view tables = R"sql(
CREATE TABLE tag(key TEXT PRIMARY KEY, stamp INTEGER NOT NULL, mod INTEGER NOT NULL, tagged INTEGER NOT NULL,
  digest TEXT NOT NULL, user TEXT NOT NULL, id INTEGER NOT NULL) WITHOUT ROWID;
CREATE INDEX tag_digest ON tag(digest, key);
CREATE INDEX tag_id ON tag(id);
CREATE VIRTUAL TABLE tag_gram USING fts5(grams, content='', detail=none, columnsize=0,
  tokenize="ascii tokenchars '_.-'");
CREATE TABLE record(key TEXT NOT NULL UNIQUE, stamp INTEGER NOT NULL, value BLOB NOT NULL);
CREATE TABLE pending(key TEXT PRIMARY KEY) WITHOUT ROWID;
CREATE TABLE manifest(id INTEGER PRIMARY KEY, key TEXT NOT NULL UNIQUE, stamp INTEGER NOT NULL,
  created INTEGER NOT NULL, pushed INTEGER NOT NULL, pushed_by TEXT NOT NULL, upstream TEXT NOT NULL,
  media_type TEXT NOT NULL, outline BLOB NOT NULL, fingerprint INTEGER NOT NULL, signs INTEGER NOT NULL, subject TEXT,
  chain BLOB, retry_due INTEGER, attempts INTEGER);
CREATE INDEX manifest_subject ON manifest(subject, created, key, signs) WHERE subject IS NOT NULL;
CREATE INDEX manifest_chain ON manifest(chain, fingerprint) WHERE chain IS NOT NULL;
CREATE INDEX manifest_retry ON manifest(retry_due) WHERE retry_due IS NOT NULL;
CREATE TABLE document(id INTEGER PRIMARY KEY, digests TEXT NOT NULL, summary BLOB NOT NULL, extras BLOB NOT NULL);
CREATE TABLE fingerprint(value INTEGER NOT NULL, manifest INTEGER NOT NULL, PRIMARY KEY(value, manifest)) WITHOUT ROWID;
)sql";

std::string tag_key(std::string_view repository, std::string_view name) {
  return std::string(tag_keys).append(repository).append(":").append(name);
}

// Sorts after every tag and digest, and so ends the keys of a repository.
constexpr std::string_view after_all_references = "~";

std::int64_t signed_of(std::uint64_t value) {
  return static_cast<std::int64_t>(value);
}

std::string chain_of(const Outline& outline) {
  std::string chain;
  if (outline.blobs.size() > max_related_layers + 1) return chain;
  for (std::size_t i = 1; i < outline.blobs.size(); ++i) {
    const auto bytes = std::bit_cast<std::array<char, sizeof(Fingerprint)>>(outline.blobs[i].digest);
    chain.append(bytes.data(), bytes.size());
  }
  return chain;
}

std::string select_tags(std::string_view condition) {
  return std::string("SELECT key, stamp, mod, tagged, digest, user FROM tag WHERE ").append(condition);
}

Result<TagRow> tag_row(const Statement& row) {
  return TagRow{.name = std::string(catalog::split_key(row.column_text(0)).rest),
                .stamp = row.column_int(1),
                .mod = static_cast<meta::Revision>(row.column_int(2)),
                .tagged = row.column_int(3),
                .digest = std::string(row.column_text(4)),
                .user = std::string(row.column_text(5))};
}

std::string select_manifests(std::string_view condition) {
  constexpr std::string_view columns = "id, key, stamp, created, pushed, pushed_by, upstream, media_type, outline";
  return std::string("SELECT ").append(columns).append(" FROM manifest WHERE ").append(condition);
}

Result<ManifestRow> manifest_row(const Statement& row) {
  ManifestRow manifest{.id = row.column_int(0),
                       .digest = std::string(catalog::split_key(row.column_text(1)).rest),
                       .push = {.stamp = row.column_int(2),
                                .created = static_cast<meta::Revision>(row.column_int(3)),
                                .time = row.column_int(4),
                                .user = std::string(row.column_text(5)),
                                .upstream = std::string(row.column_text(6)),
                                .media_type = std::string(row.column_text(7))},
                       .outline = {}};
  HANSA_RETURN_IF_ERROR(decode(as_text(row.column_blob(8)), manifest.outline));
  return manifest;
}

Result<std::string> repository_row(const Statement& row) {
  return std::string(catalog::split_key(row.column_text(0)).repository);
}

// Binds the parameters 1 to 7.
void bind_push(Statement& statement, std::string_view key, const Push& push) {
  statement.bind(1, key).bind(2, push.stamp).bind(3, signed_of(push.created)).bind(4, push.time);
  statement.bind(5, push.user).bind(6, push.upstream).bind(7, push.media_type);
}

template <class Row>
Result<std::vector<Row>> all_rows(Statement& statement, Result<Row> (*read)(const Statement&)) {
  std::vector<Row> rows;
  HANSA_RETURN_IF_ERROR(for_each_row(statement, [&](const Statement& row) -> Result<void> {
    HANSA_TRY(auto value, read(row));
    rows.push_back(std::move(value));
    return {};
  }));
  return rows;
}

template <class Row>
Result<std::optional<Row>> first_row(Statement& statement, Result<Row> (*read)(const Statement&)) {
  HANSA_TRY(const bool found, statement.step());
  if (!found) return std::optional<Row>();
  HANSA_TRY(auto row, read(statement));
  return std::optional(std::move(row));
}

// Returns how many leading digits of a hash `text` is known to contain.
std::size_t leading_digits(std::string_view text) {
  constexpr std::size_t sha256_digits = 64;
  const std::size_t colon = text.find(':');
  if (colon != std::string_view::npos) return text.size() - colon - 1;
  return text.size() == sha256_digits ? sha256_digits : 0;
}

}  // namespace

std::string manifest_key(std::string_view repository, std::string_view digest) {
  return std::string(manifest_keys).append(repository).append("@").append(digest);
}

Error missing_row() {
  return make_error(ErrorCode::corrupt, "the search index refers to a row that it lacks");
}

Result<std::optional<TagRow>> RowReader::tag(std::string_view repository, std::string_view name) {
  const std::string key = tag_key(repository, name);
  HANSA_TRY(auto read, connection_.prepare(select_tags("key=?1")));
  return first_row(read.bind(1, key), tag_row);
}

Result<std::optional<ManifestRow>> RowReader::manifest(std::string_view repository, std::string_view digest) {
  const std::string key = manifest_key(repository, digest);
  HANSA_TRY(auto read, connection_.prepare(select_manifests("key=?1")));
  return first_row(read.bind(1, key), manifest_row);
}

Result<ManifestRow> RowReader::manifest(ManifestId id) {
  HANSA_TRY(auto read, connection_.prepare(select_manifests("id=?1")));
  HANSA_TRY(auto row, first_row(read.bind(1, id), manifest_row));
  if (!row) return missing_row();
  return *std::move(row);
}

Result<std::size_t> RowReader::document(ManifestId id, Summary& summary, Extras* extras) {
  HANSA_TRY(auto read, connection_.prepare(extras != nullptr ? "SELECT summary, extras FROM document WHERE id=?1"
                                                             : "SELECT summary, '' FROM document WHERE id=?1"));
  HANSA_TRY(const bool found, read.bind(1, id).step());
  if (!found) return missing_row();
  HANSA_RETURN_IF_ERROR(decode(as_text(read.column_blob(0)), summary));
  if (extras != nullptr) HANSA_RETURN_IF_ERROR(decode(as_text(read.column_blob(1)), *extras));
  return read.column_blob(0).size() + read.column_blob(1).size();
}

Result<std::vector<std::string>> RowReader::tags_of(std::string_view repository, std::string_view digest) {
  const std::string first = tag_key(repository, "");
  const std::string last = tag_key(repository, after_all_references);
  return Sql(connection_)
      .texts("SELECT substr(key, length(?2)+1) FROM tag WHERE digest=?1 AND key>?2 AND key<?3", digest, first, last);
}

Result<std::vector<ManifestRow>> RowReader::manifests(std::string_view repository, std::string_view prefix) {
  const std::string first = manifest_key(repository, prefix);
  const std::string last = first + std::string(after_all_references);
  HANSA_TRY(auto read, connection_.prepare(select_manifests("key>?1 AND key<?2 ORDER BY key")));
  return all_rows(read.bind(1, first).bind(2, last), manifest_row);
}

Result<std::vector<ManifestRow>> RowReader::referrers(std::string_view repository, std::string_view digest,
                                                      bool only_signatures, std::size_t limit) {
  const std::string subject = manifest_key(repository, digest);
  HANSA_TRY(auto read,
            connection_.prepare(select_manifests("subject=?1 AND signs>=?2 ORDER BY created, key LIMIT ?3")));
  return all_rows(read.bind(1, subject).bind(2, std::int64_t{only_signatures}).bind(3, signed_of(limit)), manifest_row);
}

Result<std::vector<std::string>> RowReader::repositories_with(std::string_view digest) {
  HANSA_TRY(auto read, connection_.prepare("SELECT m.key FROM fingerprint f CROSS JOIN manifest m ON m.id=f.manifest "
                                           "WHERE f.value=?1 AND m.fingerprint=?1"));
  return all_rows<std::string>(read.bind(1, signed_of(fingerprint_of(digest))), repository_row);
}

Result<std::vector<KeyStamp>> RowReader::stamps(std::string_view prefix, std::string_view after, std::size_t limit) {
  std::string table = "record";
  if (prefix == tag_keys) table = "tag";
  if (prefix == manifest_keys) table = "manifest";
  const std::string end = meta::sqlite::end_of_prefix(prefix);
  HANSA_TRY(auto read,
            connection_.prepare("SELECT key, stamp FROM " + table + " WHERE key>?1 AND key<?3 ORDER BY key LIMIT ?2"));
  return all_rows<KeyStamp>(read.bind(1, after.empty() ? prefix : after).bind(2, signed_of(limit)).bind(3, end),
                            [](const Statement& row) -> Result<KeyStamp> {
                              return KeyStamp{std::string(row.column_text(0)), row.column_int(1)};
                            });
}

Result<std::vector<RowReader::Incomplete>> RowReader::due_retries(Instant now, Instant latest, std::size_t limit) {
  HANSA_TRY(auto read, connection_.prepare("SELECT key, attempts FROM manifest WHERE retry_due<=?1 UNION ALL "
                                           "SELECT key, attempts FROM manifest WHERE retry_due>?2 LIMIT ?3"));
  read.bind(1, now).bind(2, latest).bind(3, signed_of(limit));
  return all_rows<Incomplete>(read, [](const Statement& row) -> Result<Incomplete> {
    return Incomplete{std::string(row.column_text(0)), row.column_int(1)};
  });
}

Result<std::uint64_t> RowReader::count_retries() {
  HANSA_TRY(auto read, connection_.prepare("SELECT count(*) FROM manifest WHERE retry_due IS NOT NULL"));
  HANSA_RETURN_IF_ERROR(read.step());
  return static_cast<std::uint64_t>(read.column_int(0));
}

Result<void> RowReader::find_by_digest(std::string_view text, const Found& found) {
  constexpr std::size_t min_indexed_digits = 3;  // A shorter prefix matches so many rows that a scan is faster.
  constexpr std::size_t fingerprint_digits = 2 * sizeof(Fingerprint);
  const std::size_t digits = leading_digits(text);
  const bool indexed = digits >= min_indexed_digits;
  HANSA_TRY(auto read, connection_.prepare(indexed ? "SELECT d.id, d.digests FROM fingerprint f CROSS JOIN "
                                                     "document d ON d.id=f.manifest WHERE f.value BETWEEN ?1 AND ?2"
                                                   : "SELECT id, digests FROM document"));
  if (indexed) {
    const Fingerprint first = fingerprint_of(text);
    const Fingerprint open_bits = digits < fingerprint_digits ? ~Fingerprint{0} >> (4 * digits) : 0;
    read.bind(1, signed_of(first)).bind(2, signed_of(first | open_bits));
  }
  const bool spans_digests = text.contains(' ');
  return for_each_row(read, [&](const Statement& row) {
    return found(!spans_digests && row.column_text(1).contains(text) ? row.column_int(0) : 0);
  });
}

Result<void> RowReader::find_chains(std::string_view first, std::string_view last, const ManifestRow& except,
                                    const Found& found) {
  HANSA_TRY(auto read,
            connection_.prepare("SELECT id FROM manifest WHERE chain BETWEEN ?1 AND ?2 AND fingerprint<>?3"));
  read.bind(1, as_bytes(first)).bind(2, as_bytes(last)).bind(3, signed_of(fingerprint_of(except.digest)));
  return for_each_row(read, [&found](const Statement& row) { return found(row.column_int(0)); });
}

Result<void> RowReader::find_derived(const ManifestRow& image, const Found& found) {
  const std::string chain = chain_of(image.outline);
  if (chain.empty()) return {};
  return find_chains(chain, chain + std::string(max_related_layers * sizeof(Fingerprint), '\xff'), image, found);
}

Result<void> RowReader::find_bases(const ManifestRow& image, const Found& found) {
  const std::string chain = chain_of(image.outline);
  for (std::size_t size = sizeof(Fingerprint); size <= chain.size(); size += sizeof(Fingerprint)) {
    const std::string_view prefix(chain.data(), size);
    HANSA_RETURN_IF_ERROR(found(0));
    HANSA_RETURN_IF_ERROR(find_chains(prefix, prefix, image, found));
  }
  return {};
}

Result<void> RowWriter::create_tables() {
  return connection_.execute(tables);
}

// A statement without OR FAIL may open a savepoint, for which FTS5 would write the terms of each tag separately.
Result<void> RowWriter::put_tag(std::string_view repository, const TagRow& tag) {
  const std::string key = tag_key(repository, tag.name);
  Sql sql(connection_);
  HANSA_RETURN_IF_ERROR(sql.run("UPDATE OR FAIL tag SET stamp=?2, mod=?3, tagged=?4, digest=?5, user=?6 WHERE key=?1",
                                key, tag.stamp, tag.mod, tag.tagged, tag.digest, tag.user));
  if (connection_.changes() > 0) return {};
  HANSA_TRY(const auto last, sql.number("SELECT max(id) FROM tag"));
  const std::int64_t id = last.value_or(0) + 1;
  HANSA_RETURN_IF_ERROR(sql.run("INSERT OR FAIL INTO tag VALUES(?1, ?2, ?3, ?4, ?5, ?6, ?7)", key, tag.stamp, tag.mod,
                                tag.tagged, tag.digest, tag.user, id));
  return sql.run("INSERT OR FAIL INTO tag_gram(rowid, grams) VALUES(?1, ?2)", id, grams_of(tag.name));
}

Result<void> RowWriter::remove_tag(std::string_view repository, std::string_view name) {
  const std::string key = tag_key(repository, name);
  Sql sql(connection_);
  HANSA_TRY(const auto id, sql.number("SELECT id FROM tag WHERE key=?1", key));
  if (!id) return {};
  HANSA_RETURN_IF_ERROR(sql.run("DELETE FROM tag WHERE key=?1", key));
  return sql.run("INSERT OR FAIL INTO tag_gram(tag_gram, rowid, grams) VALUES('delete', ?1, ?2)", *id, grams_of(name));
}

Result<ManifestId> RowWriter::insert_manifest(std::string_view repository, std::string_view digest, const Push& push,
                                              const Content& content, const std::optional<Retry>& retry) {
  const Outline& outline = content.outline;
  const std::string key = manifest_key(repository, digest);
  const std::string subject = manifest_key(repository, outline.subject);
  const std::string chain = chain_of(outline);
  const std::string outline_bytes = encode(outline);
  HANSA_TRY(auto put, connection_.prepare("INSERT INTO manifest VALUES(NULL, ?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9, ?10, "
                                          "?11, ?12, ?13, ?14)"));
  bind_push(put, key, push);
  put.bind(8, as_bytes(outline_bytes)).bind(9, signed_of(fingerprint_of(digest)));
  put.bind(10, std::int64_t{outline.signs_subject != SigningTool::none});
  if (!outline.subject.empty()) put.bind(11, subject);
  if (!chain.empty()) put.bind(12, as_bytes(chain));
  if (retry) put.bind(13, retry->due).bind(14, retry->attempts);
  HANSA_RETURN_IF_ERROR(put.run());
  const ManifestId id = connection_.last_insert_id();

  std::string digests(digest);
  if (!outline.is_index) digests.append(" ").append(content.summary.config.digest);
  for (const Layer& layer : content.summary.layers) digests.append(" ").append(layer.digest);
  const std::string summary = encode(content.summary);
  const std::string extras = encode(content.extras);
  HANSA_TRY(auto document, connection_.prepare("INSERT INTO document VALUES(?1, ?2, ?3, ?4)"));
  document.bind(1, id).bind(2, digests);
  HANSA_RETURN_IF_ERROR(document.bind(3, as_bytes(summary)).bind(4, as_bytes(extras)).run());
  HANSA_RETURN_IF_ERROR(write_fingerprints("INSERT OR IGNORE INTO fingerprint VALUES(?1, ?2)", id, digest, outline));
  return id;
}

Result<void> RowWriter::update_push(std::string_view repository, std::string_view digest, const Push& push) {
  const std::string key = manifest_key(repository, digest);
  HANSA_TRY(auto update, connection_.prepare("UPDATE manifest SET stamp=?2, created=?3, pushed=?4, pushed_by=?5, "
                                             "upstream=?6, media_type=?7 WHERE key=?1"));
  bind_push(update, key, push);
  return update.run();
}

Result<void> RowWriter::remove_manifest(const ManifestRow& row) {
  for (const std::string_view sql : {"DELETE FROM manifest WHERE id=?1", "DELETE FROM document WHERE id=?1"}) {
    HANSA_TRY(auto remove, connection_.prepare(sql));
    HANSA_RETURN_IF_ERROR(remove.bind(1, row.id).run());
  }
  return write_fingerprints("DELETE FROM fingerprint WHERE value=?1 AND manifest=?2", row.id, row.digest, row.outline);
}

Result<void> RowWriter::write_fingerprints(std::string_view sql, ManifestId id, std::string_view digest,
                                           const Outline& outline) {
  HANSA_TRY(auto write, connection_.prepare(sql));
  HANSA_RETURN_IF_ERROR(write.bind(1, signed_of(fingerprint_of(digest))).bind(2, id).run());
  for (const BlobSize& blob : outline.blobs) HANSA_RETURN_IF_ERROR(write.bind(1, signed_of(blob.digest)).run());
  return {};
}

}  // namespace hansa::search
