#include "bucket/peer_server.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "bucket/peer_client.h"

namespace hansa::bucket {
namespace {

class SpanBody final : public io::ByteSource {
 public:
  SpanBody(std::shared_ptr<blob::BlobReader> reader, Span span) : reader_(std::move(reader)), rest_(span) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (rest_.length() == 0) co_return std::size_t{0};
    HANSA_CO_TRY(const std::size_t count,
                 co_await reader_->read(rest_.offset, out.first(std::min<std::uint64_t>(out.size(), rest_.length()))));
    rest_.offset += count;
    co_return count;
  }

 private:
  const std::shared_ptr<blob::BlobReader> reader_;
  Span rest_;
};

io::Task<Result<std::shared_ptr<blob::BlobReader>>> open_for_peer(Environment& environment, blob::Cache& cache,
                                                                  Fills& fills, const GetArguments& get) {
  // A fill leaves the table only after it has entered the cache, so this order misses neither.
  auto fill = get.fill ? fills.find(get.object) : nullptr;
  if (fill == nullptr) {
    auto cached = co_await cache.open(get.object.digest);
    if (cached || !get.fill || !cache.accepts(get.object.size)) co_return cached;
    HANSA_CO_TRY(auto* const store, environment.find_store(get.object.store));
    fill = fills.start(std::make_shared<Origin>(environment, *store, get.object, std::nullopt), {get.span});
  }
  if (fill == nullptr || fill->origin()->waits_for_peer()) {
    co_return make_error(ErrorCode::not_found, Subject::blob, "this member cannot fetch " + get.object.digest.text());
  }
  co_return std::shared_ptr<blob::BlobReader>(std::move(fill));
}

}  // namespace

io::Task<Result<io::PeerResponse>> serve_peer(Environment& environment, blob::Cache& cache, Fills& fills,
                                              io::PeerRequest request) {
  if (request.verb == cache_find_verb) {
    HANSA_CO_TRY(const auto find, decode_fields<FindArguments>(request.arguments, Strictness::complete));
    co_return io::PeerResponse{.result = encode_fields(FindResult{cache.index().contains(find.digest)}),
                               .body = nullptr};
  }
  HANSA_CO_TRY(const auto get, decode_fields<GetArguments>(request.arguments, Strictness::complete));
  if (get.span.offset >= get.span.end || get.span.end > get.object.size) {
    co_return make_error(ErrorCode::invalid, "the requested range is not within the blob");
  }
  HANSA_CO_TRY(auto reader, co_await open_for_peer(environment, cache, fills, get));
  co_return io::PeerResponse{.result = "{}", .body = std::make_shared<SpanBody>(std::move(reader), get.span)};
}

}  // namespace hansa::bucket
