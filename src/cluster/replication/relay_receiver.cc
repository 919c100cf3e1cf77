// The receiver's side of relays. It stages the uploads of peers on this node.
#include <algorithm>
#include <cstring>

#include "base/io/every.h"
#include "base/io/stall_timeout.h"
#include "base/json.h"
#include "cluster/replication/blob_transfer.h"
#include "cluster/replication/blob_wire.h"
#include "cluster/replication/relay.h"

namespace hansa::cluster {
namespace {

constexpr io::Duration expire_interval = std::chrono::minutes(1);
// How often a running append checks whether take_over() wants it to stop.
constexpr io::Duration interrupt_poll_interval = std::chrono::milliseconds(100);
constexpr std::size_t max_upload_id_length = 128;  // characters

struct RelayArguments {
  RelayedUpload upload;
  std::optional<oci::Digest> digest;
  std::uint64_t number = 0;  // The offset or the size, depending on the verb.
};

Result<RelayArguments> decode_relay_arguments(std::string_view text, const char* number) {
  const auto json = parse_json(text);
  auto id = find_json_string(json, "id");
  if (!id || id->empty() || id->size() > max_upload_id_length) {
    return make_error(ErrorCode::invalid, Subject::request, "a peer sent a malformed relay request");
  }
  RelayArguments arguments;
  arguments.upload.id = *std::move(id);
  arguments.upload.term = json_number(json, "term");
  arguments.upload.keep = json_flag(json, "keep");
  if (json.contains("algorithm")) {
    HANSA_TRY(arguments.upload.algorithm, oci::parse_algorithm(json_string(json, "algorithm")));
  }
  if (json.contains("digest")) {
    HANSA_TRY(arguments.digest, oci::Digest::parse(json_string(json, "digest")));
  }
  arguments.number = json_number(json, number);
  return arguments;
}

bool is_disk_error(ErrorCode code) {
  return code == ErrorCode::io || code == ErrorCode::out_of_space;
}

Error upload_busy() {
  return make_error(ErrorCode::unavailable, Subject::upload, "another request for this upload is in progress");
}

Error upload_not_received() {
  return make_error(ErrorCode::not_found, Subject::upload, "this member has no data for the relayed upload");
}

// Skips the first bytes of a body, which this node already has.
class SkippingSource final : public io::ByteSource {
 public:
  SkippingSource(std::shared_ptr<io::ByteSource> body, std::uint64_t skip) : body_(std::move(body)), left_(skip) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    while (true) {
      HANSA_CO_TRY(const std::size_t got, co_await body_->read(out));
      const auto skipped = static_cast<std::size_t>(std::min<std::uint64_t>(got, left_));
      left_ -= skipped;
      if (got > 0 && skipped == got) continue;
      std::memmove(out.data(), out.data() + skipped, got - skipped);
      co_return got - skipped;
    }
  }
  std::uint64_t left() const { return left_; }  // Returns the number of bytes still to skip.

 private:
  const std::shared_ptr<io::ByteSource> body_;
  std::uint64_t left_;
};

}  // namespace

void Relays::serve(PeerDispatch& dispatch) {
  dispatch.on("relay.append", [this](io::NodeId from, io::PeerRequest request) {
    return on_append(std::move(from), std::move(request));
  });
  dispatch.on("relay.finish", [this](io::NodeId from, io::PeerRequest request) {
    return on_finish(std::move(from), std::move(request));
  });
  dispatch.on("relay.drop", [this](io::NodeId from, io::PeerRequest request) {
    return on_drop(std::move(from), std::move(request));
  });
}

bool Relays::is_staging(const std::string& id) const {
  const MutexLock guard(mutex_);
  return received_.contains(id);
}

std::optional<Relays::ReceivedState> Relays::find_received(const std::string& id) const {
  const MutexLock guard(mutex_);
  const auto known = received_.find(id);
  if (known == received_.end() || known->second->staged == nullptr) return std::nullopt;
  return ReceivedState{.term = known->second->upload.term, .size = known->second->size};
}

// ---- Exclusive use of a received upload -------------------------------------------------------------------------

// Returns the entry of the upload, marked busy for the caller, and creates it if the upload is new. If the same sender
// restarts at offset 0, the staged bytes are kept. They may be the only other replica of bytes that were acknowledged
// to the client.
io::Task<Result<std::shared_ptr<Relays::Received>>> Relays::acquire(io::NodeId from, RelayedUpload upload,
                                                                    std::uint64_t offset) {
  std::shared_ptr<Received> received;
  std::shared_ptr<Received> old;
  {
    const MutexLock guard(mutex_);
    auto& slot = received_[upload.id];
    if (slot) {
      if (upload.term < slot->upload.term) {
        co_return make_error(ErrorCode::conflict, Subject::upload, "another member has taken over this upload");
      }
      if (slot->busy) co_return upload_busy();
      slot->busy = true;
      if (slot->from == from && slot->upload.term == upload.term && (slot->size == offset || offset == 0)) {
        co_return slot;
      }
      old = slot;
    } else if (received_.size() > options_.max_received) {
      received_.erase(upload.id);
      co_return make_error(ErrorCode::too_many, "this member has reached its limit of relayed uploads");
    }
    if (old && offset != 0) {
      old->busy = false;
      co_return make_error(ErrorCode::range, Subject::upload, "the offset does not match the bytes received so far");
    }
    received = std::make_shared<Received>();
    received->from = std::move(from);
    received->upload = std::move(upload);
    slot = received;
  }
  if (old) old->staged.reset();
  auto made = co_await create_staged_file(received, offset);
  if (!made) {
    forget(received->upload.id);
    co_return std::move(made).error();
  }
  co_return received;
}

io::Task<Result<void>> Relays::create_staged_file(std::shared_ptr<Received> received, std::uint64_t offset) {
  const RelayedUpload& upload = received->upload;
  if (conflict_check_) {
    HANSA_CO_RETURN_IF_ERROR(co_await conflict_check_(received->from, upload.id, upload.term));
  }
  if (offset != 0) co_return upload_not_received();
  auto staged = co_await ports_.blobs.create_staged(upload.id, upload.algorithm);
  if (!staged && staged.error().code == ErrorCode::exists) {
    // The file belongs to a replaced relay of this upload or to an earlier run of the process.
    HANSA_CO_RETURN_IF_ERROR(co_await ports_.blobs.discard_staged(upload.id));
    staged = co_await ports_.blobs.create_staged(upload.id, upload.algorithm);
  }
  if (!staged) co_return std::move(staged).error();
  const MutexLock guard(mutex_);
  received->staged = *std::move(staged);
  co_return {};
}

// Returns the existing entry of the upload, marked busy for the caller.
Result<std::shared_ptr<Relays::Received>> Relays::acquire_existing(const io::NodeId& from, const std::string& id) {
  const MutexLock guard(mutex_);
  const auto known = received_.find(id);
  if (known == received_.end() || known->second->from != from) return upload_not_received();
  if (known->second->busy) return upload_busy();
  known->second->busy = true;
  return known->second;
}

void Relays::release(Received& received) {
  const MutexLock guard(mutex_);
  received.busy = false;
  // The waiters are woken below or have timed out, so the next append must not be interrupted.
  received.interrupted = false;
  received.size = received.staged->size();
  received.used = ports_.clock.monotonic();
  released_.notify();
}

void Relays::forget(const std::string& id) {
  std::shared_ptr<Received> removed;  // It is destroyed after the lock is released.
  const MutexLock guard(mutex_);
  removed = std::move(received_.extract(id).mapped());
  released_.notify();
}

// The caller must have marked the entry busy.
io::Task<void> Relays::discard(std::shared_ptr<Received> received) {
  {
    const MutexLock guard(mutex_);
    received->staged.reset();
  }
  auto removed = co_await ports_.blobs.discard_staged(received->upload.id);
  if (!removed)
    ports_.log.warn("failed to remove the staged file of a relayed upload", {{"error", removed.error().message}});
  forget(received->upload.id);
}

io::Task<Result<void>> Relays::append_body(std::shared_ptr<Received> received, std::shared_ptr<io::ByteSource> body) {
  io::StallLimit limit = [] { return interrupt_poll_interval; };
  io::ProgressCounter progress = [received, beat = std::uint64_t{0}]() mutable {
    return received->interrupted ? 0 : ++beat;
  };
  auto append = append_stream(std::move(body), received->staged, options_.body_timeout);
  co_return co_await io::with_stall_timeout(std::move(limit), std::move(progress), std::move(append));
}

io::Task<Result<Relays::TakenUpload>> Relays::take_over(std::string id) {
  const auto has_stopped = [this, &id] {
    mutex_.assume_held();
    const auto known = received_.find(id);
    return known == received_.end() || !known->second->interrupted;
  };
  while (true) {
    {
      const MutexLock guard(mutex_);
      auto& slot = received_[id];
      const bool is_new = slot == nullptr;
      if (is_new) slot = std::make_shared<Received>();
      if (is_new || !slot->busy) {
        slot->busy = true;
        co_return TakenUpload{.staged = std::move(slot->staged),
                              .place = {slot.get(), [this, id](const void*) { forget(id); }}};
      }
      slot->interrupted = true;  // Interrupts a running append.
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::with_deadline(options_.take_over_timeout, released_.wait(has_stopped)));
  }
}

// ---- Verb handlers ----------------------------------------------------------------------------------------------

io::Task<Result<io::PeerResponse>> Relays::on_append(io::NodeId from, io::PeerRequest request) {
  HANSA_CO_TRY(auto arguments, decode_relay_arguments(request.arguments, "offset"));
  HANSA_CO_TRY(auto received, co_await acquire(std::move(from), std::move(arguments.upload), arguments.number));
  Result<void> done;
  bool fits = true;
  if (request.body != nullptr) {
    const auto rest =
        std::make_shared<SkippingSource>(std::move(request.body), received->staged->size() - arguments.number);
    done = co_await append_body(received, rest);
    fits = !done || rest->left() == 0;
  }
  if (!fits)
    done = make_error(ErrorCode::range, Subject::upload, "this member has more bytes of the upload than were sent");
  // The received bytes stay useful if the sender or its client disconnected or the upload is being taken over, but not
  // after a disk error.
  const bool keep_staged = done || (fits && received->upload.keep && !is_disk_error(done.error().code));
  const std::uint64_t size = received->staged->size();
  if (keep_staged) {
    release(*received);
  } else {
    co_await discard(std::move(received));
  }
  if (!done) co_return std::move(done).error();
  co_return io::PeerResponse{.result = wire::encode_size(size), .body = nullptr};
}

io::Task<Result<io::PeerResponse>> Relays::on_finish(io::NodeId from, io::PeerRequest request) {
  HANSA_CO_TRY(const auto arguments, decode_relay_arguments(request.arguments, "size"));
  if (!arguments.digest) co_return make_error(ErrorCode::invalid, Subject::request, "relay.finish requires a digest");
  HANSA_CO_TRY(auto received, acquire_existing(from, arguments.upload.id));
  Result<blob::DurabilityReceipt> finished =
      make_error(ErrorCode::range, Subject::upload, "the relayed upload has a different size on this member");
  if (received->staged->size() == arguments.number) {
    finished = co_await ports_.blobs.finish(received->staged, *arguments.digest);
  }
  // After a success the staged file no longer exists, and after a failure it is useless.
  co_await discard(std::move(received));
  if (!finished) co_return std::move(finished).error();
  co_return io::PeerResponse{.result = wire::encode_receipt(*finished), .body = nullptr};
}

io::Task<Result<io::PeerResponse>> Relays::on_drop(io::NodeId from, io::PeerRequest request) {
  HANSA_CO_TRY(const auto arguments, decode_relay_arguments(request.arguments, "offset"));
  HANSA_CO_TRY(auto received, acquire_existing(from, arguments.upload.id));
  co_await discard(std::move(received));
  co_return io::PeerResponse{.result = wire::encode_size(0), .body = nullptr};
}

std::uint64_t Relays::received_bytes() const {
  const MutexLock guard(mutex_);
  std::uint64_t total = 0;
  for (const auto& [id, received] : received_) total += received->size;
  return total;
}

io::Task<void> Relays::expire(std::optional<io::Duration> limit) {
  std::vector<std::shared_ptr<Received>> idle;
  {
    const MutexLock guard(mutex_);
    const io::MonotonicTime now = ports_.clock.monotonic();
    for (const auto& [id, received] : received_) {
      if (received->busy || now - received->used < limit.value_or(options_.idle_timeout)) continue;
      received->busy = true;
      idle.push_back(received);
    }
  }
  for (auto& received : idle) co_await discard(std::move(received));
}

io::Task<void> Relays::expire_loop() {
  return io::every(expire_interval, [this] { return expire(); });
}

}  // namespace hansa::cluster
