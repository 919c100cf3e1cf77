#include "host/api/distribution/blob_content.h"

#include <fmt/core.h>

#include <algorithm>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/io/byte_source.h"
#include "host/api/distribution/common.h"
#include "net/http/protocol/text.h"

namespace hansa::api::distribution {
namespace {

// ReaderSource streams a response body that consists of blob ranges and literal text. It serves blobs that have no file
// descriptor.

// A range of the blob if `length` is not 0, otherwise `text`.
struct Piece {
  std::string text;
  std::uint64_t offset = 0;
  std::uint64_t length = 0;
};

class ReaderSource final : public io::ByteSource {
 public:
  ReaderSource(std::shared_ptr<blob::BlobReader> reader, std::vector<Piece> pieces)
      : reader_(std::move(reader)), pieces_(std::move(pieces)) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    while (at_ < pieces_.size() && done_ == size_of(pieces_[at_])) {
      ++at_;
      done_ = 0;
    }
    if (at_ == pieces_.size()) co_return std::size_t{0};
    const Piece& piece = pieces_[at_];
    const auto count = static_cast<std::size_t>(std::min<std::uint64_t>(out.size(), size_of(piece) - done_));
    if (piece.length == 0) {
      std::ranges::copy(hansa::as_bytes(piece.text).subspan(static_cast<std::size_t>(done_), count), out.begin());
      done_ += count;
      co_return count;
    }
    HANSA_CO_TRY(const std::size_t got, co_await reader_->read(piece.offset + done_, out.first(count)));
    if (got == 0) co_return make_error(ErrorCode::corrupt, Subject::blob, "a blob ends before its recorded size");
    done_ += got;
    co_return got;
  }

 private:
  static std::uint64_t size_of(const Piece& piece) { return piece.length == 0 ? piece.text.size() : piece.length; }

  std::shared_ptr<blob::BlobReader> reader_;
  std::vector<Piece> pieces_;
  std::size_t at_ = 0;
  std::uint64_t done_ = 0;  // Bytes already read from pieces_[at_].
};

std::string content_range(const http::ByteRange& range, std::uint64_t size) {
  return fmt::format("bytes {}-{}/{}", range.offset, range.offset + range.length - 1, size);
}

http::FileBody file_body(const std::shared_ptr<blob::BlobReader>& reader, std::uint64_t offset, std::uint64_t length) {
  http::FileBody body{
      .descriptor = reader->descriptor(), .offset = offset, .length = length, .keep = reader, .prepare = {}};
  constexpr std::uint64_t first_piece_bytes = 64 * KiB;
  if (reader->is_partial()) {
    body.first_piece = first_piece_bytes;
    body.rest = [reader](std::uint64_t at, std::uint64_t count) {
      return std::make_shared<ReaderSource>(reader, std::vector<Piece>{{"", at, count}});
    };
  }
  // Recently verified ranges need no further check.
  if (!reader->is_verified(offset, length)) {
    body.prepare = [reader](std::uint64_t at, std::uint64_t count) { return reader->verify(at, count); };
  }
  return body;
}

// Builds a multipart/byteranges response (RFC 9110, 14.6). The boundary is part of the blob's own hash, so the blob can
// contain it only by chance.
http::Response multipart(http::Response response, const registry::BlobContent& content,
                         const std::vector<http::ByteRange>& list) {
  const std::string boundary = content.head.digest.hex().substr(0, 40);
  std::vector<Piece> pieces;
  std::uint64_t length = 0;
  const auto add_text = [&](std::string text) {
    length += text.size();
    pieces.push_back({std::move(text), 0, 0});
  };
  for (const auto& range : list) {
    add_text((pieces.empty() ? "--" : "\r\n--") + boundary + "\r\nContent-Type: " + content.head.media_type +
             "\r\nContent-Range: " + content_range(range, content.head.size) + "\r\n\r\n");
    length += range.length;
    pieces.push_back({"", range.offset, range.length});
  }
  add_text("\r\n--" + boundary + "--\r\n");
  response.headers.set("Content-Type", "multipart/byteranges; boundary=" + boundary);
  if (content.reader->descriptor() < 0) {
    response.body =
        http::StreamBody{.source = std::make_shared<ReaderSource>(content.reader, std::move(pieces)), .length = length};
    return response;
  }
  std::vector<std::variant<std::string, http::FileBody>> parts;
  for (auto& piece : pieces) {
    if (piece.length == 0) {
      parts.emplace_back(std::move(piece.text));
    } else {
      parts.emplace_back(file_body(content.reader, piece.offset, piece.length));
    }
  }
  response.body = std::move(parts);
  return response;
}

http::Response ranged(http::Response response, const registry::BlobContent& content, const http::Ranges& ranges) {
  response.status = 206;
  if (ranges.list.size() > 1) return multipart(std::move(response), content, ranges.list);
  const http::ByteRange range = ranges.list.front();
  response.headers.add("Content-Range", content_range(range, content.head.size));
  response.body = body_of(content.reader, range.offset, range.length);
  return response;
}

constexpr std::uint64_t any_size = 1ULL << 60;

}  // namespace

http::Body body_of(const std::shared_ptr<blob::BlobReader>& reader, std::uint64_t offset, std::uint64_t length) {
  if (length == 0) return std::string();
  if (reader->descriptor() >= 0) return file_body(reader, offset, length);
  return http::StreamBody{.source = std::make_shared<ReaderSource>(reader, std::vector<Piece>{{"", offset, length}}),
                          .length = length};
}

// If-Range contains an entity tag or a date. Only this blob's strong entity tag satisfies it.
bool range_applies(const http::Headers& headers, const oci::Digest& digest) {
  const auto condition = headers.get("If-Range");
  return !condition || http::trimmed(*condition) == entity_tag(digest.text());
}

// Treats a malformed byte range such as "bytes=500-0" as unsatisfiable (416). RFC 9110 allows that, and the OCI
// conformance suite requires it. An empty list of ranges asks for the whole blob. So does any range of an empty blob,
// because a cache that reads in slices asks for one on its own, and would pass the 416 on to its client.
http::Ranges ranges_of(const http::Headers& headers, const registry::BlobHead& head) {
  const auto field = headers.get("Range");
  if (!field || head.size == 0 || !range_applies(headers, head.digest)) return {};
  http::Ranges ranges = http::parse_ranges(*field, head.size);
  constexpr std::string_view unit = "bytes=";
  const bool in_bytes = http::same_name(http::trimmed(*field).substr(0, unit.size()), unit);
  if (ranges.outcome == http::RangeOutcome::none && in_bytes &&
      http::trimmed(*field).find_first_not_of(", \t", unit.size()) != std::string_view::npos) {
    ranges.outcome = http::RangeOutcome::unsatisfiable;
  }
  return ranges;
}

Result<http::Response> with_content(http::Response response, const http::Headers& request,
                                    const registry::BlobContent& content) {
  const http::Ranges ranges = ranges_of(request, content.head);
  if (ranges.outcome == http::RangeOutcome::too_many) {
    return make_error(
        ErrorCode::invalid, Subject::request,
        fmt::format("the Range header has more than {} ranges; request fewer, larger ranges", http::max_ranges));
  }
  // After a 200, containerd reads the blob in one request instead of in pieces, each of which would cost a transfer.
  const bool declines_pieces =
      content.reader->is_passing() && http::trimmed(request.get("Range").value_or("")) == "bytes=0-";
  if (ranges.outcome == http::RangeOutcome::ranges && !declines_pieces)
    return ranged(std::move(response), content, ranges);
  if (ranges.outcome == http::RangeOutcome::unsatisfiable) {
    response.status = 416;
    response.failure = {.code = "SIZE_INVALID", .message = "the requested range is outside the blob"};
    response.headers.add("Content-Range", fmt::format("bytes */{}", content.head.size));
  } else {
    response.body = body_of(content.reader, 0, content.head.size);
  }
  return response;
}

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

std::vector<std::pair<std::uint64_t, std::uint64_t>> further_ranges_of(std::string_view range) {
  const std::vector<http::ByteRange> list = http::parse_ranges(range, any_size).list;
  std::vector<std::pair<std::uint64_t, std::uint64_t>> further;
  for (std::size_t index = 1; index < list.size(); ++index) {
    if (list[index].offset < any_size / 2) further.emplace_back(list[index].offset, list[index].length);
  }
  return further;
}

}  // namespace hansa::api::distribution
