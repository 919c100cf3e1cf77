#include "host/api/distribution/pull_span.h"

#include "net/http/protocol/range.h"

namespace hansa::api::distribution {

namespace {

constexpr std::uint64_t any_size = 1ULL << 60;

}  // namespace

PullSpan span_of(std::string_view range) {
  const http::Ranges ranges = http::parse_ranges(range, any_size);
  if (ranges.outcome != http::RangeOutcome::ranges) return {};
  const auto& first = ranges.list.front();
  if (first.offset < any_size / 2) return {.offset = first.offset, .length = first.length};
  // The first range is a suffix or starts past the end. If more ranges follow, they may not reach the end.
  if (ranges.list.size() > 1) return {.offset = 0, .length = 1};
  return {};
}

std::uint64_t suffix_of(std::string_view range) {
  const http::Ranges ranges = http::parse_ranges(range, any_size);
  if (ranges.outcome != http::RangeOutcome::ranges || ranges.list.size() != 1) return 0;
  return ranges.list.front().offset < any_size / 2 ? 0 : ranges.list.front().length;
}

}  // namespace hansa::api::distribution
