// Serves ranges of a blob straight from the upstream. A range cannot be checked against the digest, so this is an
// exception to the rule that clients get only verified bytes (P4, ADR 63).
//
// Thread safety: the reader must be used on the executor that opened it, by one caller at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "extensions/mirror/blobs/owners.h"
#include "store/blob/store.h"

namespace hansa::mirror {

// The most spans that are fetched for one request of a client. They are fetched one after another, so each costs a
// round trip.
inline constexpr std::size_t max_forwarded_spans = 32;
// A pull that needs more requests to the upstream waits for the whole blob instead. Ranges are served in the client's
// order, and each step backwards takes another request.
inline constexpr std::size_t max_forwarded_requests = max_forwarded_spans + 8;
inline constexpr std::uint64_t free_gap_bytes = 16 * KiB;  // A gap up to this size costs less than a request.

// The bytes from `begin` up to, but not including, `end`.
struct Span {
  std::uint64_t begin = 0;
  std::uint64_t end = 0;
  auto operator<=>(const Span&) const = default;
};

// Returns true if `pull` asks for a part of the blob. A range without an end does not count: it resumes a download,
// which the mirror streams and verifies.
bool is_partial_pull(const registry::BlobPull& pull, std::uint64_t size);

// Returns what to request from the upstream for the ranges of `pull`: at most max_forwarded_spans disjoint spans in
// ascending order. The smallest gaps between the ranges are fetched too.
std::vector<Span> spans_to_forward(const registry::BlobPull& pull, std::uint64_t size);

// Returns how many requests to the upstream the ranges of `pull` take.
std::size_t requests_to_forward(const registry::BlobPull& pull, std::uint64_t size);

// Returns a reader of the ranges of `pull` once the upstream has answered the first request. That and the reads fail
// with the errors of upstream::Client, and with ErrorCode::invalid if the upstream states another size.
// REQUIRES: `request.size` is set.
io::Task<Result<std::shared_ptr<blob::BlobReader>>> open_forwarded(Context& context, BlobRequest request,
                                                                   registry::BlobPull pull);

}  // namespace hansa::mirror
