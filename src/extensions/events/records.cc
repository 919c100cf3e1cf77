#include "extensions/events/records.h"

#include <algorithm>
#include <span>

#include "base/json_fields.h"
#include "extensions/events/event_json.h"

namespace hansa::events {

// The kind, the time, the references, the summary and the cause have rules of their own.
void for_fields(Is<Record> auto& record, auto field) {
  field("op", record.operation);
  field("name", record.repository);
  field("digest", record.digest);
  field("mediaType", record.media_type);
  field.sparse("created", record.created);
  field.sparse("manifest", record.manifest);
  field.sparse("size", record.stored_size);
}

void for_fields(Is<Position> auto& position, auto field) {
  field("key", position.key);
  field("revision", position.revision);
}

namespace {

constexpr std::uint64_t outbox_format = 1;
constexpr std::string_view creation_type = event_types.back();
constexpr auto kind_names = std::span(event_types).first<event_types.size() - 1>();

Error unreadable_record() {
  return make_error(ErrorCode::corrupt, "a record of the outbox is malformed or was written by a newer version");
}

Cause read_cause(const Json& json) {
  const Json& request = json_member(json, "request");
  return {.actor = json_text(json_member(json, "actor"), "name"),
          .address = json_text(request, "addr"),
          .method = json_text(request, "method"),
          .user_agent = json_text(request, "useragent")};
}

}  // namespace

std::string_view to_string(Kind kind) {
  return event_types.at(static_cast<std::size_t>(kind));
}

std::size_t Record::count_events(const EventFilter& filter) const {
  if (!filter.selects_repository(repository)) return 0;
  return (filter.selects_type(to_string(kind)) ? references.size() : 0) +
         (created && filter.selects_type(creation_type) ? 1 : 0);
}

std::string_view Record::type_of(std::size_t index) const {
  return created && index == 0 ? creation_type : to_string(kind);
}

meta::Put encode_record(const Record& record) {
  Json json = with_fields({{"f", outbox_format},
                           {"kind", std::string(to_string(record.kind))},
                           {"ns", record.time.time_since_epoch().count()},
                           {"references", record.references}},
                          record);
  if (record.kind == Kind::scanned) json["summary"] = json_of(record.summary);
  add_cause(json, record.cause);
  return {.key = std::string(record_prefix) + record.operation, .value = format_json(json)};
}

Result<Record> decode_record(std::string_view value) {
  const Json json = parse_json(value);
  const auto kind = std::ranges::find(kind_names, json_text(json, "kind"));
  Record record;
  if (json_number(json, "f") != outbox_format || kind == kind_names.end() ||
      !read_json(json_member(json, "references"), record.references, Strictness::typed) ||
      !read_fields(json, record, Strictness::lenient)) {
    return unreadable_record();
  }
  record.kind = static_cast<Kind>(kind - kind_names.begin());
  record.time = io::WallTime(io::Duration(static_cast<io::Duration::rep>(json_number(json, "ns"))));
  read_json(json_member(json, "summary"), record.summary, Strictness::lenient);
  record.cause = read_cause(json);
  return record;
}

meta::Put encode_progress(const Progress& progress, std::string_view operation) {
  const Json json = {{"f", outbox_format}, {"op", std::string(operation)}, {"sinks", json_of(progress)}};
  return {.key = std::string(progress_key), .value = format_json(json)};
}

Result<Progress> decode_progress(std::string_view value) {
  const Json json = parse_json(value);
  Progress progress;
  if (json_number(json, "f") != outbox_format || !read_json(json_member(json, "sinks"), progress, Strictness::lenient))
    return unreadable_record();
  return progress;
}

}  // namespace hansa::events
