#include "extensions/mirror/blobs/passed_blobs.h"

#include <algorithm>
#include <array>
#include <utility>

#include "extensions/mirror/blobs/upstream_origin.h"
#include "store/blob/chain/chain_origin.h"
#include "store/blob/fetch/pass_through.h"
#include "store/blob/fetch/resuming_body.h"

namespace hansa::mirror {
namespace {

// Reads `start` until it ends or fails, and then the rest of the blob from `rest`.
class ContinuedBody final : public io::ByteSource {
 public:
  ContinuedBody(std::shared_ptr<io::ByteSource> start, std::shared_ptr<blob::ResumingBody> rest)
      : start_(std::move(start)), rest_(std::move(rest)) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (start_) {
      const auto count = co_await start_->read(out);
      offset_ += count.value_or(0);
      if (count ? *count > 0 : count.error().code == ErrorCode::cancelled) co_return count;
      start_.reset();
      HANSA_CO_RETURN_IF_ERROR(co_await rest_->connect(offset_));
    }
    co_return co_await rest_->read(out);
  }

 private:
  std::shared_ptr<io::ByteSource> start_;
  const std::shared_ptr<blob::ResumingBody> rest_;
  std::uint64_t offset_ = 0;
};

// A reader whose bytes are all handed out by read().
class StreamedReader : public blob::BlobReader {
 public:
  io::Task<Result<void>> verify(std::uint64_t, std::uint64_t) final { co_return {}; }
  bool is_verified(std::uint64_t, std::uint64_t) const final { return false; }
  int descriptor() const final { return -1; }
  bool is_partial() const final { return true; }
};

// Hashes the rest of the blob before it returns the byte before `end`. The source detects stalls itself, and may
// wait long for a slot of the upstream, so only syncTimeout limits a read.
class PassedReader final : public StreamedReader {
 public:
  PassedReader(const BlobRequest& request, std::uint64_t end, std::shared_ptr<io::ByteSource> body,
               std::shared_ptr<blob::ResumingBody> source, std::shared_ptr<OriginReport> report,
               ResourceBudget::Handle place)
      : end_(end),
        source_(std::move(source)),
        report_(std::move(report)),
        reader_(request.digest, *request.size, std::move(body), request.target.upstream->settings.sync_timeout,
                std::move(place)) {}

  std::uint64_t size() const override { return reader_.size(); }
  bool is_passing() const override { return true; }
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override {
    auto count = co_await read_and_report(offset, out);
    if (count && offset + *count >= end_) {
      if (auto last = co_await await_byte(size() - 1); !last) count = std::move(last);
    }
    if (count || !report_->wrong_content) co_return count;
    // This code keeps the client from resuming after the bytes that it has received (H11).
    co_return make_error(ErrorCode::invalid, Subject::digest, count.error().message);
  }
  io::Task<Result<std::size_t>> await_byte(std::uint64_t offset) {
    std::array<std::byte, 1> unused{};
    co_return co_await read_and_report(offset, unused);
  }

 private:
  io::Task<Result<std::size_t>> read_and_report(std::uint64_t offset, Bytes out) {
    auto count = co_await reader_.read(offset, out);
    if (!count && count.error().subject == Subject::digest)
      HANSA_CO_RETURN_IF_ERROR(co_await source_->reject(count.error()));
    co_return count;
  }

  const std::uint64_t end_;
  const std::shared_ptr<blob::ResumingBody> source_;
  const std::shared_ptr<OriginReport> report_;
  blob::PassThroughReader reader_;
};

class FollowingReader final : public StreamedReader {
 public:
  FollowingReader(PassedBlobs& passed, BlobRequest request, std::shared_ptr<Arrival> arrival,
                  std::shared_ptr<blob::BlobReader> download)
      : passed_(passed), request_(std::move(request)), arrival_(std::move(arrival)), reader_(std::move(download)) {}

  std::uint64_t size() const override { return *request_.size; }
  io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override {
    auto count = co_await reader_->read(offset, out);
    if (count || !arrival_ || count.error().code != ErrorCode::disconnected) co_return count;
    const std::shared_ptr<Arrival> arrival = std::move(arrival_);
    HANSA_CO_TRY(const Arrival::State state, co_await arrival->wait(Arrival::Stage::passing));
    if (!state.store_failed) co_return count;
    // The discarded file is still open. The digest must cover its bytes, because the caller has received them.
    HANSA_CO_TRY(reader_, co_await passed_.open(request_, {}, std::make_shared<blob::ReaderBody>(reader_, 0)));
    co_return co_await reader_->read(offset, out);
  }

 private:
  PassedBlobs& passed_;
  const BlobRequest request_;
  std::shared_ptr<Arrival> arrival_;  // Null once the download has failed.
  std::shared_ptr<blob::BlobReader> reader_;
};

}  // namespace

std::optional<std::uint64_t> end_of_pull(const registry::BlobPull& pull, std::uint64_t size) {
  auto ranges = pull.further;
  ranges.emplace(ranges.begin(), pull.offset, pull.length);
  std::uint64_t end = 0;
  for (const auto& [offset, length] : ranges) {
    if (offset >= size || length == 0) continue;
    if (offset < end) return std::nullopt;
    end = offset + std::min(length, size - offset);
  }
  return end == 0 ? size : end;
}

io::Task<PassedBlobs::Opened> PassedBlobs::open(BlobRequest request, registry::BlobPull pull,
                                                std::shared_ptr<io::ByteSource> start) {
  const io::Duration timeout = request.target.upstream->settings.sync_timeout;  // As in UpstreamOrigin::admit().
  const std::string queue = queue_of(request, owners_.before_self(request.digest).size());
  using Permit = io::PerClientSemaphore::Permit;
  std::optional<Permit> share;
  if (!pull.client.empty()) {
    HANSA_CO_TRY(auto taken, co_await shares_.take(queue + " " + pull.share_key(), timeout));
    share.emplace(std::move(taken));
  }
  HANSA_CO_TRY(auto permit, co_await readers_.take(queue, timeout));
  auto place = std::make_shared<std::pair<std::optional<Permit>, Permit>>(std::move(share), std::move(permit));
  const auto report = std::make_shared<OriginReport>();
  chain::ChainOrigin::Options options{.key = arrival_key(request), .size = request.size};
  if (!start) options.group = owners_.group(request, report);
  if (options.group) options.window = context_.chains.new_window(request.size.value_or(0));
  auto origin = std::make_unique<chain::ChainOrigin>(
      context_.chains, std::move(options),
      std::make_unique<UpstreamOrigin>(UpstreamOrigin::Dependencies{context_, nullptr}, request,
                                       std::make_shared<std::atomic<bool>>(true), report));
  const auto source = std::make_shared<blob::ResumingBody>(std::move(origin), download_stall_timeout);
  std::shared_ptr<io::ByteSource> body = source;
  if (start && request.size) {
    body = std::make_shared<ContinuedBody>(std::move(start), source);
  } else {
    HANSA_CO_TRY(request.size, co_await source->connect());
  }
  if (request.size == 0 && request.digest != oci::Digest::compute(request.digest.algorithm(), {})) {
    HANSA_CO_RETURN_IF_ERROR(co_await source->reject(make_error(ErrorCode::invalid, "the response is empty")));
  }
  const auto end = end_of_pull(pull, *request.size);
  if (!end) {
    co_return make_error(
        ErrorCode::out_of_space, Subject::blob,
        "blob " + request.digest.text() + " cannot be stored here; ask for its ranges in ascending order");
  }
  const auto reader = std::make_shared<PassedReader>(request, *end, std::move(body), source, report, std::move(place));
  HANSA_CO_RETURN_IF_ERROR(co_await reader->await_byte(0));
  context_.count(request.target.name(), &Counters::passed_blobs);
  co_return std::shared_ptr<blob::BlobReader>(reader);
}

std::shared_ptr<blob::BlobReader> PassedBlobs::follow(BlobRequest request, std::shared_ptr<Arrival> arrival,
                                                      std::shared_ptr<blob::PartialBlob> partial,
                                                      std::shared_ptr<blob::StagedReader> file) {
  request.size = partial->size();
  return std::make_shared<FollowingReader>(
      *this, std::move(request), std::move(arrival),
      std::make_shared<blob::PartialBlobReader>(std::move(partial), std::move(file)));
}

}  // namespace hansa::mirror
