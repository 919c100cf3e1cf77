#include "catalog/records/mirror_records.h"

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
  return "pending/" + name.text() + ":";
}
std::string pending_tag(const oci::RepositoryName& name, const oci::Tag& tag) {
  return pending_tags_of(name) + tag.text();
}

}  // namespace keys

std::string encode(const IncompleteManifest& record) {
  json::Json out = json::begin(record);
  out["from"] = record.upstream;
  out["mt"] = record.media_type;
  out["body"] = record.body;  // A manifest that parses is valid UTF-8, so every byte is preserved.
  return json::text_of(out);
}

Result<IncompleteManifest> decode_incomplete(std::string_view value) {
  const auto read = [](json::Fields& fields, IncompleteManifest& record) -> Result<void> {
    fields.take("from", record.upstream);
    fields.take("mt", record.media_type);
    fields.take("body", record.body);
    return {};
  };
  return json::decoded<IncompleteManifest>("incomplete manifest", value, read);
}

std::string encode(const PendingTag& record) {
  json::Json out = json::begin(record);
  out["from"] = record.upstream;
  out["d"] = record.digest.text();
  out["replaces"] = record.replaces;
  return json::text_of(out);
}

Result<PendingTag> decode_pending_tag(std::string_view value) {
  const auto read = [](json::Fields& fields, PendingTag& record) -> Result<void> {
    fields.take("from", record.upstream);
    HANSA_TRY(record.digest, json::digest_of(fields.take_json("d")));
    fields.take("replaces", record.replaces);
    return {};
  };
  return json::decoded<PendingTag>("pending tag", value, read);
}

}  // namespace hansa::catalog
