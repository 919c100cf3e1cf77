// The messages of the verbs blob.put_many and blob.get_many, which cluster/peer_dispatch.h lists. Members of different
// versions exchange them, so the field names and the limits must not change. Private to this module.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/byte_source.h"
#include "base/oci/digest.h"
#include "catalog/records/records.h"
#include "store/blob/store.h"

namespace hansa::cluster::wire {

// The limits of one request. Both members keep its blobs in memory.
inline constexpr std::size_t max_batch_blobs = 32;
inline constexpr std::uint64_t max_batch_bytes = 256 * 1024;

struct SizedBlob {
  oci::Digest digest;
  std::uint64_t size = 0;
};

std::string encode_blob_list(std::span<const SizedBlob> blobs);
// An element is empty if the blob was not stored.
std::string encode_receipts(std::span<const std::optional<blob::DurabilityReceipt>> receipts);
std::string encode_found(const std::vector<bool>& found);

// These fail with ErrorCode::invalid if the text is malformed, exceeds the limits or does not have `count` elements.
Result<std::vector<SizedBlob>> decode_blob_list(std::string_view text);
Result<std::vector<std::optional<catalog::ReplicaReceipt>>> decode_receipts(std::string_view text, std::size_t count);
Result<std::vector<bool>> decode_found(std::string_view text, std::size_t count);

// Returns a body that consists of `bytes`, or null if there are none.
std::shared_ptr<io::ByteSource> body_of(std::string bytes);
// Reads a body, which may be null, that consists of the contents of `blobs`. It does not check their digests. Fails
// with ErrorCode::invalid if the body has another length.
io::Task<Result<std::vector<std::string>>> read_contents(std::shared_ptr<io::ByteSource> body,
                                                         std::vector<SizedBlob> blobs);

}  // namespace hansa::cluster::wire
