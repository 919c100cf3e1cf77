#include "extensions/events/cloud_event.h"

#include <fmt/core.h>

#include "base/bytes.h"
#include "base/crypto/digest.h"
#include "base/json.h"
#include "extensions/events/event_json.h"
#include "net/cloud/timestamp.h"

namespace hansa::events {
namespace {

// Operation ids are random, so the result is a random UUID (RFC 9562, section 5.4) that every node can compute.
std::string event_id(const std::string& operation, std::size_t index) {
  const std::string hash = crypto::sha256(fmt::format("{}/{}", operation, index));
  const std::string hex = hex_encode(as_bytes(hash));
  return hex.substr(0, 8) + "-" + hex.substr(8, 4) + "-4" + hex.substr(13, 3) + "-8" + hex.substr(17, 3) + "-" +
         hex.substr(20, 12);
}

}  // namespace

CloudEvent make_event(const Record& record, std::size_t index, const Producer& producer) {
  const bool is_creation = record.created && index == 0;
  Json data = {{"name", record.repository}};
  add_cause(data, record.cause);
  if (!is_creation) {
    data["reference"] = record.references.at(record.created ? index - 1 : index);
    data["digest"] = record.digest;
    data["mediaType"] = record.media_type;
    if (record.kind == Kind::updated || record.kind == Kind::lint_failed) data["manifest"] = record.manifest;
    if (record.kind == Kind::scanned) data["summary"] = json_of(record.summary);
  }
  return {.id = event_id(record.operation, index),
          .source = producer.source,
          .type = producer.type_prefix + "." + std::string(record.type_of(index)),
          .time = cloud::format_rfc3339_nano(record.time),
          .data = format_json(data)};
}

std::string format_structured(const CloudEvent& event) {
  std::string text = format_json({{"specversion", std::string(cloud_events_version)},
                                  {"id", event.id},
                                  {"source", event.source},
                                  {"type", event.type},
                                  {"datacontenttype", std::string(data_content_type)},
                                  {"time", event.time}});
  text.insert(text.size() - 1, ",\"data\":" + event.data);  // Parsing the data again could take milliseconds.
  return text;
}

}  // namespace hansa::events
