#include "catalog/records/object_records.h"

#include "catalog/records/record_json.h"

namespace hansa::catalog {
namespace {

constexpr std::string_view escaped_slash = "%2F";
constexpr std::string_view escaped_percent = "%25";

void write_object(const BucketObject& object, json::Json& out) {
  out["key"] = object.key;
  out["size"] = object.size;
  if (object.tick != 0) out["tick"] = object.tick;
  if (object.adopted) out["adopted"] = true;
  if (!object.checksums.empty()) out["sums"] = object.checksums;
}

Result<void> read_object(json::Fields& fields, BucketObject& object) {
  fields.take("key", object.key);
  fields.take("size", object.size);
  fields.take("tick", object.tick);
  fields.take("adopted", object.adopted);
  fields.take("sums", object.checksums);
  if (object.key.empty()) return json::damaged("object", "it has no key");
  return {};
}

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

std::string encode(const ObjectRecord& record) {
  json::Json out = json::begin(record);
  write_object(record.object, out);
  if (record.damaged) out["damaged"] = true;
  return json::text_of(out);
}

Result<ObjectRecord> decode_object(std::string_view value) {
  return json::decoded<ObjectRecord>("object", value, [](json::Fields& fields, ObjectRecord& record) {
    fields.take("damaged", record.damaged);
    return read_object(fields, record.object);
  });
}

std::string encode(const TrashRecord& record) {
  json::Json out = json::begin(record);
  out["d"] = record.digest.text();
  write_object(record.object, out);
  if (record.deleted) out["deleted"] = true;
  return json::text_of(out);
}

Result<TrashRecord> decode_trash(std::string_view value) {
  return json::decoded<TrashRecord>("trash", value, [](json::Fields& fields, TrashRecord& record) -> Result<void> {
    HANSA_TRY(record.digest, json::digest_of(fields.take_json("d")));
    fields.take("deleted", record.deleted);
    return read_object(fields, record.object);
  });
}

std::string encode(const HorizonRecord& record) {
  json::Json out = json::begin(record);
  out["tick"] = record.tick;
  return json::text_of(out);
}

Result<HorizonRecord> decode_horizon(std::string_view value) {
  return json::decoded<HorizonRecord>("horizon", value, [](json::Fields& fields, HorizonRecord& record) {
    fields.take("tick", record.tick);
    return Result<void>();
  });
}

}  // namespace hansa::catalog
