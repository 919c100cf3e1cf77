#include "cluster/replication/pass_through_fetcher.h"

#include <string>
#include <utility>

#include "cluster/replication/blob_transfer.h"
#include "cluster/replication/blob_wire.h"

namespace hansa::cluster {

io::Task<Result<std::shared_ptr<blob::PassThroughReader>>> PassThroughFetcher::open_at(
    io::NodeId source, oci::Digest digest, ResourceBudget::Handle reservation) {
  auto response = co_await call_peer(ports_.peers, options_.request_timeout, std::move(source), "blob.get",
                                     wire::encode_get_arguments(digest, 0, {}));
  if (!response) co_return blob::as_origin_error(response.error());
  HANSA_CO_TRY(const auto size, wire::decode_size(response->result));
  if (size > 0 && response->body == nullptr) {
    co_return make_error(ErrorCode::disconnected, "the peer's response has no body");
  }
  if (size == 0 && oci::Digest::compute(digest.algorithm(), {}) != digest) {
    co_return make_error(ErrorCode::invalid, Subject::digest, "the peer sent no data for a blob that is not empty");
  }
  co_return std::make_shared<blob::PassThroughReader>(digest, size, std::move(response->body),
                                                      options_.fetch_stall_timeout, std::move(reservation));
}

io::Task<Result<std::shared_ptr<blob::BlobReader>>> PassThroughFetcher::read_into_memory(oci::Digest digest) {
  std::string failures;
  for (const auto& source : selector_.fetch_sources(digest)) {
    auto reader = co_await open_at(source.id, digest, nullptr);
    if (!reader) {
      if (reader.error().code == ErrorCode::cancelled) co_return std::move(reader).error();
      append_failure(failures, source.id, reader.error().message);
      continue;
    }
    const std::uint64_t size = (*reader)->size();
    if (size > max_uncached_size) co_return no_space_for_blob(digest);
    HANSA_CO_TRY(auto reservation, memory_.reserve(size, uncached_headroom_factor * size));
    auto buffered = co_await blob::read_whole(*std::move(reader), std::move(reservation));
    if (buffered || buffered.error().code == ErrorCode::cancelled) co_return buffered;
    append_failure(failures, source.id, buffered.error().message);
  }
  co_return blob_unavailable(digest, failures);
}

io::Task<Result<std::shared_ptr<blob::BlobReader>>> PassThroughFetcher::stream(oci::Digest digest) {
  HANSA_CO_TRY(const auto reservation, streams_.reserve(1));
  std::string failures;
  for (const auto& source : selector_.fetch_sources(digest)) {
    auto reader = co_await open_at(source.id, digest, reservation);
    if (reader) co_return std::shared_ptr<blob::BlobReader>(*std::move(reader));
    if (reader.error().code == ErrorCode::cancelled) co_return std::move(reader).error();
    append_failure(failures, source.id, reader.error().message);
  }
  co_return blob_unavailable(digest, failures);
}

}  // namespace hansa::cluster
