#include "net/upstream/remote/blob_body.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstddef>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "net/http/protocol/text.h"

namespace hansa::upstream::remote {
namespace {

// The part of the blob that a response contains.
struct Extent {
  std::uint64_t first = 0;
  std::optional<std::uint64_t> size;  // Of the whole blob.
};

// Content-Range has the form "bytes FIRST-LAST/SIZE", where SIZE may be "*".
std::optional<Extent> extent_of(const Reply& reply) {
  if (reply.status != 206) {
    return Extent{0, http::parse_decimal(io::find_header(reply.headers, "Content-Length").value_or(""))};
  }
  constexpr std::string_view unit = "bytes ";
  const std::string_view range = io::find_header(reply.headers, "Content-Range").value_or("");
  if (!range.starts_with(unit)) return std::nullopt;
  const auto first = http::parse_decimal(range.substr(unit.size(), range.find('-') - unit.size()));
  if (!first) return std::nullopt;
  return Extent{*first, http::parse_decimal(range.substr(range.find('/') + 1))};
}

class BlobBody final : public io::ByteSource {
 public:
  BlobBody(std::shared_ptr<io::ByteSource> source, Extent extent, std::uint64_t offset, const io::Clock& clock,
           io::MonotonicTime deadline, std::string context)
      : source_(std::move(source)),
        position_(extent.first),
        offset_(offset),
        end_(extent.size.value_or(offset)),
        clock_(clock),
        deadline_(deadline),
        context_(std::move(context)) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (out.empty() || !source_) co_return std::size_t{0};
    auto count = co_await read_from_offset(out);
    // This frees the download slot, so that the caller can open the blob again while it still has this object.
    if (!count || *count == 0) source_.reset();
    if (!count) co_return std::move(count).error().with_context(context_);
    co_return count;
  }

 private:
  io::Task<Result<std::size_t>> read_from_offset(Bytes out) {
    while (clock_.monotonic() < deadline_) {
      const bool skipping = position_ < offset_;
      const std::size_t wanted = skipping ? std::min<std::uint64_t>(out.size(), offset_ - position_) : out.size();
      HANSA_CO_TRY(const std::size_t count, co_await source_->read(out.first(wanted)));
      position_ += count;
      // A server may send less than the requested range.
      if (count == 0 && position_ < end_) co_return make_error(ErrorCode::disconnected, "the response ended early");
      if (!skipping) co_return count;
    }
    co_return make_error(ErrorCode::timeout, "the download took longer than syncTimeout");
  }

  std::shared_ptr<io::ByteSource> source_;
  std::uint64_t position_;
  const std::uint64_t offset_;
  const std::uint64_t end_;  // At least offset_.
  const io::Clock& clock_;
  const io::MonotonicTime deadline_;
  const std::string context_;
};

}  // namespace

Result<BlobDownload> make_download(Reply& reply, std::uint64_t offset, const io::Clock& clock,
                                   io::MonotonicTime deadline, std::string context) {
  const auto extent = extent_of(reply);
  if (!extent || extent->first > offset || extent->size.value_or(offset) < offset) {
    return make_error(ErrorCode::invalid, Subject::blob,
                      fmt::format("the response does not contain the bytes from offset {}", offset));
  }
  return BlobDownload{.size = extent->size,
                      .body = std::make_shared<BlobBody>(std::move(reply.stream), *extent, offset, clock, deadline,
                                                         std::move(context))};
}

}  // namespace hansa::upstream::remote
