#include "cluster/replication/blob_wire.h"

#include <nlohmann/json.hpp>

#include "cluster/json_fields.h"

namespace hansa::cluster::wire {
namespace {

Error malformed(std::string_view what) {
  return make_error(ErrorCode::invalid, Subject::request, "a peer sent a malformed " + std::string(what));
}

// Returns a discarded value unless `text` is a JSON object.
nlohmann::json parse_object(std::string_view text) {
  auto json = nlohmann::json::parse(text, nullptr, false);
  return json.is_object() ? json : nlohmann::json(nlohmann::json::value_t::discarded);
}

}  // namespace

std::string encode_receipt_arguments(const oci::Digest& digest) {
  return nlohmann::json{{"digest", digest.text()}}.dump();
}

std::string encode_get_arguments(const oci::Digest& digest, std::uint64_t offset, const GetOptions& get) {
  nlohmann::json json{
      {"digest", digest.text()}, {"offset", offset}, {"background", get.background}, {"distance", get.distance}};
  if (get.length != 0) json["length"] = get.length;
  return json.dump();
}

std::string encode_put_arguments(const oci::Digest& digest, std::uint64_t size) {
  return nlohmann::json{{"digest", digest.text()}, {"size", size}}.dump();
}

std::string encode_receipt(const blob::DurabilityReceipt& receipt) {
  return nlohmann::json{{"node", receipt.node}, {"disk", receipt.disk}, {"tick", receipt.tick}}.dump();
}

std::string encode_size(std::uint64_t size, std::uint64_t distance) {
  return nlohmann::json{{"size", size}, {"distance", distance}}.dump();
}

Result<BlobArguments> decode_arguments(std::string_view text) {
  const auto json = parse_object(text);
  const auto digest = json.is_discarded() ? std::nullopt : text_in(json, "digest");
  if (!digest) return malformed("blob request");
  BlobArguments arguments;
  HANSA_TRY(arguments.digest, oci::Digest::parse(*digest));
  arguments.offset = number_in(json, "offset").value_or(0);
  arguments.size = number_in(json, "size").value_or(0);
  arguments.get.distance = number_in(json, "distance").value_or(0);
  arguments.get.length = number_in(json, "length").value_or(0);
  arguments.get.background = flag_in(json, "background");
  return arguments;
}

Result<catalog::ReplicaReceipt> decode_receipt(std::string_view text) {
  const auto json = parse_object(text);
  if (json.is_discarded()) return malformed("receipt");
  auto node = text_in(json, "node");
  auto disk = text_in(json, "disk");
  const auto tick = number_in(json, "tick");
  if (!node || !disk || !tick) return malformed("receipt");
  return catalog::ReplicaReceipt{.node = *std::move(node), .disk = *std::move(disk), .tick = *tick};
}

Result<std::uint64_t> decode_size(std::string_view text) {
  const auto json = parse_object(text);
  const auto size = json.is_discarded() ? std::nullopt : number_in(json, "size");
  if (!size) return malformed("blob response");
  return *size;
}

std::uint64_t decode_distance(std::string_view text) {
  const auto json = parse_object(text);
  return json.is_discarded() ? 0 : number_in(json, "distance").value_or(0);
}

}  // namespace hansa::cluster::wire
