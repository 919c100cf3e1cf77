#include "catalog/records/mirror_records.h"

#include "catalog/records/key_names.h"
#include "catalog/records/record_json.h"

namespace hansa::catalog {

namespace keys {

std::string incomplete_of(const oci::RepositoryName& name) {
  return std::string(incomplete_prefix) + name.text() + "@";
}
std::string incomplete(const oci::RepositoryName& name, const oci::Digest& digest) {
  return incomplete_of(name) + digest.text();
}
std::string pending_tags_of(const oci::RepositoryName& name) {
  return key_name::pending_tag + name.text() + ":";
}
std::string pending_tag(const oci::RepositoryName& name, const oci::Tag& tag) {
  return pending_tags_of(name) + tag.text();
}

}  // namespace keys

void for_fields(Is<IncompleteManifest> auto& record, auto field) {
  field("from", record.upstream);
  field("mt", record.media_type);
  field("body", record.body);  // A manifest that parses is valid UTF-8, so every byte is preserved.
}

constinit const Codec<IncompleteManifest> IncompleteManifest::codec =
    json::codec<IncompleteManifest>("incomplete manifest");

void for_fields(Is<PendingTag> auto& record, auto field) {
  field("from", record.upstream);
  field.required("d", record.digest);
  field("replaces", record.replaces);
}

constinit const Codec<PendingTag> PendingTag::codec = json::codec<PendingTag>("pending tag");

}  // namespace hansa::catalog
