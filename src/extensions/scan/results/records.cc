#include "extensions/scan/results/records.h"

#include <utility>

#include "base/json_fields.h"
#include "catalog/records/record_json.h"

namespace hansa::scan {

void for_fields(Is<Content> auto& content, auto field) {
  field("digest", content.digest);
  field("size", content.size);
  field("manifest", content.manifest);
}

void for_fields(Is<Summary> auto& summary, auto field) {
  field("all", summary.counts.all);
  field("fixable", summary.counts.fixable);
  field("report", summary.report);
  field("databases", summary.databases);
  field("version", summary.database_version);
  field("options", summary.options);
  field("at", summary.scanned_ms);
  field.sparse("warning", summary.warning);
}

void for_fields(Is<Failure> auto& failure, auto field) {
  field("reason", failure.reason);
  field("databases", failure.databases);
  field("options", failure.options);
  field("attempts", failure.attempts);
  field("at", failure.failed_ms);
  field("not_scannable", failure.not_scannable);
}

void for_fields(Is<ResultRecord> auto& record, auto field) {
  field.sparse("summary", record.summary);
  field.sparse("failure", record.failure);
}

void for_fields(Is<DatabaseVersion> auto& version, auto field) {
  field("archive", version.archive);
  field("updated", version.updated_at);
}

void for_fields(Is<DatabaseRecord> auto& record, auto field) {
  field.sparse("current", record.current);
  field("source", record.source);
  field("checked", record.checked_ms);
  field("error", record.error);
  field("failures", record.failures);
  field("offered", record.offered);
}

namespace {

template <class Record>
std::string encode_with_id(const Record& record, std::string_view operation) {
  return format_json(with_fields(catalog::json::begin(operation), record));
}

template <class Record>
Result<Record> decode_complete(std::string_view value) {
  const std::string_view what = Record::codec.name;
  const Json json = parse_json(value);
  const auto format = find_json_number(json, "f");
  if (!format || std::cmp_greater(*format, catalog::record_format))
    return catalog::json::damaged(what, "an unknown format");
  Record record;
  const auto read = read_fields(json, record, Strictness::complete);
  if (!read) return catalog::json::damaged(what, read.error().message);
  return record;
}

template <class Record>
Result<catalog::Stored<Record>> read_or_empty(catalog::Snapshot& view, const std::string& key) {
  HANSA_TRY(const auto stored, view.get(key));
  if (!stored) return catalog::Stored<Record>{};
  return catalog::Stored<Record>{catalog::decode<Record>(stored->value).value_or(Record{}), stored->create,
                                 stored->mod};
}

}  // namespace

std::string_view to_string(DatabaseKind kind) {
  return kind == DatabaseKind::java ? "java" : "vulnerabilities";
}

std::string keys::result(const oci::Digest& manifest) {
  return std::string(result_prefix) + manifest.text();
}

std::string keys::database(DatabaseKind kind) {
  return std::string(database_prefix).append(to_string(kind));
}

std::optional<oci::Digest> keys::digest_of_result(std::string_view key) {
  if (!key.starts_with(result_prefix)) return std::nullopt;
  const auto digest = oci::Digest::parse(key.substr(result_prefix.size()));
  return digest ? std::optional(*digest) : std::nullopt;
}

std::string Databases::fingerprint() const {
  constexpr std::size_t digits = 16;
  const auto part = [](const std::optional<DatabaseVersion>& version) {
    return version ? version->archive.digest.hex().substr(0, digits) : std::string();
  };
  return part(vulnerabilities) + "+" + part(java);
}

constinit const catalog::Codec<ResultRecord> ResultRecord::codec{"scan result", encode_with_id, decode_complete};
constinit const catalog::Codec<DatabaseRecord> DatabaseRecord::codec{"scan database", encode_with_id, decode_complete};

Result<catalog::Stored<ResultRecord>> read_result(catalog::Snapshot& view, const oci::Digest& manifest) {
  return read_or_empty<ResultRecord>(view, keys::result(manifest));
}

Result<catalog::Stored<DatabaseRecord>> read_database(catalog::Snapshot& view, DatabaseKind kind) {
  return read_or_empty<DatabaseRecord>(view, keys::database(kind));
}

Result<Databases> read_databases(catalog::Snapshot& view) {
  HANSA_TRY(auto vulnerabilities, read_database(view, DatabaseKind::vulnerabilities));
  HANSA_TRY(auto java, read_database(view, DatabaseKind::java));
  return Databases{std::move(vulnerabilities.record.current), std::move(java.record.current)};
}

}  // namespace hansa::scan
