// An *item* is a record that a standby copies. Its *value* is the part of the record that is equal at all sites, as a
// JSON object. The value is null if the record is absent or belongs to one site alone, as the content of a cache does.
//
// Thread safety: the functions keep no state. The errors and the thread rule of catalog::Snapshot apply.
#pragma once

#include <string>
#include <string_view>

#include "base/json_fields.h"
#include "catalog/query/snapshot.h"
#include "catalog/records/activity_records.h"
#include "catalog/records/record_kinds.h"

namespace hansa::sites {

using catalog::Shared;

Shared kind_of(std::string_view key);
constexpr bool is_access(Shared kind) {
  return kind != Shared::no && kind < Shared::manifest;
}
// These require that the kind of the key is shared.
std::string name_in(std::string_view key);        // The text after the prefix, such as "web/app:1".
std::string label_of(std::string_view key);       // A name for people, such as "robot web/ci".
std::string repository_in(std::string_view key);  // For a kind of access, it is name_in().
std::string namespace_in(std::string_view key);   // The first path component of repository_in().

// Returns the key under which a standby saves the primary's value of an identity, in the field "value". The saved value
// is needed because logins at the standby modify the identity's own record.
std::string primary_identity_key(std::string_view key);

struct Item {
  std::string key;
  Json value = nullptr;
  meta::Revision mod = 0;
  // Whether the record was created, and whether it was written, since this site's last promotion.
  bool created_in_term = false;
  bool changed_in_term = false;
  // The others are set only for tags and manifests.
  std::string record = {};  // The stored record, without the manifest's references and annotations.
  catalog::PushOrder order = {};
  meta::Revision written_at = 0;  // When the record got its value. The renewal of a manifest changes only `mod`.
  std::string cause = {};         // Of the last change (catalog::cause), or empty if that is unknown.
  catalog::Author author = {};
  bool had_other = false;  // The site once had the value that the other site has now, and has replaced or removed it.
  bool lost_other_in_term = false;  // It has last done so since its last promotion.
  bool deleted_in_term = false;     // A client has deleted the tag or its image since this site's last promotion.

  Shared kind() const { return kind_of(key); }
};

// Returns the value of a record with this text.
Result<Json> value_of(Shared kind, std::string_view stored);
Result<Json> read_value(catalog::Snapshot& view, const std::string& key);
// Returns empty text for null.
std::string hash_of(const Json& value);
// `other` is the hash of the other site's value, and `promoted_at` is Self::promoted_at.
Result<Item> read_item(catalog::Snapshot& view, const std::string& key, const std::string& other = {},
                       meta::Revision promoted_at = 0);

// The parts of the key of a tag or a manifest.
struct ImageKey {
  oci::RepositoryName repository;
  oci::Tag tag = {};
  oci::Digest digest = {};
};
// Fails with ErrorCode::invalid.
Result<ImageKey> parse_image_key(std::string_view key);

void for_fields(Is<Item> auto& item, auto field) {
  field("key", item.key);
  field("value", item.value);
  field.sparse("createdInTerm", item.created_in_term);
  field.sparse("changedInTerm", item.changed_in_term);
  field.sparse("record", item.record);
  field.sparse("order", item.order.revision);
  field.sparse("rank", item.order.rank);
  field.sparse("cause", item.cause);
  field.sparse("user", item.author.user);
  field.sparse("method", item.author.method);
  field.sparse("credential", item.author.credential);
  field.sparse("relayed", item.author.relayed);
  field.sparse("via", item.author.via);
  field.sparse("hadOther", item.had_other);
  field.sparse("lostOtherInTerm", item.lost_other_in_term);
  field.sparse("deletedInTerm", item.deleted_in_term);
}

}  // namespace hansa::sites
