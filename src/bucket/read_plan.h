// Divides reads of a blob into the requests that fetch them. Private to this module. All functions are pure.
#pragma once

#include <cstdint>
#include <vector>

#include "base/bytes.h"
#include "bucket/object.h"

namespace hansa::bucket {

// The most bytes of one request. One connection to a bucket is slow, so a layer needs many of them. At this size the
// transfer still takes longer than the wait for its first byte.
inline constexpr std::uint64_t segment_size = 2 * MiB;
// Two spans with at most this many bytes between them share a request.
inline constexpr std::uint64_t max_bridged_gap = 128 * KiB;

// Returns requests that cover `spans` of a blob of `size` bytes, in the order of the spans. Each has whole chunks and
// at most segment_size bytes. The spans may be empty or reach past the end.
std::vector<Span> plan_requests(const std::vector<Span>& spans, std::uint64_t size);

// Returns true if the whole blob should be cached, once ranges of `requested` bytes in total were asked for. Clients
// that download it in pieces then share one transfer, whereas a probe or the read of one file evicts nothing.
bool is_worth_filling(std::uint64_t requested, std::uint64_t size);

}  // namespace hansa::bucket
