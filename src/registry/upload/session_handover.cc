#include "registry/upload/session_handover.h"

#include <algorithm>

#include "base/io/wait.h"
#include "base/json.h"

namespace hansa::registry {
namespace {

constexpr io::Duration pin_poll_interval = std::chrono::milliseconds(5);
constexpr io::Duration adopt_timeout = std::chrono::seconds(2);
constexpr int max_adopt_attempts = 2;
constexpr std::size_t max_skipped_rounds = 30;

// The wire names of the states in which a session has a staged file.
constexpr std::pair<UploadSession::State, std::string_view> movable_states[] = {
    {UploadSession::State::receiving, "receiving"},
    {UploadSession::State::first_body_interrupted, "first_body_interrupted"},
    {UploadSession::State::later_body_interrupted, "later_body_interrupted"},
    {UploadSession::State::offset_unconfirmed, "offset_unconfirmed"}};

struct AdoptRequest {
  std::string id;
  std::string client;
  oci::Algorithm algorithm = oci::Algorithm::sha256;
  std::uint64_t term = 0;
  std::uint64_t size = 0;
  UploadSession::State state = UploadSession::State::offset_unconfirmed;
};

std::string encode_adopt_request(const UploadSession& session) {
  Json out = {{"session", session.id()},
              {"client", session.client()},
              {"algorithm", oci::to_string(session.algorithm())},
              {"term", session.term() + 1},
              {"size", session.size()}};
  for (const auto& [state, name] : movable_states) {
    if (state == session.state()) out["state"] = name;
  }
  return format_json(out);
}

Result<AdoptRequest> decode_adopt_request(const std::string& text) {
  const auto json = parse_json(text);
  if (!json.is_object()) return make_error(ErrorCode::invalid, Subject::request, "malformed upload.adopt request");
  AdoptRequest out{.id = json_string(json, "session"),
                   .client = json_string(json, "client"),
                   .term = json_number(json, "term"),
                   .size = json_number(json, "size")};
  HANSA_TRY(out.algorithm, oci::parse_algorithm(json_string(json, "algorithm")));
  for (const auto& [state, name] : movable_states) {
    if (json_string(json, "state") == name) out.state = state;
  }
  return out;
}

bool is_unanswered(const Error& error) {
  return error.code == ErrorCode::timeout || error.code == ErrorCode::ambiguous || error.code == ErrorCode::cancelled;
}

// Answers upload.adopt for a session that is open or finished here. In the same term, it is a repeated request.
Result<io::PeerResponse> answer_for_open_session(const UploadSessions::Summary& open, const AdoptRequest& request) {
  if (open.term == request.term && open.received >= request.size) {
    return io::PeerResponse{.result = "{}", .body = nullptr};
  }
  return make_error(ErrorCode::conflict, Subject::upload, "this node has already taken over the upload");
}

}  // namespace

bool SessionHandover::is_active() const {
  const auto members = deps_.members.members();
  const auto self = std::ranges::find(members, deps_.members.self(), &cluster::MemberState::id);
  return self != members.end() && self->record.state == catalog::NodeState::active;
}

bool SessionHandover::is_full() const {
  const auto members = deps_.members.members();
  const cluster::MemberState* self = members.find(deps_.members.self());
  return self != nullptr && self->load.full;
}

std::optional<io::NodeId> SessionHandover::unanswered_peer(const std::string& id) {
  const MutexLock guard(mutex_);
  std::erase_if(unanswered_, [this](const auto& entry) { return !deps_.sessions.find(entry.first); });
  const auto found = unanswered_.find(id);
  return found == unanswered_.end() ? std::nullopt : std::optional(found->second);
}

io::Task<Result<std::shared_ptr<const void>>> SessionHandover::pin(std::string id) {
  while (true) {
    if (unanswered_peer(id)) {
      const Outcome outcome = co_await try_move(id);
      if (outcome == Outcome::failed && unanswered_peer(id)) {
        co_return make_error(ErrorCode::unavailable, Subject::upload,
                             "this upload is moving to a member that has not answered yet; try again later");
      }
    }
    {
      const MutexLock guard(mutex_);
      if (!moving_.contains(id) && !unanswered_.contains(id)) {
        ++pins_[id];
        break;
      }
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(pin_poll_interval));
  }
  const auto unpin = [this, id](const void*) {
    const MutexLock guard(mutex_);
    if (--pins_[id] == 0) pins_.erase(id);
  };
  co_return std::shared_ptr<const void>(this, unpin);
}

// The caller opens the session before this reads the node's state. Either this function or move_all() therefore sees a
// session that is opened just as the drain begins.
io::Task<Result<void>> SessionHandover::place_new(std::string id) {
  if (is_active() && !is_full()) co_return {};
  const Outcome outcome = co_await try_move(id);
  if (outcome == Outcome::failed && !deps_.sessions.find(id)) {
    co_return make_error(ErrorCode::unavailable, Subject::upload,
                         "the member that should take this upload did not answer; try again");
  }
  HANSA_CO_RETURN_IF_ERROR(co_await pin(std::move(id)));  // move_all() may be moving the session.
  co_return {};
}

io::Task<std::set<std::string>> SessionHandover::move_all() {
  std::set<std::string> remaining;
  const std::vector<std::string> ids = deps_.sessions.unfinished();
  std::map<std::string, Backoff> backoffs;
  for (const std::string& id : ids) {
    Backoff backoff = backoffs_[id];
    if (backoff.skip > 0) {
      --backoff.skip;
    } else {
      const Outcome outcome = co_await try_move(id);
      if (outcome == Outcome::moved) continue;
      if (outcome == Outcome::failed) backoff.skip = std::min(backoff.failures++, max_skipped_rounds);
    }
    remaining.insert(id);
    backoffs.emplace(id, backoff);
  }
  backoffs_ = std::move(backoffs);
  co_return remaining;
}

io::Task<SessionHandover::Outcome> SessionHandover::try_move(std::string id) {
  {
    const MutexLock guard(mutex_);
    if (pins_.contains(id) || !moving_.insert(id).second) co_return Outcome::busy;
  }
  Outcome outcome = Outcome::busy;
  if (const auto session = deps_.sessions.try_acquire(id)) {
    const auto transferred = co_await transfer(**session);
    outcome = transferred ? Outcome::moved : Outcome::failed;
    if (!transferred) {
      deps_.log.debug("failed to hand over an upload", {{"upload", id}, {"error", transferred.error().message}});
    }
  }
  const MutexLock guard(mutex_);
  moving_.erase(id);
  co_return outcome;
}

io::Task<Result<void>> SessionHandover::transfer(UploadSession& session) {
  if (auto peer = unanswered_peer(session.id())) co_return co_await ask_to_adopt(session, *std::move(peer), true);
  UploadReplica& replica = session.replica();
  co_await replica.catch_up(session.relayed_upload(true), session.size());
  if (auto peer = replica.peer_with(session.size())) co_return co_await ask_to_adopt(session, *std::move(peer), false);
  const bool superseded = replica.superseded();
  replica.release();
  if (!superseded) co_return make_error(ErrorCode::unavailable, "no other member accepts the upload");
  co_await give_up(session);
  co_return {};
}

io::Task<Result<void>> SessionHandover::ask_to_adopt(UploadSession& session, io::NodeId peer, bool repeated) {
  Result<io::PeerResponse> adopted = make_error(ErrorCode::internal, "the peer was not asked");
  bool may_have_adopted = repeated;
  for (int attempt = 0; attempt < max_adopt_attempts; ++attempt) {
    io::PeerRequest request{.verb = "upload.adopt", .arguments = encode_adopt_request(session), .body = nullptr};
    adopted = co_await io::with_deadline(adopt_timeout, deps_.peers.call(peer, std::move(request)));
    if (adopted || !is_unanswered(adopted.error())) break;
    may_have_adopted = true;
  }
  const bool superseded = session.replica().superseded() || (!adopted && adopted.error().code == ErrorCode::conflict);
  // The peer must keep its bytes. After a failure, the next attempt starts a new relay, possibly to another peer.
  session.replica().release();
  if (adopted) deps_.search.set_hint(session.id(), peer);
  if (adopted || superseded) {
    co_await give_up(session);
    co_return {};
  }
  if (!may_have_adopted) co_return std::move(adopted).error();
  if (session.size() == 0) {  // Its client loses nothing by starting again.
    co_await give_up(session);
    co_return std::move(adopted).error();
  }
  // A call that was not delivered says nothing about the earlier one. Only the subject tells it from a refusal.
  const Error& error = adopted.error();
  const bool refused =
      !is_unanswered(error) && (error.code != ErrorCode::unavailable || error.subject == Subject::upload);
  deps_.heartbeats.follow(peer);
  const bool in_doubt = !refused && deps_.heartbeats.fresh(peer);
  // Otherwise this is a takeover from the peer, which would have the next term and may have received more bytes (H12).
  if (!in_doubt) deps_.sessions.start_term(session, session.term() + 2, true);
  const MutexLock guard(mutex_);
  unanswered_.erase(session.id());
  if (in_doubt) unanswered_.emplace(session.id(), std::move(peer));
  co_return std::move(adopted).error();
}

io::Task<void> SessionHandover::give_up(UploadSession& session) {
  const auto discarded = co_await session.discard();
  if (!discarded) {
    deps_.log.warn("failed to remove an upload that was handed over", {{"error", discarded.error().message}});
  }
}

io::Task<Result<io::PeerResponse>> SessionHandover::on_adopt(io::PeerRequest peer_request) {
  HANSA_CO_TRY(auto request, decode_adopt_request(peer_request.arguments));
  if (const auto open = deps_.sessions.find(request.id)) co_return answer_for_open_session(*open, request);
  if (!is_active()) co_return make_error(ErrorCode::unavailable, Subject::upload, "this node is draining too");
  if (is_full()) co_return make_error(ErrorCode::out_of_space, Subject::upload, "the disk of this node is full");
  if (deps_.sessions.full()) co_return make_error(ErrorCode::too_many, Subject::upload, "too many uploads are open");
  const auto received = deps_.relays.find_received(request.id);
  if (received && received->term >= request.term) {
    co_return make_error(ErrorCode::conflict, Subject::upload, "another node has taken over this upload");
  }
  // `taken` gives this task exclusive use of the staged file. A repeated request may have had it first.
  HANSA_CO_TRY(auto taken, co_await deps_.relays.take_over(request.id));
  if (const auto open = deps_.sessions.find(request.id)) co_return answer_for_open_session(*open, request);
  if (request.size == 0) {
    // No relay is started for an empty session. Any bytes here are from a body that the client has since replaced.
    taken.staged.reset();
    HANSA_CO_RETURN_IF_ERROR(co_await deps_.blobs.discard_staged(request.id));
    HANSA_CO_TRY(taken.staged, co_await deps_.blobs.create_staged(request.id, request.algorithm));
  }
  if (!taken.staged || taken.staged->size() != request.size) {
    co_return make_error(ErrorCode::range, Subject::upload, "this node does not have the bytes of the upload");
  }
  HANSA_CO_RETURN_IF_ERROR(deps_.sessions.adopt(request.id, std::move(request.client), std::move(taken.staged),
                                                request.term, request.state));
  co_return io::PeerResponse{.result = "{}", .body = nullptr};
}

}  // namespace hansa::registry
