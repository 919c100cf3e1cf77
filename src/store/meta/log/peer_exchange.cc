#include "store/meta/log/peer_exchange.h"

#include <utility>

#include "base/crypto/digest.h"
#include "store/meta/log/frame.h"

namespace hansa::meta::log {
namespace {

constexpr std::size_t max_preferred_writers = 2;
constexpr int avoidance_in_timeouts = 3;  // A peer that failed is avoided for this many times `forward_timeout`.

}  // namespace

std::string describe_peer_body(std::string_view body) {
  return R"({"sha256":")" + crypto::sha256_hex(body) + R"("})";
}

io::Task<Result<std::string>> read_peer_body(std::shared_ptr<io::ByteSource> source, std::string description) {
  std::string body;
  if (source) {
    HANSA_CO_TRY(body, co_await io::read_to_end(std::move(source), max_peer_body_bytes));
  }
  if (describe_peer_body(body) == description) co_return body;
  co_return make_error(ErrorCode::corrupt, "a message about the commit log was altered on its way between two nodes");
}

void PeerExchange::set_peers(Peers peers) {
  const MutexLock guard(mutex_);
  peers_ = peers.network != nullptr && peers.ranked ? std::make_shared<const Peers>(std::move(peers)) : nullptr;
}

std::shared_ptr<const Peers> PeerExchange::peers() {
  const MutexLock guard(mutex_);
  return peers_;
}

std::vector<io::NodeId> PeerExchange::preferred_writers() {
  const io::MonotonicTime now = ports_.clock.monotonic();
  std::vector<io::NodeId> writers;
  const auto current = peers();
  if (!current) return writers;
  for (io::NodeId& node : current->ranked()) {
    if (node == current->self || writers.size() == max_preferred_writers) break;
    if (current->records && current->records->use_of(node, io::PeerWork::commits, now) == io::PeerUse::never) continue;
    writers.push_back(std::move(node));
  }
  return writers;
}

io::Task<Result<std::string>> PeerExchange::call(std::shared_ptr<const Peers> group, io::NodeId peer,
                                                 std::string_view verb, std::string body) {
  if (!group) co_return make_error(ErrorCode::unavailable, "this node has no peers");
  io::PeerRequest request{.verb = std::string(verb), .arguments = describe_peer_body(body), .body = nullptr};
  request.body = std::make_shared<io::BufferedSource>(std::move(body));
  HANSA_CO_TRY(const io::PeerResponse response, co_await group->network->call(std::move(peer), std::move(request)));
  co_return co_await read_peer_body(response.body, response.result);
}

io::Task<Result<void>> PeerExchange::forward(io::NodeId peer, io::SharedBytes batch, io::Duration timeout) {
  std::string body = Encoder().u64(view_.entry()).raw(*batch).take();
  auto response = co_await io::with_deadline(timeout, call(peers(), peer, append_verb, std::move(body)));
  if (response) co_return co_await receive_entries(*std::move(response));
  ports_.log.debug("failed to hand a batch to the preferred writer",
                   {{"peer", peer.value()}, {"error", response.error().message}});
  if (const auto current = peers(); current && current->records) {
    current->records->penalise(peer, io::PeerCause::failed_writer, ports_.clock.monotonic(),
                               avoidance_in_timeouts * options_.timings.forward_timeout);
  }
  co_return std::move(response).error();
}

void PeerExchange::announce(std::uint64_t entry) {
  const auto current = peers();
  if (!current) return;
  for (const io::NodeId& node : current->ranked()) {
    if (node == current->self) continue;
    const auto [pending, is_new] = sending_.try_emplace(node);
    if (!pending->second) pending->second = entry;
    if (is_new) scope_.spawn("send entries", send_entries(node));
  }
}

io::Task<void> PeerExchange::send_entries(io::NodeId peer) {
  while (true) {
    const std::optional<std::uint64_t> after = std::exchange(sending_[peer], std::nullopt);
    if (!after) break;
    const auto sent = co_await io::with_deadline(options_.timings.forward_timeout,
                                                 call(peers(), peer, entries_verb, encode_entries_after(*after)));
    if (!sent) break;  // The peer reads the log when it notices the gap, or at its next poll.
  }
  sending_.erase(peer);
}

std::string PeerExchange::encode_entries_after(std::uint64_t entry) const {
  const std::vector<Entry> entries = view_.recent_entries(entry);
  Encoder out;
  out.count(entries.size());
  for (const Entry& one : entries) out.text(*one.bytes);
  return out.take();
}

io::Task<Result<void>> PeerExchange::receive_entries(std::string body) {
  Decoder in(body);
  std::vector<Entry> entries;
  in.repeat([&] {
    auto entry = decode_entry(io::share_bytes(in.text()), options_.cluster_id);
    if (!entry) return in.fail();
    entries.push_back(*std::move(entry));
  });
  if (!in.finished()) co_return make_error(ErrorCode::invalid, "a peer sent entries that this node cannot decode");
  if (entries.empty() || !view_.ready()) co_return {};
  const std::uint64_t last = entries.back().position.entry;
  auto applied = co_await view_.apply(std::move(entries));
  if (epoch_of(last) == epoch_of(view_.entry())) reader_.expect(last);
  if (view_.entry() < last) reader_.wake();
  co_return applied;
}

io::Task<Result<std::size_t>> PeerExchange::compare_positions(std::shared_ptr<const Peers> group) {
  if (!group) group = peers();
  std::size_t answers = 0;
  if (!group || group->network == nullptr || !group->ranked) co_return answers;
  std::vector<io::Task<Result<void>>> calls;
  for (const io::NodeId& node : group->ranked()) {
    if (node != group->self) calls.push_back(compare_position(group, node, answers));
  }
  HANSA_CO_RETURN_IF_ERROR(co_await run_all(std::move(calls)));
  co_return answers;
}

io::Task<Result<void>> PeerExchange::compare_position(std::shared_ptr<const Peers> group, io::NodeId peer,
                                                      std::size_t& answers) {
  std::string body = Encoder().u64(view_.entry()).u8(health_.damage() ? 1 : 0).take();
  const auto response =
      co_await io::with_deadline(options_.timings.forward_timeout, call(group, peer, position_verb, std::move(body)));
  if (!response) co_return {};
  Decoder in(*response);
  const Position theirs{in.u64(), in.text()};
  const std::string entries(in.rest());
  if (!in.finished() || epoch_of(theirs.entry) < epoch_of(view_.entry())) co_return {};
  const auto received = co_await receive_entries(entries);
  reader_.expect(theirs.entry);
  const bool conflicts = !received && received.error().code == ErrorCode::conflict;
  if (conflicts || (view_.ready() && theirs.entry == view_.entry() && theirs != view_.state().position)) {
    co_return health_.damaged(Damage::fork, "node " + peer.value() + " has applied other entries than this node");
  }
  ++answers;
  co_return {};
}

Result<std::string> PeerExchange::serve_position(std::string_view body) {
  Decoder in(body);
  const std::uint64_t senders_entry = in.u64();
  const bool is_damaged = in.u8() != 0;
  if (!in.finished()) return make_error(ErrorCode::invalid, "a peer sent a position that this node cannot decode");
  if (!view_.ready()) return view_loading_error();
  if (is_damaged && senders_entry < view_.entry() && !health_.damage()) {
    reader_.suspect({.entry = senders_entry + 1, .hash = {}});
    if (on_suspicion) on_suspicion();
  }
  const Position& own = view_.state().position;
  return Encoder().u64(own.entry).text(own.hash).raw(encode_entries_after(senders_entry)).take();
}

io::Task<Result<std::string>> PeerExchange::serve(std::string verb, std::string body) {
  if (verb == position_verb) co_return serve_position(body);
  if (verb == entries_verb) {
    HANSA_CO_RETURN_IF_ERROR(co_await receive_entries(std::move(body)));
    co_return std::string();
  }
  if (verb != append_verb) co_return make_error(ErrorCode::unsupported, "the commit log has no verb " + verb);
  Decoder in(body);
  const std::uint64_t senders_entry = in.u64();
  const std::string_view bytes = in.rest();
  const auto batch = length_bytes + bytes.size() <= max_entry_payload ? decode_batch(bytes) : std::nullopt;
  if (!batch) co_return make_error(ErrorCode::invalid, "a peer sent a batch that this node cannot decode");
  if (!view_.ready()) co_return view_loading_error();
  if (epoch_of(senders_entry) != epoch_of(view_.entry())) {
    co_return make_error(ErrorCode::unavailable, "one of the two nodes has not noticed a restore of the commit log");
  }
  reader_.expect(senders_entry);
  auto appended = co_await writer_.append(batch->id, io::share_bytes(std::string(bytes)));
  if (!appended) co_return to_unavailable(std::move(appended).error());
  co_return encode_entries_after(senders_entry);
}

}  // namespace hansa::meta::log
