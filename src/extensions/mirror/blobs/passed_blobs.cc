#include "extensions/mirror/blobs/passed_blobs.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "extensions/mirror/blobs/upstream_origin.h"
#include "store/blob/chain/chain_origin.h"

namespace hansa::mirror {
namespace {

// Returns the offset after the last byte that `pull` reads.
Result<std::uint64_t> end_of_pull(const registry::BlobPull& pull, const oci::Digest& digest, std::uint64_t size) {
  auto ranges = pull.further;
  ranges.emplace(ranges.begin(), pull.offset, pull.length);
  std::uint64_t end = 0;
  for (const auto& [offset, length] : ranges) {
    if (offset >= size || length == 0) continue;
    if (offset < end) {
      return make_error(ErrorCode::out_of_space, Subject::blob,
                        "blob " + digest.text() + " cannot be stored here; ask for its ranges in ascending order");
    }
    end = offset + std::min(length, size - offset);
  }
  return end == 0 ? size : end;
}

}  // namespace

blob::Load PassedBlobs::load_of(const BlobRequest& request) {
  // A read may wait long for a slot of the upstream, so only syncTimeout limits it.
  blob::Load load{.key = arrival_key(request), .max_read_time = request.target.upstream->settings.sync_timeout};
  load.origin_for_memory = [this, request](blob::Passage passage) {
    BlobRequest sized = request;
    if (passage.size) sized.size = passage.size;
    const auto report = std::make_shared<OriginReport>();
    chain::ChainOrigin::Options options{.key = arrival_key(sized), .size = sized.size};
    if (!passage.resumes) options.group = owners_.group(sized, report);
    if (options.group) options.window = context_.chains.new_window(sized.size.value_or(0));
    if (passage.resumes) context_.count(sized.target.name(), &Counters::passed_blobs);
    return std::make_unique<chain::ChainOrigin>(
        context_.chains, std::move(options),
        std::make_unique<UpstreamOrigin>(UpstreamOrigin::Dependencies{context_, nullptr}, sized,
                                         std::make_shared<std::atomic<bool>>(true), report));
  };
  return load;
}

io::Task<Result<ResourceBudget::Handle>> PassedBlobs::admit(BlobRequest request, std::string client) {
  const io::Duration timeout = request.target.upstream->settings.sync_timeout;  // As in UpstreamOrigin::admit().
  const std::string queue = queue_of(request, owners_.before_self(request.digest).size());
  using Permit = io::PerClientSemaphore::Permit;
  std::optional<Permit> share;
  if (!client.empty()) {
    HANSA_CO_TRY(auto taken, co_await shares_.take(queue + " " + client, timeout));
    share.emplace(std::move(taken));
  }
  HANSA_CO_TRY(auto permit, co_await readers_.take(queue, timeout));
  co_return std::make_shared<std::pair<std::optional<Permit>, Permit>>(std::move(share), std::move(permit));
}

io::Task<PassedBlobs::Opened> PassedBlobs::open(BlobRequest request, registry::BlobPull pull,
                                                std::shared_ptr<io::ByteSource> start) {
  blob::Load load = load_of(request);
  const std::string client = pull.client.empty() ? std::string() : pull.share_key();
  load.admit_to_memory = std::bind_front(&PassedBlobs::admit, this, request, client);
  blob::Loader::Passing passing{.end_of = std::bind_front(end_of_pull, pull, request.digest)};
  if (start) passing.start = blob::BodyStart{.body = std::move(start), .size = request.size};
  const bool resumes = passing.start.has_value();
  const auto reader = co_await loader_.pass(std::move(load), std::move(passing));
  Result<void> begun = reader ? Result<void>{} : reader.error();
  if (reader) begun = co_await (*reader)->await_first_bytes();
  // The client has received nothing yet, so it may try again.
  if (!begun && begun.error().code == ErrorCode::invalid) {
    co_return make_error(ErrorCode::unavailable, Subject::blob, begun.error().message);
  }
  if (!begun) co_return begun.error();
  if (!resumes) context_.count(request.target.name(), &Counters::passed_blobs);
  co_return std::shared_ptr<blob::BlobReader>(*reader);
}

}  // namespace hansa::mirror
