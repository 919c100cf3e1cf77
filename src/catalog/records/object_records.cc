#include "catalog/records/object_records.h"

#include "catalog/records/record_json.h"

namespace hansa::catalog {
namespace {

constexpr std::string_view escaped_slash = "%2F";
constexpr std::string_view escaped_percent = "%25";

}  // namespace

namespace keys {

std::string in_store(std::string_view prefix, std::string_view store) {
  std::string key(prefix);
  for (const char c : store) {
    if (c == '/' || c == '%') {
      key.append(c == '/' ? escaped_slash : escaped_percent);
    } else {
      key.push_back(c);
    }
  }
  key.push_back('/');
  return key;
}
std::string object(std::string_view store, const oci::Digest& digest) {
  return in_store(objects, store) + digest.text();
}
std::string damaged_object(std::string_view store, const oci::Digest& digest) {
  return in_store(key_name::damaged_object, store) + digest.text();
}
std::string trash(std::string_view store, std::string_view object_key) {
  return in_store(trashed, store).append(object_key);
}

}  // namespace keys

Result<StoreKey> split_store_key(std::string_view key) {
  const std::size_t first = key.find('/');
  const std::size_t second = first == std::string_view::npos ? first : key.find('/', first + 1);
  if (second == std::string_view::npos) return json::damaged(key, "its key names no store");
  StoreKey parts{{}, std::string(key.substr(second + 1))};
  for (std::string_view name = key.substr(first + 1, second - first - 1); !name.empty();) {
    const bool slash = name.starts_with(escaped_slash);
    parts.store.push_back(slash ? '/' : name.front());
    name.remove_prefix(slash || name.starts_with(escaped_percent) ? escaped_slash.size() : 1);
  }
  return parts;
}

void for_fields(Is<BucketObject> auto& object, auto field) {
  field("key", object.key);
  field("size", object.size);
  field.sparse("tick", object.tick);
  field.sparse("adopted", object.adopted);
  field.sparse("sums", object.checksums);
}

void for_fields(Is<ObjectRecord> auto& record, auto field) {
  field.sparse("damaged", record.damaged);
  for_fields(record.object, field);
}

static Result<void> check_stored_object(const ObjectRecord& record) {
  if (record.object.key.empty()) return json::damaged("object", "it has no key");
  return {};
}

constinit const Codec<ObjectRecord> ObjectRecord::codec = json::codec<ObjectRecord, check_stored_object>("object");

void for_fields(Is<TrashRecord> auto& record, auto field) {
  field.required("d", record.digest);
  field.sparse("deleted", record.deleted);
  for_fields(record.object, field);
}

static Result<void> check_stored_trash(const TrashRecord& record) {
  if (record.object.key.empty()) return json::damaged("object", "it has no key");
  return {};
}

constinit const Codec<TrashRecord> TrashRecord::codec = json::codec<TrashRecord, check_stored_trash>("trash");

void for_fields(Is<HorizonRecord> auto& record, auto field) {
  field("tick", record.tick);
}

constinit const Codec<HorizonRecord> HorizonRecord::codec = json::codec<HorizonRecord>("horizon");

}  // namespace hansa::catalog
