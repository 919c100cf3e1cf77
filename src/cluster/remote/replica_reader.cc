#include "cluster/remote/replica_reader.h"

#include <algorithm>
#include <utility>

#include "cluster/replication/blob_transfer.h"
#include "cluster/replication/blob_wire.h"

namespace hansa::cluster {

ReplicaReader::ReplicaReader(Context& context, Request request) : context_(context), request_(request) {
  begin_round();
}

io::Task<Result<std::shared_ptr<blob::BlobReader>>> ReplicaReader::open(Context& context, Request request) {
  auto reader = std::make_shared<ReplicaReader>(context, request);
  HANSA_CO_RETURN_IF_ERROR(co_await reader->connect(request.offset));
  co_return std::shared_ptr<blob::BlobReader>(std::move(reader));
}

void ReplicaReader::begin_round() {
  failures_.clear();
  progressed_ = false;
  peer_busy_ = false;
  for (const auto& source : context_.selector.fetch_sources(request_.digest)) sources_.push_back(source.id);
}

void ReplicaReader::give_up_on_source(const Error& error) {
  body_.reset();
  // Most members are not expected to have the blob, and their answers would hide the reasons of the others.
  if (error.code != ErrorCode::not_found) append_failure(failures_, sources_.front(), error.message);
  sources_.erase(sources_.begin());
  peer_busy_ = peer_busy_ || error.code == ErrorCode::too_many;
  if (!sources_.empty()) return;
  busy_rounds_ = progressed_ ? 0 : busy_rounds_ + 1;
  if (progressed_ || (peer_busy_ && busy_rounds_ < context_.options.max_busy_rounds)) begin_round();
}

io::Task<Result<void>> ReplicaReader::connect(std::uint64_t offset) {
  while (!sources_.empty()) {
    auto connected = co_await request_from(offset);
    // The caller's range begins beyond the end, which it learns from the size.
    if (!connected && connected.error().code == ErrorCode::range && !size_) {
      connected = co_await request_from(0);
    }
    if (connected || connected.error().code == ErrorCode::cancelled) co_return connected;
    give_up_on_source(connected.error());
  }
  co_return blob_unavailable(request_.digest, failures_);
}

io::Task<Result<void>> ReplicaReader::request_from(std::uint64_t offset) {
  body_.reset();
  const bool expected = offset >= request_.offset && offset - request_.offset < request_.length;
  const wire::GetOptions get{.length = expected ? request_.length - (offset - request_.offset) : 0};
  HANSA_CO_TRY(auto response,
               co_await context_.selector.get(sources_, wire::encode_get_arguments(request_.digest, offset, get)));
  HANSA_CO_TRY(const std::uint64_t size, wire::decode_size(response.result));
  const bool wrongly_empty = size == 0 && oci::Digest::compute(request_.digest.algorithm(), {}) != request_.digest;
  if (wrongly_empty || size != size_.value_or(size) || size < offset) {
    co_return make_error(ErrorCode::corrupt, Subject::blob, "the member's replica has the wrong size");
  }
  if (size > offset && response.body == nullptr) {
    co_return make_error(ErrorCode::disconnected, "the peer's response has no body");
  }
  size_ = size;
  body_ = std::move(response.body);
  position_ = offset;
  end_ = get.length == 0 ? size : offset + std::min(get.length, size - offset);
  co_return {};
}

io::Task<Result<std::size_t>> ReplicaReader::read_some(std::uint64_t offset, Bytes out) {
  while (true) {
    if (body_ == nullptr || offset != position_ || position_ == end_)
      HANSA_CO_RETURN_IF_ERROR(co_await connect(offset));
    const Bytes wanted = out.first(static_cast<std::size_t>(std::min<std::uint64_t>(out.size(), end_ - position_)));
    auto got = co_await body_->read(wanted);
    if (got && *got == 0) got = make_error(ErrorCode::disconnected, "the transfer ended early");
    if (got) {
      position_ += *got;
      progressed_ = true;
      if (request_.place) request_.place->note_progress();
      context_.received_bytes += *got;
    }
    if (got || got.error().code == ErrorCode::cancelled) co_return got;
    give_up_on_source(got.error());
  }
}

io::Task<Result<std::size_t>> ReplicaReader::read(std::uint64_t offset, Bytes out) {
  const std::uint64_t rest = size() - std::min(size(), offset);
  out = out.first(static_cast<std::size_t>(std::min<std::uint64_t>(out.size(), rest)));
  for (std::size_t at = 0; at < out.size();) {
    HANSA_CO_TRY(const std::size_t got, co_await read_some(offset + at, out.subspan(at)));
    at += got;
  }
  co_return out.size();
}

}  // namespace hansa::cluster
