#include "cluster/replication/small_blob_wire.h"

#include <utility>

#include "base/json.h"

namespace hansa::cluster::wire {
namespace {

class OwnedBytes final : public io::ByteSource {
 public:
  explicit OwnedBytes(std::string bytes) : bytes_(std::move(bytes)), source_(as_bytes(bytes_)) {}
  io::Task<Result<std::size_t>> read(Bytes out) override { return source_.read(out); }

 private:
  const std::string bytes_;
  io::MemorySource source_;
};

Error malformed_batch() {
  return make_error(ErrorCode::invalid, Subject::request, "a peer sent a malformed batch of blobs");
}

std::string object_with(const char* name, Json array) {
  auto json = Json::object();
  json[name] = std::move(array);
  return json.dump();
}

// Returns the array in the field `name` of the JSON object `text`.
Result<Json> array_in(std::string_view text, const char* name) {
  auto json = parse_json(text);
  if (!json.is_object() || !json[name].is_array() || json[name].size() > max_batch_blobs) return malformed_batch();
  return std::move(json[name]);
}

}  // namespace

std::string encode_blob_list(std::span<const SizedBlob> blobs) {
  auto list = Json::array();
  for (const SizedBlob& blob : blobs) list.push_back({{"digest", blob.digest.text()}, {"size", blob.size}});
  return object_with("blobs", std::move(list));
}

std::string encode_receipts(std::span<const std::optional<blob::DurabilityReceipt>> receipts) {
  auto list = Json::array();
  for (const auto& receipt : receipts) {
    list.push_back(receipt ? Json{{"node", receipt->node}, {"disk", receipt->disk}, {"tick", receipt->tick}} : Json());
  }
  return object_with("receipts", std::move(list));
}

std::string encode_found(const std::vector<bool>& found) {
  return object_with("found", found);
}

Result<std::vector<SizedBlob>> decode_blob_list(std::string_view text) {
  HANSA_TRY(const auto list, array_in(text, "blobs"));
  std::vector<SizedBlob> blobs;
  std::uint64_t remaining = max_batch_bytes;
  for (const auto& entry : list) {
    const auto name = find_json_string(entry, "digest");
    const auto size = find_json_number(entry, "size");
    if (!name || !size || *size > remaining) return malformed_batch();
    remaining -= *size;
    HANSA_TRY(auto digest, oci::Digest::parse(*name));
    blobs.push_back({.digest = std::move(digest), .size = *size});
  }
  return blobs;
}

Result<std::vector<std::optional<catalog::ReplicaReceipt>>> decode_receipts(std::string_view text, std::size_t count) {
  HANSA_TRY(const auto list, array_in(text, "receipts"));
  if (list.size() != count) return malformed_batch();
  std::vector<std::optional<catalog::ReplicaReceipt>> receipts;
  for (const auto& entry : list) {
    auto& receipt = receipts.emplace_back();
    if (!entry.is_object()) continue;
    auto node = find_json_string(entry, "node");
    auto disk = find_json_string(entry, "disk");
    const auto tick = find_json_number(entry, "tick");
    if (!node || !disk || !tick) return malformed_batch();
    receipt = {.node = *std::move(node), .disk = *std::move(disk), .tick = *tick};
  }
  return receipts;
}

Result<std::vector<bool>> decode_found(std::string_view text, std::size_t count) {
  HANSA_TRY(const auto list, array_in(text, "found"));
  if (list.size() != count) return malformed_batch();
  std::vector<bool> found;
  for (const auto& entry : list) found.push_back(entry.is_boolean() && entry.get<bool>());
  return found;
}

std::shared_ptr<io::ByteSource> body_of(std::string bytes) {
  if (bytes.empty()) return nullptr;
  return std::make_shared<OwnedBytes>(std::move(bytes));
}

io::Task<Result<std::vector<std::string>>> read_contents(std::shared_ptr<io::ByteSource> body,
                                                         std::vector<SizedBlob> blobs) {
  std::size_t expected = 0;
  for (const SizedBlob& blob : blobs) expected += blob.size;
  // With one more byte, the loop sees the end of the body, without which the connection could not be used again.
  std::string bytes(expected + 1, '\0');
  std::size_t length = 0;
  while (body != nullptr && length < bytes.size()) {
    HANSA_CO_TRY(const std::size_t got, co_await body->read(std::as_writable_bytes(std::span(bytes)).subspan(length)));
    if (got == 0) break;
    length += got;
  }
  if (length != expected) co_return malformed_batch();
  std::vector<std::string> contents;
  std::size_t offset = 0;
  for (const SizedBlob& blob : blobs) {
    contents.push_back(bytes.substr(offset, blob.size));
    offset += blob.size;
  }
  co_return contents;
}

}  // namespace hansa::cluster::wire
