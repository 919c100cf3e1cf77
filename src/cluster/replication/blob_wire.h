// Encodes and decodes the JSON arguments and results of the blob verbs, which cluster/peer_dispatch.h lists. Members of
// different versions exchange these messages, so the field names must not change. Private to this module.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/oci/digest.h"
#include "catalog/records/records.h"
#include "store/blob/store.h"

namespace hansa::cluster::wire {

// A blob.get of this length at offset 0 asks whether the peer has a replica, so the peer examines its file first.
inline constexpr std::uint64_t probe_length = 1;

struct GetOptions {
  // The peer need not send more than this many bytes. 0 means up to the end.
  std::uint64_t length = 0;
  // No client waits for the bytes, so pulls go first on a paced link.
  bool repair = false;
};

// The arguments of any blob verb. Fields that the verb does not have keep their defaults.
struct BlobArguments {
  oci::Digest digest;
  std::uint64_t offset = 0;
  std::uint64_t size = 0;
  GetOptions get;
};

std::string encode_receipt_arguments(const oci::Digest& digest);
std::string encode_get_arguments(const oci::Digest& digest, std::uint64_t offset, const GetOptions& get);
std::string encode_put_arguments(const oci::Digest& digest, std::uint64_t size);
std::string encode_receipt(const blob::DurabilityReceipt& receipt);
std::string encode_size(std::uint64_t size);

// These fail with ErrorCode::invalid if the text is malformed.
Result<BlobArguments> decode_arguments(std::string_view text);
Result<catalog::ReplicaReceipt> decode_receipt(std::string_view text);
Result<std::uint64_t> decode_size(std::string_view text);

}  // namespace hansa::cluster::wire
