#include "catalog/records/adoption_records.h"

#include "catalog/records/object_records.h"
#include "catalog/records/record_json.h"

namespace hansa::catalog {

std::string keys::adoption(std::string_view store) {
  return in_store(adoptions, store);
}
std::string keys::adopted(std::string_view store, const oci::RepositoryName& name) {
  return in_store("adopted/", store) + name.text();
}

std::string encode(const AdoptionRecord& record) {
  json::Json out = json::begin(record);
  out["complete"] = record.state != AdoptionState::running;
  out["released"] = record.state == AdoptionState::released;
  return json::text_of(out);
}

Result<AdoptionRecord> decode_adoption(std::string_view value) {
  return json::decoded<AdoptionRecord>("adoption", value, [](json::Fields& fields, AdoptionRecord& record) {
    bool complete = false;
    bool released = false;
    fields.take("complete", complete);
    fields.take("released", released);
    if (complete) record.state = released ? AdoptionState::released : AdoptionState::complete;
    return Result<void>();
  });
}

std::string encode(const AdoptedRecord& record) {
  json::Json out = json::begin(record);
  out["index"] = record.index_version;
  out["problems"] = record.problems;
  return json::text_of(out);
}

Result<AdoptedRecord> decode_adopted(std::string_view value) {
  return json::decoded<AdoptedRecord>("adopted repository", value, [](json::Fields& fields, AdoptedRecord& record) {
    fields.take("index", record.index_version);
    fields.take("problems", record.problems);
    return Result<void>();
  });
}

}  // namespace hansa::catalog
