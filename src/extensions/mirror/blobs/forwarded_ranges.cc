#include "extensions/mirror/blobs/forwarded_ranges.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>
#include <utility>

namespace hansa::mirror {
namespace {

std::uint64_t first_offset(const registry::BlobPull& pull, std::uint64_t size) {
  return pull.suffix != 0 ? size - std::min(size, pull.suffix) : pull.offset;
}

// Expects ascending, disjoint spans. Closes all gaps but the widest ones.
std::vector<Span> close_gaps(const std::vector<Span>& spans) {
  std::vector<std::pair<std::uint64_t, std::size_t>> gaps;  // The size, and the index of the span after it.
  for (std::size_t i = 1; i < spans.size(); ++i) gaps.emplace_back(spans[i].begin - spans[i - 1].end, i);
  std::ranges::sort(gaps, std::greater());
  gaps.resize(std::min(gaps.size(), max_forwarded_spans - 1));
  std::vector<bool> starts(spans.size());
  for (const auto& [bytes, index] : gaps) starts[index] = bytes > free_gap_bytes;
  std::vector<Span> joined_spans;
  for (std::size_t i = 0; i < spans.size(); ++i) {
    if (i == 0 || starts[i]) joined_spans.push_back(spans[i]);
    joined_spans.back().end = spans[i].end;
  }
  return joined_spans;
}

// An offset outside the spans belongs to a range of the form "-N" among several, which reaches the end.
std::uint64_t end_of_request(const std::vector<Span>& spans, std::uint64_t offset, std::uint64_t size) {
  const auto span = std::ranges::upper_bound(spans, offset, {}, &Span::end);
  return span != spans.end() && span->begin <= offset ? span->end : size;
}

class ForwardedReader final : public blob::BlobReader {
 public:
  ForwardedReader(Context& context, BlobRequest request, std::vector<Span> spans)
      : context_(context), request_(std::move(request)), spans_(std::move(spans)) {}

  std::uint64_t size() const override { return *request_.size; }
  io::Task<Result<void>> verify(std::uint64_t, std::uint64_t) override { co_return {}; }
  bool is_verified(std::uint64_t, std::uint64_t) const override { return false; }
  int descriptor() const override { return -1; }
  bool is_partial() const override { return true; }

  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override {
    if (offset >= size() || out.empty()) co_return std::size_t{0};
    if (offset < unread_.begin || offset >= unread_.end) HANSA_CO_RETURN_IF_ERROR(co_await open_at(offset));
    while (unread_.begin < offset) HANSA_CO_RETURN_IF_ERROR(co_await read_up_to(offset, out));
    co_return co_await read_up_to(unread_.end, out);
  }

  io::Task<Result<void>> open_at(std::uint64_t offset) {
    body_.reset();  // It may hold the last range that the upstream's client allows at a time.
    unread_ = {};
    const std::uint64_t end = end_of_request(spans_, offset, size());
    const MirroredRepository& target = request_.target;
    HANSA_CO_TRY(auto download,
                 co_await target.client().open_range(target.source, request_.digest, offset, end - offset));
    if (download.size.value_or(size()) != size()) {
      co_return make_error(ErrorCode::invalid, Subject::blob,
                           fmt::format("blob {} has {} bytes at the upstream {}, not the expected {}",
                                       request_.digest.text(), *download.size, target.name(), size()));
    }
    body_ = std::move(download.body);
    unread_ = {offset, end};
    co_return {};
  }

 private:
  io::Task<Result<std::size_t>> read_up_to(std::uint64_t end, Bytes out) {
    const auto wanted = static_cast<std::size_t>(std::min<std::uint64_t>(out.size(), end - unread_.begin));
    HANSA_CO_TRY(const std::size_t count, co_await body_->read(out.first(wanted)));
    if (count == 0) co_return make_error(ErrorCode::disconnected, Subject::blob, "a forwarded range ended early");
    context_.count(request_.target.name(), &Counters::fetched_bytes, count);
    unread_.begin += count;
    co_return count;
  }

  Context& context_;
  const BlobRequest request_;  // Its upstream must outlive body_.
  const std::vector<Span> spans_;
  std::shared_ptr<io::ByteSource> body_;
  Span unread_;  // What body_ has still to deliver.
};

}  // namespace

bool is_partial_pull(const registry::BlobPull& pull, std::uint64_t size) {
  if (!pull.further.empty()) return true;
  if (pull.suffix != 0) return pull.suffix < size;
  return pull.length != 0 && pull.length < size;
}

std::vector<Span> spans_to_forward(const registry::BlobPull& pull, std::uint64_t size) {
  auto ranges = pull.further;
  ranges.emplace_back(first_offset(pull, size), pull.length);
  std::ranges::sort(ranges);
  std::vector<Span> spans;
  for (const auto& [offset, length] : ranges) {
    if (offset >= size) break;
    const std::uint64_t end = offset + std::min(length, size - offset);
    if (spans.empty() || offset > spans.back().end) spans.push_back({offset, end});
    spans.back().end = std::max(spans.back().end, end);
  }
  return close_gaps(spans);
}

std::size_t requests_to_forward(const registry::BlobPull& pull, std::uint64_t size) {
  const std::vector<Span> spans = spans_to_forward(pull, size);
  auto ranges = pull.further;
  ranges.emplace(ranges.begin(), first_offset(pull, size), pull.length);
  std::size_t requests = 0;
  Span unread;
  for (const auto& [offset, length] : ranges) {
    if (offset >= size) continue;
    if (offset < unread.begin || offset >= unread.end) {
      ++requests;
      unread.end = end_of_request(spans, offset, size);
    }
    unread.begin = offset + std::min(length, size - offset);
  }
  return requests;
}

io::Task<Result<std::shared_ptr<blob::BlobReader>>> open_forwarded(Context& context, BlobRequest request,
                                                                   registry::BlobPull pull) {
  const std::uint64_t size = *request.size;
  const auto reader = std::make_shared<ForwardedReader>(context, std::move(request), spans_to_forward(pull, size));
  const std::uint64_t first = first_offset(pull, size);
  if (first < size) HANSA_CO_RETURN_IF_ERROR(co_await reader->open_at(first));
  co_return std::shared_ptr<blob::BlobReader>(reader);
}

}  // namespace hansa::mirror
