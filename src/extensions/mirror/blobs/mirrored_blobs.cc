#include "extensions/mirror/blobs/mirrored_blobs.h"

#include <utility>

#include "registry/auth/access.h"
#include "registry/plane/space_requests.h"
#include "store/blob/chain/peer_transport.h"
#include "store/blob/fetch/transfer.h"
#include "store/blob/store.h"

namespace hansa::mirror {
namespace {

constexpr std::size_t max_arrivals = 32'768;  // Per upstream. This is the length of the queue for downloads.
// A download that another mirror joins may itself be waiting for that mirror. After this time without a first byte, the
// request gets a download of its own, whose Via reveals the loop.
constexpr io::Duration loop_suspicion = std::chrono::seconds(15);
// A peer gets an answer after this time at the latest, so that its connection does not time out.
constexpr io::Duration peer_poll_interval = std::chrono::seconds(25);
// A client waits this long for a download that has no file, which may itself be waiting for the bucket.
constexpr io::Duration max_window_wait = std::chrono::seconds(3);

// Only the withheld end of a blob protects a client from wrong bytes, so other ranges wait for the digest.
bool reads_to_end(const registry::BlobPull& pull, std::uint64_t size) {
  return pull.suffix == 0 && (pull.length == std::numeric_limits<std::uint64_t>::max() ||
                              (pull.offset < size && pull.length >= size - pull.offset));
}

}  // namespace

Result<std::shared_ptr<Arrival>> MirroredBlobs::join(const BlobRequest& request) {
  const blob::FetchKey key = arrival_key(request);
  const MutexLock guard(mutex_);
  std::size_t& count = counts_[request.target.name()];
  if (count >= max_arrivals && !arrivals_.contains(key)) {
    return make_error(ErrorCode::too_many, Subject::blob, "too many blobs are being mirrored; try again later");
  }
  std::shared_ptr<Arrival>& arrival = arrivals_[key];
  const bool is_new = arrival == nullptr;
  if (is_new) {
    arrival = std::make_shared<Arrival>();
    ++count;
  }
  if (!request.target.source.background) arrival->urgent = true;
  if (is_new) context_.spawn("mirror blob", [this, request, arrival] { return load(request, arrival); });
  return arrival;
}

std::shared_ptr<Arrival> MirroredBlobs::find(const BlobRequest& request) const {
  const MutexLock guard(mutex_);
  const auto found = arrivals_.find(arrival_key(request));
  return found == arrivals_.end() ? nullptr : found->second;
}

io::Task<void> MirroredBlobs::load(BlobRequest request, std::shared_ptr<Arrival> arrival) {
  const Result<void> result = co_await loader_.load(request, arrival);
  if (context_.ports.space != nullptr) context_.ports.space->note_change();
  const MutexLock guard(mutex_);
  arrivals_.erase(arrival_key(request));
  --counts_[request.target.name()];
  arrival->set_ended(result);
}

io::Task<Result<std::shared_ptr<Arrival>>> MirroredBlobs::begin(BlobRequest request) {
  HANSA_CO_TRY(auto arrival, join(request));
  if (request.target.source.via.size() > 1 && !request.separate) {
    const auto state = co_await io::with_deadline(loop_suspicion, arrival->wait(Arrival::Stage::arriving));
    if (state || state.error().code != ErrorCode::timeout) co_return arrival;
    request.separate = true;
    HANSA_CO_TRY(arrival, join(request));
  }
  HANSA_CO_RETURN_IF_ERROR(co_await arrival->wait(Arrival::Stage::arriving));
  co_return arrival;
}

io::Task<Result<MirroredBlobs::Opened>> MirroredBlobs::open(BlobRequest request, registry::BlobPull pull) {
  blob::FetchStore& local = context_.ports.plane.fetch_store();
  HANSA_CO_TRY(const auto arrival, co_await begin(request));
  Arrival::State state = arrival->state();
  const bool downloading = state.partial != nullptr || state.verified;
  Opened opened{.reader = nullptr, .shared = arrival->claimed.exchange(true) || !downloading};
  bool to_end = reads_to_end(pull, request.size.value_or(0));
  // The download may be that of a manifest which declares another size.
  if (state.partial && request.size && *request.size != state.partial->size()) to_end = false;
  // After wrong bytes from another member, the download has started over, and a client waits for its end.
  if (state.partial && state.partial->is_wrong()) to_end = false;
  // If all of a blob would be withheld, waiting costs nothing and lets a failure become a status code.
  if (to_end && state.partial && state.stage < Arrival::Stage::verified &&
      state.partial->size() > blob::withheld_tail) {
    opened.reader = (co_await bytes_.follow(passed_.load_of(request), state.partial)).value_or(nullptr);
    if (opened.reader) co_return opened;
  }
  // Without a file, a later offset takes as long to reach as a second attempt to store the blob, which lasts.
  const bool whole = to_end && pull.offset == 0 && pull.further.empty();
  const Arrival::Stage awaited_stage = whole ? Arrival::Stage::passing : Arrival::Stage::verified;
  HANSA_CO_TRY(state, co_await arrival->wait(awaited_stage));
  if (state.verified) opened.reader = (co_await local.open(request.digest)).value_or(nullptr);
  if (opened.reader) co_return opened;
  if (!whole || state.stage == Arrival::Stage::ended) {
    HANSA_CO_TRY(state, co_await arrival->wait(Arrival::Stage::ended));
    if (!state.error) co_return opened;
    if (!is_store_failure(*state.error)) co_return *state.error;
  }
  if (!request.size) request.size = state.size;
  auto start = state.window ? state.window->follow(0, max_window_wait) : nullptr;
  HANSA_CO_TRY(auto reader, co_await passed_.open(request, pull, std::move(start)));
  co_return Opened{.reader = std::move(reader)};
}

io::Task<Result<void>> MirroredBlobs::store(BlobRequest request) {
  if (!find(request)) {
    HANSA_CO_TRY(const bool elsewhere, co_await owners_.store(request));
    if (elsewhere) co_return {};
  }
  HANSA_CO_TRY(const auto arrival, co_await begin(std::move(request)));
  HANSA_CO_TRY(const auto state, co_await arrival->wait(Arrival::Stage::ended));
  if (state.error) co_return *state.error;
  co_return {};
}

Result<bool> MirroredBlobs::prefetch(BlobRequest request) {
  request.target.source.background = true;
  HANSA_TRY(const auto arrival, join(request));
  // A client can have read all of the blob before the arrival advances.
  const Arrival::State state = arrival->state();
  return state.verified || (state.partial && state.partial->is_verified());
}

// ---- Requests of other members --------------------------------------------------------------------------------------

void MirroredBlobs::serve(cluster::PeerDispatch& dispatch) {
  for (const std::string_view verb : {blob_verb, store_verb}) {
    dispatch.on(std::string(verb), [this](io::NodeId from, io::PeerRequest call) {
      return answer_peer(std::move(from), std::move(call));
    });
  }
}

io::Task<Result<io::PeerResponse>> MirroredBlobs::answer_peer(io::NodeId from, io::PeerRequest call) {
  if (stopped_) co_return make_error(ErrorCode::unavailable, "this member is stopping");
  HANSA_CO_TRY(const OwnerRequest request, decode_owner_request(call.arguments, context_));
  std::optional<Error> error;
  if (call.verb == blob_verb) {
    chain::Supplier supplier{.open = [&] { return open_for_peer(request.blob, request.chain.offset.value_or(0)); },
                             .fetch = [&] { return fetch_for_peer(request.blob); }};
    const std::string& self = context_.ports.cluster->members.self().value();
    HANSA_CO_TRY(auto reply, co_await context_.chains.answer(arrival_key(request.blob), self, from.value(),
                                                             request.chain, std::move(supplier)));
    if (!reply.origin_error) co_return chain::to_peer_response(std::move(reply), {.urgent = true});
    error = std::move(reply.origin_error);
  } else if (auto stored = co_await io::with_deadline(peer_poll_interval, store(request.blob)); !stored) {
    error = std::move(stored).error();
  }
  if (!error) co_return io::PeerResponse{.result = "{}", .body = nullptr};
  if (error->code == ErrorCode::timeout) co_return io::PeerResponse{.result = encode_owner_wait(), .body = nullptr};
  // If this node is the problem, the caller should go on to the next member.
  if (blob::is_local_error(error->code) || error->code == ErrorCode::too_many) {
    co_return make_error(ErrorCode::unavailable, Subject::blob, error->message);
  }
  co_return io::PeerResponse{.result = encode_owner_error(*error), .body = nullptr};
}

// A member that cannot store the blob still tracks the chain of the others.
io::Task<Result<void>> MirroredBlobs::fetch_for_peer(BlobRequest request) {
  HANSA_CO_TRY(const auto arrival, co_await begin(std::move(request)));
  const Arrival::State state = arrival->state();
  if (state.error && !is_store_failure(*state.error)) co_return *state.error;
  co_return {};
}

// Opens only bytes that the repository may have: those of its arrival, or a blob that it contains.
io::Task<PassedBlobs::Opened> MirroredBlobs::open_for_peer(BlobRequest request, std::uint64_t offset) {
  blob::FetchStore& local = context_.ports.plane.fetch_store();
  if (const auto arrival = find(request)) {
    const Arrival::State state = arrival->state();
    // The arrival may follow the download of another repository, which the chain does not know under this key.
    if (state.partial && !state.partial->is_wrong() && !state.partial->is_verified()) {
      blob::Load load{.key = arrival_key(request)};
      if (auto followed = co_await bytes_.follow(std::move(load), state.partial)) co_return followed;
    }
    if (state.verified || (state.partial && state.partial->is_verified())) {
      if (auto copy = co_await local.open(request.digest)) co_return copy;
    }
  }
  registry::BlobPull pull;
  pull.offset = offset;
  const auth::Access member({}, auth::allow_everything());
  HANSA_CO_TRY(auto stored,
               co_await context_.ports.registry.get_blob(member, request.target.local, request.digest, pull));
  co_return std::move(stored.reader);
}

}  // namespace hansa::mirror
