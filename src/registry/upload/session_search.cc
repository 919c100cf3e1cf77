#include "registry/upload/session_search.h"

#include <algorithm>
#include <tuple>

#include "base/io/scope.h"
#include "base/json_fields.h"
#include "registry/permissions.h"

#include "base/strings.h"

namespace hansa::registry {

void for_fields(Is<SessionClaim> auto& claim, auto field) {
  field.required("term", claim.term);
  field("open", claim.open);
  field.required("received", claim.received);
}

namespace {

Error no_claim_error() {
  return make_error(ErrorCode::not_found, Subject::upload,
                    "no node has this upload: it ended, expired, or was lost with its node; start a new one");
}

Error unreachable_peers_error(const std::string& members) {
  return make_error(ErrorCode::unavailable, Subject::upload,
                    "a node that may have this upload is not responding; try again later (" + members + ")");
}

bool is_any_draining(const cluster::Membership& members) {
  return std::ranges::any_of(members.members(), [](const cluster::MemberState& member) {
    return member.record.state == catalog::NodeState::draining;
  });
}

std::optional<SessionClaim> decode_claim(io::NodeId node, const std::string& text) {
  SessionClaim claim{.node = std::move(node)};
  if (!read_fields(parse_json(text), claim, Strictness::lenient)) return std::nullopt;
  return claim;
}

}  // namespace

std::optional<SessionChoice> choose_owner(const std::vector<SessionClaim>& claims, const io::NodeId& opened_by) {
  if (claims.empty()) return std::nullopt;
  const auto rank = [&opened_by](const SessionClaim& claim) {
    return std::tuple(claim.term, claim.open, claim.received, claim.node == opened_by, claim.node);
  };
  SessionChoice choice{.best = *std::ranges::max_element(claims, {}, rank)};
  const auto differs = [&choice](const SessionClaim& claim) { return claim.received != choice.best.received; };
  choice.offset_unconfirmed = choice.best.node != opened_by || std::ranges::any_of(claims, differs);
  // A new term invalidates the other nodes' replicas before a new one exists, so it is avoided if possible. It is
  // needed after an earlier takeover, because that owner may merely be slow and could continue.
  choice.next_term = choice.best.term + (choice.offset_unconfirmed || choice.best.term > 0 ? 1 : 0);
  return choice;
}

// ---- Collecting claims ----

struct SessionSearch::PeerClaims {
  std::vector<SessionClaim> claims;
  std::string responsive_errors;  // Errors from peers that answer heartbeats.
  std::string live_errors;        // Errors from peers that have a liveness lease.
  bool peer_restarting = false;   // A peer that did not respond has announced a shutdown.
};

io::Task<void> SessionSearch::ask_peer(cluster::MemberState member, std::string arguments, PeerClaims* replies) {
  io::PeerRequest request{.verb = "upload.find", .arguments = std::move(arguments), .body = nullptr};
  const io::Duration limit = deps_.heartbeats.fresh(member.id) ? busy_search_timeout : search_timeout;
  auto answer = co_await io::with_deadline(limit, deps_.peers.call(member.id, std::move(request)));
  if (answer) {
    auto claim = decode_claim(member.id, answer->result);
    if (claim) replies->claims.push_back(*std::move(claim));
    co_return;
  }
  if (answer.error().code == ErrorCode::not_found) co_return;
  if (deps_.heartbeats.leaving(member.id)) replies->peer_restarting = true;
  const std::string what = member.id.value() + ": " + answer.error().message;
  if (deps_.heartbeats.fresh(member.id)) strings::append_item(replies->responsive_errors, "; ", what);
  if (member.alive) strings::append_item(replies->live_errors, "; ", what);
}

io::Task<std::optional<SessionClaim>> SessionSearch::local_claim(std::string id) {
  SessionClaim claim{.node = deps_.members.self()};
  if (const auto open = deps_.sessions.find(id)) {
    claim.term = open->term;
    claim.open = true;
    claim.received = open->received;
    co_return claim;
  }
  if (const auto kept = deps_.relays.find_received(id)) {
    claim.term = kept->term;
    claim.received = kept->size;
    co_return claim;
  }
  auto file = co_await deps_.blobs.read_staged(id);
  if (!file) co_return std::nullopt;
  const auto size = co_await (*file)->size();
  if (!size) co_return std::nullopt;
  claim.received = *size;
  co_return claim;
}

io::Task<Result<io::PeerResponse>> SessionSearch::on_find(io::PeerRequest request) {
  const auto json = parse_json(request.arguments);
  if (!json.is_object()) co_return make_error(ErrorCode::invalid, Subject::request, "malformed upload.find request");
  HANSA_CO_TRY(const auto repository, oci::RepositoryName::parse(json_string(json, "repository")));
  std::string id = json_string(json, "session");
  if (!deps_.sessions.ids().opened_by(repository, json_string(json, "user"), id)) co_return no_claim_error();
  const auto claim = co_await local_claim(std::move(id));
  if (!claim) co_return no_claim_error();
  co_return io::PeerResponse{.result = encode_fields(*claim), .body = nullptr};
}

io::Task<SessionSearch::PeerClaims> SessionSearch::collect_claims(Query query, bool only_live) {
  const std::string arguments =
      Json{{"repository", query.repository.text()}, {"user", query.user}, {"session", query.id}}.dump();
  PeerClaims replies;
  io::TaskContext& context = co_await io::current_context();
  const io::InPhase phase(context, io::Phase::peer);
  io::TaskScope scope(context);
  for (const auto& member : deps_.members.members()) {
    if (member.id == deps_.members.self() || (only_live && !member.alive)) continue;
    scope.spawn("ask a peer for an upload", ask_peer(member, arguments, &replies));
  }
  co_await scope.join();
  co_return replies;
}

io::Task<std::uint64_t> SessionSearch::highest_term(Query query) {
  const auto replies = co_await collect_claims(std::move(query), true);
  std::uint64_t highest = 0;
  for (const auto& claim : replies.claims) highest = std::max(highest, claim.term);
  co_return highest;
}

io::Task<Result<io::NodeId>> SessionSearch::find(Query query) {
  const io::BootTime began = deps_.boot_time();
  while (true) {
    bool peer_restarting = false;
    auto found = co_await find_once(query, &peer_restarting);
    // During a handover, the new owner may have answered before it had the session, and the old one afterwards.
    if (!found && found.error().code == ErrorCode::not_found && is_any_draining(deps_.members)) {
      found = co_await find_once(query, &peer_restarting);
    }
    if (found || found.error().code != ErrorCode::unavailable) co_return found;
    if (!peer_restarting || deps_.boot_time() - began >= peer_restart_timeout) co_return found;
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(cluster::heartbeat_interval));
  }
}

io::Task<Result<io::NodeId>> SessionSearch::find_once(Query query, bool* peer_restarting) {
  auto replies = co_await collect_claims(query, false);
  // The local claim comes last, because the session may have moved here while the peers were being asked.
  if (auto own = co_await local_claim(query.id)) replies.claims.push_back(*std::move(own));
  *peer_restarting = replies.peer_restarting;
  if (!replies.responsive_errors.empty()) co_return unreachable_peers_error(replies.responsive_errors);
  auto choice = choose_owner(replies.claims, query.opened_by);
  if (!choice) co_return replies.live_errors.empty() ? no_claim_error() : unreachable_peers_error(replies.live_errors);
  const io::NodeId at = choice->best.node;
  if (at == deps_.members.self() && !choice->best.open) {
    HANSA_CO_RETURN_IF_ERROR(co_await take_over(std::move(query), *std::move(choice)));
  }
  co_return at;
}

// ---- Takeover ----

// Only one takeover per session may run at a time, because two would write to the same file.
io::Task<Result<void>> SessionSearch::take_over(Query query, SessionChoice choice) {
  const std::string id = query.id;
  {
    const MutexLock guard(mutex_);
    if (!takeovers_in_progress_.insert(id).second) {
      co_return make_error(ErrorCode::too_many, Subject::upload, "another request for this upload is in progress");
    }
  }
  auto taken = co_await take_over_exclusively(std::move(query), std::move(choice));
  const MutexLock guard(mutex_);
  takeovers_in_progress_.erase(id);
  co_return taken;
}

io::Task<Result<void>> SessionSearch::take_over_exclusively(Query query, SessionChoice choice) {
  if (deps_.sessions.full()) {
    co_return make_error(ErrorCode::too_many, Subject::upload, "too many uploads are open; try again later");
  }
  auto kept = co_await deps_.relays.take_over(query.id);
  if (!kept && kept.error().code == ErrorCode::timeout) {
    co_return make_error(ErrorCode::unavailable, Subject::upload,
                         "data of this upload is still being written; try again later");
  }
  // `taken` reserves the upload's id among the relayed uploads until the session is open. Otherwise the former owner
  // could relay into the same file again.
  HANSA_CO_TRY(auto taken, std::move(kept));
  if (taken.staged) {
    const std::uint64_t received = taken.staged->size();
    const auto state =
        choice.offset_unconfirmed ? UploadSession::State::offset_unconfirmed : UploadSession::State::receiving;
    HANSA_CO_RETURN_IF_ERROR(
        deps_.sessions.adopt(query.id, quota_key(query.user, {}), std::move(taken.staged), choice.next_term, state));
    deps_.log.info("took over an upload from an unresponsive node",
                   {{"peer", query.opened_by.value()}, {"bytes", received}});
    co_return {};
  }
  // Another request may have opened the session in the meantime.
  if (deps_.sessions.find(query.id)) co_return {};
  HANSA_CO_TRY(const auto held, co_await deps_.sessions.acquire(std::move(query.repository), std::move(query.user),
                                                                std::move(query.id)));
  deps_.sessions.start_term(*held, choice.next_term, choice.offset_unconfirmed);
  co_return {};
}

// ---- Hints ----

std::optional<io::NodeId> SessionSearch::hint(const std::string& id) const {
  const MutexLock guard(mutex_);
  const auto known = hints_.find(id);
  if (known == hints_.end()) return std::nullopt;
  return known->second;
}

void SessionSearch::set_hint(const std::string& id, io::NodeId at) {
  const MutexLock guard(mutex_);
  if (hints_.size() >= max_hints) hints_.clear();
  hints_[id] = std::move(at);
}

void SessionSearch::clear_hint(const std::string& id) {
  const MutexLock guard(mutex_);
  hints_.erase(id);
}

}  // namespace hansa::registry
