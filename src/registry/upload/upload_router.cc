#include "registry/upload/upload_router.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "base/io/byte_source.h"
#include "base/io/stall_timeout.h"
#include "base/io/wait.h"
#include "base/json.h"
#include "registry/permissions.h"
#include "registry/upload/rewind_source.h"

namespace hansa::registry {
namespace {

// BorrowedSource lets a call to a peer read the body of a client's request. After detach() the body is no longer
// accessed, even if the call still refers to this source. The source also records the body's own error, which the call
// may wrap in another.
//
// Thread safety: use it only on the request's executor.
class BorrowedSource final : public io::ByteSource {
 public:
  explicit BorrowedSource(io::ByteSource& body) : body_(&body) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (body_ == nullptr) co_return make_error(ErrorCode::disconnected, "the client's request has ended");
    reading_ = true;
    auto got = co_await body_->read(out);
    reading_ = false;
    if (!got) {
      error_ = got.error();
    } else {
      bytes_read_ += *got;
      ended_ = *got == 0;
    }
    for (const auto& waiter : std::exchange(waiting_, {})) waiter.complete(true);
    co_return got;
  }

  // Waits for any read in progress and disconnects from the body, which may then be destroyed.
  io::Task<void> detach() {
    if (reading_) {
      auto wait = io::wait_for<bool>([this](io::Completion<bool> completion) -> io::Work {
        waiting_.push_back(std::move(completion));
        return nullptr;
      });
      co_await wait;
    }
    body_ = nullptr;
  }

  std::uint64_t bytes_read() const { return bytes_read_; }
  bool reading() const { return reading_; }  // Returns true while a read is waiting for the client.
  bool ended() const { return ended_; }
  const std::optional<Error>& error() const { return error_; }

 private:
  io::ByteSource* body_;
  bool reading_ = false;
  bool ended_ = false;
  std::uint64_t bytes_read_ = 0;
  std::optional<Error> error_;
  std::vector<io::Completion<bool>> waiting_;
};

// The number of nodes to which one request may be forwarded in turn.
constexpr int max_forwards = 3;
// Applies to a forwarded request without a body.
constexpr io::Duration forward_timeout = std::chrono::seconds(5);
// Applies while the owner accepts no bytes of the body.
constexpr io::Duration forward_stall_timeout = std::chrono::seconds(10);
// Applies instead once the owner waits longer for its relay peer (cluster::RelayOptions::max_abandoned_bytes).
constexpr io::Duration large_forward_stall_timeout = std::chrono::seconds(25);
// Applies after the last byte, while the owner syncs, replicates and commits.
constexpr io::Duration forward_commit_timeout = std::chrono::minutes(2);

struct ForwardResult {
  Result<UploadStatus> response;
  bool reachable = true;
  bool unavailable = false;  // The peer did not receive the request, or replied that it cannot serve it now.
  std::optional<io::NodeId> actual_owner = std::nullopt;  // Set if the peer replied that another node is the owner.
  bool body_consumed = false;                             // At least one byte of the body was read.
};

struct BodyProgress {
  bool consumed = false;
  std::optional<Error> client_error = std::nullopt;
};

// Translates the error of a forwarded request for the client. Failures between nodes, including authentication
// failures, are not the client's fault and become ErrorCode::unavailable.
Error to_client_error(Error error, const io::NodeId& owner) {
  if (error.code == ErrorCode::denied && error.subject == Subject::repository) return error;  // See require_open().
  switch (error.code) {
    case ErrorCode::unavailable:
    case ErrorCode::timeout:
    case ErrorCode::disconnected:
    case ErrorCode::unauthenticated:
    case ErrorCode::denied:
    case ErrorCode::unsupported:
    case ErrorCode::internal:
      return make_error(ErrorCode::unavailable, Subject::upload,
                        "the node " + owner.value() + ", which owns this upload, cannot serve it now; " +
                            "try again later: " + error.message);
    default: return error;
  }
}

bool is_unreachable(ErrorCode code) {
  return code == ErrorCode::unavailable || code == ErrorCode::timeout || code == ErrorCode::disconnected ||
         code == ErrorCode::ambiguous;
}

io::PeerResponse received_response(std::uint64_t received) {
  return {.result = Json{{"received", received}}.dump(), .body = nullptr};
}

io::PeerRequest encode_upload_request(const UploadRequest& request) {
  Json arguments = {{"user", request.user}, {"repository", request.repository.text()}, {"session", request.session}};
  if (request.range) {
    arguments["first"] = request.range->first;
    arguments["last"] = request.range->last;
  }
  if (request.declared_size > 0) arguments["length"] = request.declared_size;
  if (request.digest) arguments["digest"] = request.digest->text();
  if (request.allowed == AllowedBy::name_space) arguments["inNamespace"] = true;
  return {.verb = std::string(wire_name(request.verb)), .arguments = arguments.dump(), .body = nullptr};
}

Result<UploadRequest> decode_upload_request(UploadVerb verb, const std::string& arguments) {
  const auto json = parse_json(arguments);
  if (!json.is_object()) return make_error(ErrorCode::invalid, Subject::request, "malformed forwarded upload request");
  HANSA_TRY(auto repository, oci::RepositoryName::parse(json_string(json, "repository")));
  UploadRequest request{.verb = verb,
                        .repository = std::move(repository),
                        .user = json_string(json, "user"),
                        .session = json_string(json, "session")};
  request.declared_size = json_number(json, "length");
  if (json_flag(json, "inNamespace")) request.allowed = AllowedBy::name_space;
  if (const auto first = find_json_number(json, "first")) {
    request.range = ChunkRange{.first = *first, .last = find_json_number(json, "last").value_or(*first)};
  }
  if (verb == UploadVerb::finish) {
    HANSA_TRY(request.digest, oci::Digest::parse(json_string(json, "digest")));
  }
  return request;
}

io::Task<Result<io::PeerResponse>> call_owner(const UploadRouter::Cluster& nodes, io::NodeId owner,
                                              const UploadRequest& upload, io::ByteSource* body,
                                              BodyProgress* body_progress) {
  io::PeerRequest request = encode_upload_request(upload);
  if (body == nullptr) {
    co_return co_await io::with_deadline(forward_timeout, nodes.peers.call(std::move(owner), std::move(request)));
  }
  auto source = std::make_shared<BorrowedSource>(*body);
  request.body = source;
  // Waiting for a slow client counts as progress, because it is not the owner's fault.
  io::ProgressCounter progress = [&, client_waits = std::uint64_t{0}, committing = false]() mutable {
    if (source->reading()) ++client_waits;
    // An empty body ends before the owner has accepted anything, so only its heartbeats show that it is at work.
    committing = committing || (source->ended() && nodes.heartbeats.fresh(owner));
    return source->bytes_read() + client_waits + (committing ? 1U : 0U);
  };
  io::StallLimit timeout = [source, start = upload.range ? upload.range->first : 0] {
    if (source->ended()) return forward_commit_timeout;
    const bool is_large = start + source->bytes_read() > cluster::RelayOptions().max_abandoned_bytes;
    return is_large ? large_forward_stall_timeout : forward_stall_timeout;
  };
  auto response = co_await io::with_stall_timeout(std::move(timeout), std::move(progress),
                                                  nodes.peers.call(owner, std::move(request)));
  co_await source->detach();
  *body_progress = {.consumed = source->bytes_read() > 0, .client_error = source->error()};
  co_return response;
}

io::Task<ForwardResult> forward_request(const UploadRouter::Cluster& nodes, io::NodeId owner,
                                        const UploadRequest& request, io::ByteSource* body) {
  BodyProgress progress;
  const auto response = co_await call_owner(nodes, owner, request, body, &progress);
  const auto unavailable = [&owner](const std::string& message) {
    return to_client_error(make_error(ErrorCode::unavailable, Subject::upload, message), owner);
  };
  // If the client's own body failed, that error is more useful than the peer's.
  if (!response && progress.client_error) co_return ForwardResult{.response = *progress.client_error};
  if (!response) {
    co_return ForwardResult{.response = to_client_error(response.error(), owner),
                            .reachable = !is_unreachable(response.error().code),
                            .unavailable = response.error().code == ErrorCode::unavailable,
                            .body_consumed = progress.consumed};
  }
  const auto json = parse_json(response->result);
  const auto received = find_json_number(json, "received");
  if (received) {
    co_return ForwardResult{.response = UploadStatus{.session = request.session, .received = *received},
                            .body_consumed = progress.consumed};
  }
  std::string actual_owner = json_string(json, "elsewhere");
  if (actual_owner.empty()) co_return ForwardResult{.response = unavailable("its response is malformed")};
  co_return ForwardResult{.response = unavailable("the upload has moved to " + actual_owner),
                          .actual_owner = io::NodeId(std::move(actual_owner)),
                          .body_consumed = progress.consumed};
}

bool is_live_member(const cluster::Membership& members, const io::NodeId& node) {
  return std::ranges::any_of(members.members(),
                             [&node](const cluster::MemberState& member) { return member.id == node && member.alive; });
}

}  // namespace

io::Task<Result<void>> UploadRouter::push(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                          io::ByteSource& body) {
  if (failover_ && failover_->handover.is_full()) {
    return push_in_session(std::move(who), std::move(repository), std::move(digest), body);
  }
  return local_.push(std::move(who), std::move(repository), std::move(digest), body);
}

// Unlike a push in one step, a session can move to a member that has space.
io::Task<Result<void>> UploadRouter::push_in_session(auth::Access who, oci::RepositoryName repository,
                                                     oci::Digest digest, io::ByteSource& body) {
  HANSA_CO_TRY(const auto opened, co_await begin(who, repository, digest.algorithm()));
  auto finished = co_await finish(who, repository, opened.session, std::nullopt, body, std::move(digest));
  // The client does not know the session, so it cannot resume. If this fails too, the session expires.
  if (!finished) (void)co_await cancel(std::move(who), std::move(repository), opened.session);
  co_return finished;
}

io::Task<Result<UploadStatus>> UploadRouter::begin(auth::Access who, oci::RepositoryName repository,
                                                   oci::Algorithm algorithm) {
  HANSA_CO_TRY(auto opened, co_await local_.begin(std::move(who), std::move(repository), algorithm));
  if (failover_) HANSA_CO_RETURN_IF_ERROR(co_await failover_->handover.place_new(opened.session));
  co_return opened;
}

io::Task<Result<UploadStatus>> UploadRouter::status(auth::Access who, oci::RepositoryName repository,
                                                    std::string session) {
  UploadRequest request{
      .verb = UploadVerb::status, .repository = std::move(repository), .user = {}, .session = std::move(session)};
  return route(std::move(who), std::move(request), nullptr);
}

io::Task<Result<UploadStatus>> UploadRouter::append(auth::Access who, oci::RepositoryName repository,
                                                    std::string session, std::optional<ChunkRange> range,
                                                    io::ByteSource& body) {
  UploadRequest request{.verb = UploadVerb::append,
                        .repository = std::move(repository),
                        .user = {},
                        .session = std::move(session),
                        .range = range};
  return route(std::move(who), std::move(request), &body);
}

io::Task<Result<void>> UploadRouter::finish(auth::Access who, oci::RepositoryName repository, std::string session,
                                            std::optional<ChunkRange> range, io::ByteSource& body, oci::Digest digest) {
  UploadRequest request{.verb = UploadVerb::finish,
                        .repository = std::move(repository),
                        .user = {},
                        .session = std::move(session),
                        .range = range,
                        .digest = std::move(digest)};
  HANSA_CO_RETURN_IF_ERROR(co_await route(std::move(who), std::move(request), &body));
  co_return {};
}

io::Task<Result<void>> UploadRouter::cancel(auth::Access who, oci::RepositoryName repository, std::string session) {
  UploadRequest request{
      .verb = UploadVerb::cancel, .repository = std::move(repository), .user = {}, .session = std::move(session)};
  HANSA_CO_RETURN_IF_ERROR(co_await route(std::move(who), std::move(request), nullptr));
  co_return {};
}

io::Task<Result<UploadStatus>> UploadRouter::route(auth::Access who, UploadRequest request, io::ByteSource* body) {
  HANSA_CO_RETURN_IF_ERROR(require(who, auth::Action::create, request.repository));
  request.user = who.identity().user;
  if (body != nullptr) request.declared_size = body->declared_size();
  request.allowed = allowed_by(who, request.repository);
  std::shared_ptr<const void> pinned;
  if (failover_) {
    HANSA_CO_TRY(pinned, co_await failover_->handover.pin(request.session));
  }
  if (cluster_ && !sessions_.find(request.session)) {
    if (auto opened_by = sessions_.ids().opened_by(request.repository, request.user, request.session)) {
      io::NodeId opener(*std::move(opened_by));
      if (failover_) co_return co_await route_to_owner(std::move(request), body, std::move(opener));
      if (opener != cluster_->members.self()) {
        co_return co_await route_to_opener(std::move(request), body, std::move(opener));
      }
    }
  }
  io::MemorySource empty{ConstBytes{}};
  io::ByteSource& source = body == nullptr ? empty : *body;
  co_return co_await local_.execute(std::move(request), source);
}

bool UploadRouter::is_responsive(const io::NodeId& node) const {
  cluster_->heartbeats.follow(node);
  return cluster_->members.members().find(node) != nullptr && cluster_->heartbeats.fresh(node);
}

io::Task<Result<std::optional<io::NodeId>>> UploadRouter::find_owner(const UploadRequest& request,
                                                                     io::NodeId opened_by) {
  SessionSearch::Query query{
      .repository = request.repository, .user = request.user, .id = request.session, .opened_by = std::move(opened_by)};
  auto owner = co_await failover_->search.find(std::move(query));
  if (owner) co_return std::optional(*std::move(owner));
  if (owner.error().code == ErrorCode::not_found) {
    HANSA_CO_TRY(const bool committed, co_await local_.is_already_committed(request));
    if (committed) co_return std::optional<io::NodeId>();
  }
  co_return std::move(owner).error();
}

// Tries the last known owner, or else the node that opened the session. Searches only if that node is unresponsive.
io::Task<Result<UploadStatus>> UploadRouter::route_to_owner(UploadRequest request, io::ByteSource* body,
                                                            io::NodeId opened_by) {
  const io::NodeId& self = cluster_->members.self();
  SessionSearch& search = failover_->search;
  auto owner = std::optional(search.hint(request.session).value_or(opened_by));
  if (!is_responsive(*owner)) owner.reset();
  io::MemorySource empty{ConstBytes{}};
  RewindSource rewindable(body == nullptr ? empty : *body);
  for (int forwards = 0; forwards < max_forwards;) {
    if (!owner || (*owner == self && !sessions_.find(request.session))) {
      HANSA_CO_TRY(owner, co_await find_owner(request, opened_by));
      if (!owner) co_return UploadStatus{.session = std::move(request.session), .received = 0};
    }
    if (*owner == self) co_return co_await local_.execute(std::move(request), rewindable);
    if (*owner == opened_by) {
      search.clear_hint(request.session);
    } else {
      search.set_hint(request.session, *owner);
    }
    ++forwards;
    io::ByteSource* const forwarded_body = body == nullptr ? nullptr : &rewindable;
    auto result = co_await forward_request(*cluster_, *owner, request, forwarded_body);
    if (result.reachable && !result.actual_owner) co_return std::move(result.response);
    search.set_hint(request.session, result.actual_owner.value_or(io::NodeId()));
    const bool stopping = result.unavailable && cluster_->heartbeats.leaving(*owner) && forwards < max_forwards;
    // Resending a body without a range is safe only if the peer is known not to have appended any of it.
    const bool may_resend = result.actual_owner || stopping || request.range;
    if (result.body_consumed && (!may_resend || !rewindable.rewind())) co_return std::move(result.response);
    // If the owner still answers heartbeats and is not shutting down, the failure is transient and it stays the owner.
    if (!result.actual_owner && is_responsive(*owner) && !stopping) co_return std::move(result.response);
    owner = std::move(result.actual_owner);
  }
  co_return make_error(ErrorCode::unavailable, Subject::upload,
                       "the nodes do not yet agree on which of them owns this upload; try again later");
}

io::Task<Result<UploadStatus>> UploadRouter::route_to_opener(UploadRequest request, io::ByteSource* body,
                                                             io::NodeId opened_by) {
  // The view may not yet show a node that has just started.
  if (!is_live_member(cluster_->members, opened_by)) HANSA_CO_RETURN_IF_ERROR(co_await cluster_->catalog.barrier());
  if (is_live_member(cluster_->members, opened_by)) {
    auto result = co_await forward_request(*cluster_, opened_by, request, body);
    if (result.reachable) co_return std::move(result.response);
    // A node that has announced its shutdown and no longer responds will not come back under this id.
    const bool stopped = cluster_->heartbeats.leaving(opened_by) && !cluster_->heartbeats.fresh(opened_by);
    if (!stopped) {
      HANSA_CO_RETURN_IF_ERROR(co_await cluster_->catalog.barrier());
      if (is_live_member(cluster_->members, opened_by)) co_return std::move(result.response);
    }
  }
  HANSA_CO_TRY(const bool committed, co_await local_.is_already_committed(request));
  if (committed) co_return UploadStatus{.session = std::move(request.session), .received = 0};
  co_return make_error(ErrorCode::not_found, Subject::upload,
                       "this upload ended with the node " + opened_by.value() + " that received it; start a new one");
}

io::Task<Result<io::PeerResponse>> UploadRouter::on_forwarded(UploadVerb verb, io::PeerRequest peer_request) {
  HANSA_CO_TRY(auto request, decode_upload_request(verb, peer_request.arguments));
  if (!peer_request.body) peer_request.body = std::make_shared<io::MemorySource>(ConstBytes{});
  std::shared_ptr<const void> pinned;
  if (failover_) {
    HANSA_CO_TRY(pinned, co_await failover_->handover.pin(request.session));
  }
  auto opened_by = sessions_.ids().opened_by(request.repository, request.user, request.session);
  if (failover_ && opened_by && !sessions_.find(request.session)) {
    // A forwarded request is never forwarded again. This node only reports the owner to the sender.
    HANSA_CO_TRY(const auto owner, co_await find_owner(request, io::NodeId(*std::move(opened_by))));
    if (!owner) co_return received_response(0);
    if (*owner != cluster_->members.self()) {
      co_return io::PeerResponse{.result = Json{{"elsewhere", owner->value()}}.dump(), .body = nullptr};
    }
  }
  HANSA_CO_TRY(const auto result, co_await local_.execute(std::move(request), *peer_request.body));
  co_return received_response(result.received);
}

void UploadRouter::serve(cluster::PeerDispatch& dispatch) {
  // Each handler is bound to its verb, and the dispatcher rejects verbs without a handler.
  for (const UploadVerb verb : all_upload_verbs) {
    dispatch.on(std::string(wire_name(verb)),
                [this, verb](io::NodeId, io::PeerRequest request) { return on_forwarded(verb, std::move(request)); });
  }
  if (!failover_) return;
  dispatch.on("upload.find",
              [this](io::NodeId, io::PeerRequest request) { return failover_->search.on_find(std::move(request)); });
  dispatch.on("upload.adopt",
              [this](io::NodeId, io::PeerRequest request) { return failover_->handover.on_adopt(std::move(request)); });
  failover_->relays.set_conflict_check([this](io::NodeId from, std::string id, std::uint64_t term) {
    return sessions_.yield_to(std::move(from), std::move(id), term);
  });
}

}  // namespace hansa::registry
