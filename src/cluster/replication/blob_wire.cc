#include "cluster/replication/blob_wire.h"

#include "base/json.h"

namespace hansa::cluster::wire {
namespace {

Error malformed(std::string_view what) {
  return make_error(ErrorCode::invalid, Subject::request, "a peer sent a malformed " + std::string(what));
}

}  // namespace

std::string encode_receipt_arguments(const oci::Digest& digest) {
  return Json{{"digest", digest.text()}}.dump();
}

std::string encode_get_arguments(const oci::Digest& digest, std::uint64_t offset, const GetOptions& get) {
  Json json{{"digest", digest.text()}, {"offset", offset}};
  if (get.length != 0) json["length"] = get.length;
  if (get.repair) json["repair"] = true;
  return json.dump();
}

std::string encode_put_arguments(const oci::Digest& digest, std::uint64_t size) {
  return Json{{"digest", digest.text()}, {"size", size}}.dump();
}

std::string encode_receipt(const blob::DurabilityReceipt& receipt) {
  return Json{{"node", receipt.node}, {"disk", receipt.disk}, {"tick", receipt.tick}}.dump();
}

std::string encode_size(std::uint64_t size) {
  return Json{{"size", size}}.dump();
}

Result<BlobArguments> decode_arguments(std::string_view text) {
  const auto json = parse_json(text);
  const auto digest = find_json_string(json, "digest");
  if (!digest) return malformed("blob request");
  BlobArguments arguments;
  HANSA_TRY(arguments.digest, oci::Digest::parse(*digest));
  arguments.offset = json_number(json, "offset");
  arguments.size = json_number(json, "size");
  arguments.get.length = json_number(json, "length");
  arguments.get.repair = json_flag(json, "repair");
  return arguments;
}

Result<catalog::ReplicaReceipt> decode_receipt(std::string_view text) {
  const auto json = parse_json(text);
  auto node = find_json_string(json, "node");
  auto disk = find_json_string(json, "disk");
  const auto tick = find_json_number(json, "tick");
  if (!node || !disk || !tick) return malformed("receipt");
  return catalog::ReplicaReceipt{.node = *std::move(node), .disk = *std::move(disk), .tick = *tick};
}

Result<std::uint64_t> decode_size(std::string_view text) {
  const auto json = parse_json(text);
  const auto size = find_json_number(json, "size");
  if (!size) return malformed("blob response");
  return *size;
}

}  // namespace hansa::cluster::wire
