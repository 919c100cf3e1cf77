#include "extensions/scan/results/records.h"

#include <nlohmann/json.hpp>
#include <utility>

#include "catalog/records/record_json.h"

namespace hansa::scan {
namespace {

using catalog::json::Json;

Json content_json(const Content& content) {
  return {{"digest", content.digest.text()}, {"size", content.size}, {"manifest", content.manifest.text()}};
}

// The functions that read JSON throw if a field is missing or has another type.
Result<Content> content_in(const Json& json) {
  Content content;
  HANSA_TRY(content.digest, catalog::json::digest_of(json.at("digest")));
  HANSA_TRY(content.manifest, catalog::json::digest_of(json.at("manifest")));
  json.at("size").get_to(content.size);
  return content;
}

Result<ResultRecord> result_in(const Json& json) {
  ResultRecord record;
  if (const auto found = json.find("summary"); found != json.end()) {
    Summary& summary = record.summary.emplace();
    found->at("all").get_to(summary.counts.all);
    found->at("fixable").get_to(summary.counts.fixable);
    HANSA_TRY(summary.report, content_in(found->at("report")));
    found->at("databases").get_to(summary.databases);
    found->at("version").get_to(summary.database_version);
    found->at("options").get_to(summary.options);
    found->at("at").get_to(summary.scanned_ms);
  }
  if (const auto found = json.find("failure"); found != json.end()) {
    Failure& failure = record.failure.emplace();
    found->at("reason").get_to(failure.reason);
    found->at("databases").get_to(failure.databases);
    found->at("options").get_to(failure.options);
    found->at("attempts").get_to(failure.attempts);
    found->at("at").get_to(failure.failed_ms);
    found->at("not_scannable").get_to(failure.not_scannable);
  }
  return record;
}

Result<DatabaseRecord> database_in(const Json& json) {
  DatabaseRecord record;
  if (const auto found = json.find("current"); found != json.end()) {
    DatabaseVersion& version = record.current.emplace();
    HANSA_TRY(version.archive, content_in(found->at("archive")));
    found->at("updated").get_to(version.updated_at);
  }
  json.at("source").get_to(record.source);
  json.at("checked").get_to(record.checked_ms);
  json.at("error").get_to(record.error);
  json.at("failures").get_to(record.failures);
  json.at("offered").get_to(record.offered);
  return record;
}

template <class Record>
Result<Record> decode_with(Result<Record> (*read)(const Json&), std::string_view what, std::string_view value) {
  try {
    const Json json = Json::parse(value);
    if (json.at("f").get<int>() > catalog::record_format) return catalog::json::damaged(what, "a newer format");
    return read(json);
  } catch (const Json::exception& error) {
    return catalog::json::damaged(what, error.what());
  }
}

template <class Record>
Result<catalog::Stored<Record>> read_with(Result<Record> (*decode)(std::string_view), catalog::Snapshot& view,
                                          const std::string& key) {
  HANSA_TRY(const auto stored, view.get(key));
  if (!stored) return catalog::Stored<Record>{};
  return catalog::Stored<Record>{decode(stored->value).value_or(Record{}), stored->create, stored->mod};
}

Json record_json(std::string_view operation) {
  return catalog::json::begin({.operation = std::string(operation), .extra = {}});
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

std::string encode(const ResultRecord& record, std::string_view operation) {
  Json json = record_json(operation);
  if (const auto& summary = record.summary) {
    json["summary"] = {{"all", summary->counts.all},
                       {"fixable", summary->counts.fixable},
                       {"report", content_json(summary->report)},
                       {"databases", summary->databases},
                       {"version", summary->database_version},
                       {"options", summary->options},
                       {"at", summary->scanned_ms}};
  }
  if (const auto& failure = record.failure) {
    json["failure"] = {{"reason", failure->reason},   {"databases", failure->databases},
                       {"options", failure->options}, {"attempts", failure->attempts},
                       {"at", failure->failed_ms},    {"not_scannable", failure->not_scannable}};
  }
  return catalog::json::text_of(json);
}

std::string encode(const DatabaseRecord& record, std::string_view operation) {
  Json json = record_json(operation);
  if (const auto& version = record.current) {
    json["current"] = {{"archive", content_json(version->archive)}, {"updated", version->updated_at}};
  }
  json["source"] = record.source;
  json["checked"] = record.checked_ms;
  json["error"] = record.error;
  json["failures"] = record.failures;
  json["offered"] = record.offered;
  return catalog::json::text_of(json);
}

Result<ResultRecord> decode_result(std::string_view value) {
  return decode_with(result_in, "scan result", value);
}

Result<DatabaseRecord> decode_database(std::string_view value) {
  return decode_with(database_in, "scan database", value);
}

Result<catalog::Stored<ResultRecord>> read_result(catalog::Snapshot& view, const oci::Digest& manifest) {
  return read_with(decode_result, view, keys::result(manifest));
}

Result<catalog::Stored<DatabaseRecord>> read_database(catalog::Snapshot& view, DatabaseKind kind) {
  return read_with(decode_database, view, keys::database(kind));
}

Result<Databases> read_databases(catalog::Snapshot& view) {
  HANSA_TRY(auto vulnerabilities, read_database(view, DatabaseKind::vulnerabilities));
  HANSA_TRY(auto java, read_database(view, DatabaseKind::java));
  return Databases{std::move(vulnerabilities.record.current), std::move(java.record.current)};
}

}  // namespace hansa::scan
