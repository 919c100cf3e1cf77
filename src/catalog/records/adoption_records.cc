#include "catalog/records/adoption_records.h"

#include "catalog/records/key_names.h"
#include "catalog/records/object_records.h"
#include "catalog/records/record_json.h"

namespace hansa::catalog {

std::string keys::adoption(std::string_view store) {
  return in_store(adoptions, store);
}
std::string keys::adopted(std::string_view store, const oci::RepositoryName& name) {
  return in_store(key_name::adopted, store) + name.text();
}

void for_fields(Is<AdoptionRecord> auto& record, auto field) {
  bool complete = record.state != AdoptionState::running;
  bool released = record.state == AdoptionState::released;
  field("complete", complete);
  field("released", released);
  if constexpr (field.reads) {
    if (complete) record.state = released ? AdoptionState::released : AdoptionState::complete;
  }
}

constinit const Codec<AdoptionRecord> AdoptionRecord::codec = json::codec<AdoptionRecord>("adoption");

void for_fields(Is<AdoptedRecord> auto& record, auto field) {
  field("index", record.index_version);
  field("problems", record.problems);
}

constinit const Codec<AdoptedRecord> AdoptedRecord::codec = json::codec<AdoptedRecord>("adopted repository");

}  // namespace hansa::catalog
