#include "bucket/read_plan.h"

#include <algorithm>

#include "store/blob/disk/sidecar.h"

namespace hansa::bucket {

std::vector<Span> plan_requests(const std::vector<Span>& spans, std::uint64_t size) {
  std::vector<Span> merged;
  for (const Span span : spans) {
    if (span.offset >= std::min(span.end, size)) continue;
    const Span chunks{.offset = span.offset - span.offset % blob::chunk_size,
                      .end = std::min(size, blob::disk::chunk_count(std::min(span.end, size)) * blob::chunk_size)};
    if (!merged.empty() && chunks.offset >= merged.back().offset &&
        chunks.offset <= merged.back().end + max_bridged_gap) {
      merged.back().end = std::max(merged.back().end, chunks.end);
    } else {
      merged.push_back(chunks);
    }
  }
  std::vector<Span> requests;
  for (const Span span : merged) {
    for (std::uint64_t at = span.offset; at < span.end; at += segment_size) {
      requests.push_back({.offset = at, .end = std::min(span.end, at + segment_size)});
    }
  }
  return requests;
}

bool is_worth_filling(std::uint64_t requested, std::uint64_t size) {
  // What a node reads before it starts to fill is read twice, so that must be a small share of the blob.
  constexpr std::uint64_t share_divisor = 40;
  return requested >= std::clamp<std::uint64_t>(size / share_divisor, 512 * KiB, 8 * MiB);
}

}  // namespace hansa::bucket
