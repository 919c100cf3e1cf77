// The body of the response to a blob GET, which store nodes and cache nodes build in the same way.
#pragma once

#include <cstdint>
#include <limits>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "net/http/protocol/message.h"
#include "net/http/protocol/range.h"
#include "registry/registry.h"
#include "store/blob/store.h"

namespace hansa::api::distribution {

// A cache node adds this field to a GET, and is then never redirected. The field grants nothing.
inline constexpr std::string_view blob_header = "Hansa-Blob";
inline constexpr std::string_view blob_inline = "inline";  // Asks for the content.
// Asks only for the decision. If the request would succeed, the status is 204 and the response has blob_size_header,
// blob_repository_header, and blob_stored or blob_arriving in blob_header. A manifest is still sent as content.
inline constexpr std::string_view blob_check = "check";
inline constexpr std::string_view blob_size_header = "Hansa-Blob-Size";
inline constexpr std::string_view blob_repository_header = "Hansa-Blob-Repository";
// The auth::MirrorHints::registry that the decision has used, percent-encoded. Absent if that is empty.
inline constexpr std::string_view blob_registry_header = "Hansa-Blob-Registry";
inline constexpr std::string_view blob_stored = "stored";
// An upstream claims to have the blob, but its bytes are not verified yet. The client must get only those bytes, and
// not a copy that came from another repository.
inline constexpr std::string_view blob_arriving = "arriving";

// Returns the ranges that the fields of a request ask for.
http::Ranges ranges_of(const http::Headers& headers, const registry::BlobHead& head);

http::Body body_of(const std::shared_ptr<blob::BlobReader>& reader, std::uint64_t offset, std::uint64_t length);

// Completes a response of status 200 with the content, or with the ranges that `request` asks for (RFC 9110, section
// 14). Fails with ErrorCode::invalid if there are too many ranges.
Result<http::Response> with_content(http::Response response, const http::Headers& request,
                                    const registry::BlobContent& content);

// The part of a blob that a request asks for, computed before the blob's size is known. The registry uses it to choose
// the member that serves the request, and to decide whether a partly fetched blob may be streamed.

struct PullSpan {
  std::uint64_t offset = 0;
  std::uint64_t length = std::numeric_limits<std::uint64_t>::max();  // The default extends to the end of the blob.
  bool operator==(const PullSpan&) const = default;
};

// Returns the span for the value of a Range header. The span reaches the end of the blob only if the response ends with
// the blob's last bytes. Unverified bytes may be sent only in such a response, because its last bytes are withheld
// until the digest is verified (P4).
PullSpan span_of(std::string_view range);

// Returns false if an If-Range header turns the request into one for the whole blob.
bool range_applies(const http::Headers& headers, const oci::Digest& digest);

// Returns N if the value of a Range header is "bytes=-N", and otherwise 0.
std::uint64_t suffix_of(std::string_view range);

// Returns the value of BlobPull::further for the value of a Range header. It leaves out ranges of the form "-N".
std::vector<std::pair<std::uint64_t, std::uint64_t>> further_ranges_of(std::string_view range);

}  // namespace hansa::api::distribution
