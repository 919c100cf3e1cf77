#include "registry/upload/upload_session.h"

#include "base/mutant.h"
#include "registry/upload/sessions.h"

namespace hansa::registry {
namespace {

io::Task<void> finish_relay(std::shared_ptr<cluster::Relay> relay, oci::Digest digest, std::uint64_t size,
                            std::optional<catalog::ReplicaReceipt>* receipt) {
  auto finished = co_await relay->finish(std::move(digest), size);
  if (finished) *receipt = *std::move(finished);
}

}  // namespace

void UploadSession::open(std::shared_ptr<blob::StagedBlob> staged) {
  staged_ = std::move(staged);
  state_ = State::receiving;
}

void UploadSession::close() {
  staged_.reset();
  state_ = State::closed;
}

void UploadSession::confirm_offset() {
  if (is_staged()) state_ = State::receiving;
}

Error UploadSession::offset_unconfirmed_error() const {
  return make_error(ErrorCode::range, Subject::upload,
                    "this upload was interrupted or moved to another node, and " + std::to_string(size()) +
                        " bytes have been received; resume from that offset");
}

cluster::RelayedUpload UploadSession::relayed_upload(bool resumable) const {
  return {.id = id_, .algorithm = staged_->algorithm(), .term = term_, .keep = resumable};
}

io::Task<Result<UploadSession::DeferredBytes>> UploadSession::append(AppendOptions options, io::ByteSource& body) {
  const bool has_range = options.range.has_value();
  if (state_ == State::first_body_interrupted) {
    if (!has_range) HANSA_CO_CHECK(co_await restart());
    state_ = State::receiving;
  } else if (state_ == State::later_body_interrupted) {
    state_ = has_range ? State::receiving : State::offset_unconfirmed;
  }
  const std::uint64_t start = size();
  if (has_range) {
    if (options.range->first != start) {
      co_return make_error(
          ErrorCode::range, Subject::upload,
          "the next byte of this upload is " + std::to_string(start) + ", not " + std::to_string(options.range->first));
    }
    confirm_offset();
  }
  auto appended = co_await replicate_body(std::move(options), body);
  if (!appended && !has_range && is_staged() && size() != start) {
    state_ = start == 0 ? State::first_body_interrupted : State::later_body_interrupted;
  }
  co_return appended;
}

io::Task<Result<UploadSession::DeferredBytes>> UploadSession::replicate_body(AppendOptions options,
                                                                             io::ByteSource& body) {
  if (clustered() && !replica_.healthy()) {
    replica_.release();
    // If this node already has the blob, its peers usually have it too. The commit will ask them.
    const bool exists = options.final_digest && size() == 0 && (co_await deps_.blobs.stat(*options.final_digest));
    if (!exists) replica_.begin(relayed_upload(options.resumable));
  }
  // The 202 for a chunk promises that two nodes have its bytes, however few they are. A short final body is cheaper to
  // replicate during the commit.
  const bool is_final = options.final_digest.has_value();
  io::TaskContext& context = co_await io::current_context();
  UploadReplica::Stream relay(replica_, relayed_upload(options.resumable), deps_.catalog, context.executor(), size(),
                              is_final ? cluster::min_relay_size : 1);
  auto outcome = co_await copy_body(options, body, relay);
  // The peer needs the bytes after an error too, because the client may resume from them.
  co_await relay.close();
  if (clustered()) {
    if (outcome && !is_final) co_await replica_.catch_up(relayed_upload(true), size());
    if (replica_.superseded()) HANSA_CO_CHECK(co_await abandon());
    if (context.cancelled()) {
      co_return make_error(ErrorCode::cancelled, "this node is shutting down and did not replicate the upload");
    }
  }
  if (const auto& range = options.range; outcome && range && size() != range->last + 1) {
    co_return make_error(ErrorCode::range, Subject::upload,
                         "the chunk does not have the " + std::to_string(range->last - range->first + 1) +
                             " bytes that its Content-Range declares");
  }
  co_return outcome;
}

io::Task<Result<UploadSession::DeferredBytes>> UploadSession::copy_body(const AppendOptions& options,
                                                                        io::ByteSource& body,
                                                                        UploadReplica::Stream& relay) {
  blob::StagedBlob& staged = *staged_;
  const auto buffer = table_.buffers().take();
  // A single node fills whole buffers and writes them with direct I/O (ADR 12). In a cluster, peers are waiting for the
  // bytes and will read them soon, so they go to the page cache at once.
  const bool batch = !clustered();
  while (true) {
    // The write ends at a block boundary of the file, so that the next one is aligned.
    const Bytes space = buffer.bytes().first(buffer.bytes().size() - staged.size() % direct_alignment);
    std::size_t buffered = 0;
    Result<std::size_t> count;
    do {
      count = co_await read_within_quota(body, space.subspan(buffered));
      buffered += count.value_or(0);
    } while (batch && count.value_or(0) > 0 && buffered < space.size());
    const Bytes bytes = space.first(buffered);
    const bool whole_body = batch && staged.size() == 0 && count && *count == 0;
    if (whole_body && options.final_digest && !options.range && buffered <= blob::chunk_size) {
      co_return DeferredBytes(as_text(bytes));
    }
    if (buffered > 0) {
      auto write = batch && buffered == large_upload_buffer ? staged.append_direct(bytes) : staged.append(bytes);
      HANSA_CO_CHECK(co_await std::move(write));
      co_await relay.write(bytes, staged.size());
    }
    if (!count) co_return std::move(count).error();
    if (*count == 0) co_return DeferredBytes();
  }
}

io::Task<Result<std::size_t>> UploadSession::read_within_quota(io::ByteSource& body, Bytes out) {
  HANSA_CO_TRY(const std::size_t count, co_await body.read(out));
  if (count == 0) co_return count;
  if (state_ == State::offset_unconfirmed) co_return offset_unconfirmed_error();
  auto charged = table_.charge(*this, count);
  if (charged) co_return count;
  table_.log_if_over_limit(charged.error());
  co_return std::move(charged).error();
}

io::Task<Result<void>> UploadSession::commit(oci::RepositoryName repository, oci::Digest digest,
                                             DeferredBytes deferred) {
  auto obtain_receipts = state_ == State::stored ? renew_stored() : store(std::move(digest), std::move(deferred));
  HANSA_CO_TRY(auto stored, co_await std::move(obtain_receipts));
  HANSA_CO_CHECK(co_await deps_.committer.link(std::move(repository), std::move(stored)));
  if (mutant(Mutant::finished_upload_forgotten)) co_return co_await discard();
  state_ = State::finished;
  table_.remember_finished(*this);
  co_return Result<void>{};
}

io::Task<Result<StoredBlob>> UploadSession::store(oci::Digest digest, DeferredBytes deferred) {
  const auto relay = replica_.release();
  const std::uint64_t total_size = size() + deferred.size();
  std::optional<catalog::ReplicaReceipt> relay_receipt;
  io::TaskContext& context = co_await io::current_context();
  io::TaskScope scope(context.executor());
  if (relay && relay->good()) scope.spawn("finish a relay", finish_relay(relay, digest, size(), &relay_receipt));
  auto finish = deferred.empty() ? deps_.blobs.finish(staged_, digest)
                                 : deps_.blobs.finish_with(staged_, std::move(deferred), digest);
  auto receipt = co_await std::move(finish);
  co_await scope.join();
  if (!receipt) co_return std::move(receipt).error();
  staged_.reset();
  digest_ = digest;
  stored_size_ = total_size;
  state_ = State::stored;
  co_return StoredBlob{.digest = std::move(digest),
                       .size = total_size,
                       .local_receipt = std::move(*receipt),
                       .relay_receipt = std::move(relay_receipt)};
}

io::Task<Result<StoredBlob>> UploadSession::renew_stored() {
  auto receipt = co_await deps_.blobs.renew_receipt(digest_);
  if (!receipt && receipt.error().code == ErrorCode::not_found) {
    // The blob was never linked, so the sweep has removed it.
    HANSA_CO_CHECK(co_await discard());
    co_return make_error(ErrorCode::not_found, Subject::upload,
                         "this upload was not committed in time and was garbage-collected; start a new upload");
  }
  if (!receipt) co_return receipt.error();
  co_return StoredBlob{.digest = digest_, .size = stored_size_, .local_receipt = std::move(*receipt)};
}

io::Task<Result<void>> UploadSession::restart() {
  const oci::Algorithm algorithm = staged_->algorithm();
  close();
  co_await replica_.drop();
  const auto removed = co_await deps_.blobs.discard_staged(id_);
  if (!removed) {
    table_.erase(id_);
    co_return removed;
  }
  auto staged = co_await deps_.blobs.create_staged(id_, algorithm);
  if (!staged) {
    table_.erase(id_);
    co_return std::move(staged).error();
  }
  open(*std::move(staged));
  table_.refund(*this);
  co_return Result<void>{};
}

io::Task<Result<void>> UploadSession::discard() {
  close();
  co_await replica_.drop();
  auto removed = co_await deps_.blobs.discard_staged(id_);
  // The session stays in the table until now, so that no other request can reopen the file. The caller's reference
  // keeps this object alive.
  table_.erase(id_);
  co_return removed;
}

io::Task<Result<void>> UploadSession::abandon() {
  // The peer must keep its bytes, because the new owner may need them.
  replica_.release();
  auto discarded = co_await discard();
  if (!discarded) {
    deps_.log.warn("failed to remove an upload that another node took over", {{"error", discarded.error().message}});
  }
  co_return make_error(ErrorCode::unavailable, Subject::upload,
                       "another node has taken over this upload; request its status and resume from there");
}

}  // namespace hansa::registry
