#include "extensions/events/records.h"

#include <algorithm>
#include <array>
#include <utility>

#include "extensions/events/event_json.h"
#include "net/cloud/json_fields.h"

namespace hansa::events {
namespace {

constexpr std::uint64_t outbox_format = 1;
constexpr std::array<std::string_view, 4> kind_names = {"image.updated", "image.deleted", "image.lint_failed",
                                                        "image.scanned"};

std::uint64_t json_number(const nlohmann::json& object, const std::string& name) {
  const nlohmann::json& value = cloud::json_member(object, name);
  return value.is_number_unsigned() ? value.get<std::uint64_t>() : 0;
}

Error unreadable_record() {
  return make_error(ErrorCode::corrupt, "a record of the outbox is malformed or was written by a newer version");
}

ScanSummary read_summary(const nlohmann::json& json) {
  return {.count = json_number(json, "count"),
          .fixable = json_number(json, "fixableCount"),
          .unknown = json_number(json, "unknownCount"),
          .low = json_number(json, "lowCount"),
          .medium = json_number(json, "mediumCount"),
          .high = json_number(json, "highCount"),
          .critical = json_number(json, "criticalCount"),
          .max_severity = cloud::json_text(json, "maxSeverity")};
}

Cause read_cause(const nlohmann::json& json) {
  const nlohmann::json& request = cloud::json_member(json, "request");
  return {.actor = cloud::json_text(cloud::json_member(json, "actor"), "name"),
          .address = cloud::json_text(request, "addr"),
          .method = cloud::json_text(request, "method"),
          .user_agent = cloud::json_text(request, "useragent")};
}

}  // namespace

std::string_view to_string(Kind kind) {
  return kind_names.at(static_cast<std::size_t>(kind));
}

meta::Put encode_record(const Record& record) {
  nlohmann::json json = {{"f", outbox_format},
                         {"op", record.operation},
                         {"kind", std::string(to_string(record.kind))},
                         {"ns", record.time.time_since_epoch().count()},
                         {"name", record.repository},
                         {"references", record.references},
                         {"digest", record.digest},
                         {"mediaType", record.media_type}};
  if (record.created) json["created"] = true;
  if (!record.manifest.empty()) json["manifest"] = record.manifest;
  if (record.stored_size != 0) json["size"] = record.stored_size;
  if (record.kind == Kind::scanned) json["summary"] = summary_json(record.summary);
  add_cause(json, record.cause);
  return {.key = std::string(record_prefix) + record.operation, .value = cloud::format_json(json)};
}

Result<Record> decode_record(std::string_view value) {
  const nlohmann::json json = cloud::parse_json(value);
  const auto kind = std::ranges::find(kind_names, cloud::json_text(json, "kind"));
  const nlohmann::json& references = cloud::json_member(json, "references");
  if (json_number(json, "f") != outbox_format || kind == kind_names.end() || !references.is_array()) {
    return unreadable_record();
  }
  Record record;
  for (const nlohmann::json& reference : references) {
    if (!reference.is_string()) return unreadable_record();
    record.references.push_back(reference.get<std::string>());
  }
  record.operation = cloud::json_text(json, "op");
  record.kind = static_cast<Kind>(kind - kind_names.begin());
  record.time = io::WallTime(io::Duration(static_cast<io::Duration::rep>(json_number(json, "ns"))));
  record.created = cloud::json_member(json, "created") == true;
  record.repository = cloud::json_text(json, "name");
  record.digest = cloud::json_text(json, "digest");
  record.media_type = cloud::json_text(json, "mediaType");
  record.manifest = cloud::json_text(json, "manifest");
  record.stored_size = json_number(json, "size");
  record.summary = read_summary(cloud::json_member(json, "summary"));
  record.cause = read_cause(json);
  return record;
}

meta::Put encode_progress(const Progress& progress, std::string_view operation) {
  nlohmann::json sinks = nlohmann::json::object();
  for (const auto& [id, position] : progress) sinks[id] = {{"key", position.key}, {"revision", position.revision}};
  const nlohmann::json json = {{"f", outbox_format}, {"op", std::string(operation)}, {"sinks", std::move(sinks)}};
  return {.key = std::string(progress_key), .value = cloud::format_json(json)};
}

Result<Progress> decode_progress(std::string_view value) {
  const nlohmann::json json = cloud::parse_json(value);
  const nlohmann::json& sinks = cloud::json_member(json, "sinks");
  if (json_number(json, "f") != outbox_format || !sinks.is_object()) return unreadable_record();
  Progress progress;
  for (auto sink = sinks.begin(); sink != sinks.end(); ++sink) {
    progress[sink.key()] = {.revision = json_number(*sink, "revision"), .key = cloud::json_text(*sink, "key")};
  }
  return progress;
}

}  // namespace hansa::events
