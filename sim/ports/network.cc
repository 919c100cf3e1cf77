#include "sim/ports/network.h"

#include "base/assert.h"

namespace hansa::sim {

// A body in transit. The sender revokes it by resetting `body`.
struct BodyInTransit {
  std::shared_ptr<io::ByteSource> body;
  int reading = 0;
};

namespace {

constexpr io::Duration poll_interval = std::chrono::milliseconds(1);
// The real transport sends a result in a header, and refuses a larger one (net/peer/serve.cc).
constexpr std::size_t max_result_bytes = 32 * 1024 / 3;
constexpr std::string_view round_trip_verb = "sim.round_trip";

}  // namespace

// The receiver's end of a body. Reads fail once the link is cut or the body is revoked.
class LinkedSource final : public io::ByteSource {
 public:
  LinkedSource(SimNetwork& network, io::NodeId sender, io::NodeId reader, std::shared_ptr<BodyInTransit> transit)
      : network_(network), sender_(std::move(sender)), reader_(std::move(reader)), transit_(std::move(transit)) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    const auto transit = transit_;
    auto body = transit->body;
    if (!body || !network_.streams(sender_, reader_)) {
      co_return make_error(ErrorCode::disconnected, "the peer " + sender_.value() + " cannot be reached any more");
    }
    ++transit->reading;
    auto got = co_await body->read(out);
    body.reset();  // The sender may end during the transfer time, and the body refers to its objects.
    --transit->reading;
    const std::size_t bytes = got.value_or(0);
    const io::Duration time = network_.transfer_time(sender_, bytes) + network_.transfer_time(reader_, bytes) +
                              network_.link(sender_).send_body(bytes);
    if (time > io::Duration::zero()) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(time));
    co_return got;
  }

 private:
  SimNetwork& network_;
  const io::NodeId sender_;
  const io::NodeId reader_;
  const std::shared_ptr<BodyInTransit> transit_;
};

SimNetwork::SimNetwork(World& world, NetworkOptions options)
    : world_(world), options_(options), random_(world.seed(), "network") {}

void SimNetwork::heal() {
  cuts_.clear();
  lossy_.clear();
  isolated_.clear();
}

bool SimNetwork::connected(const io::NodeId& a, const io::NodeId& b) const {
  if (!peers_.contains(a) || !peers_.contains(b)) return false;
  if (a == b) return true;
  return !isolated_.contains(a) && !isolated_.contains(b) && !cuts_.contains(std::minmax(a, b));
}

io::Duration SimNetwork::draw_delay(const io::NodeId& sender) {
  return link(sender).send_message() +
         io::Duration(random_.between(static_cast<std::uint64_t>(options_.min_delay.count()),
                                      static_cast<std::uint64_t>(options_.max_delay.count())));
}

io::Duration SimNetwork::transfer_time(const io::NodeId& node, std::size_t bytes) const {
  const auto rate = rates_.find(node);
  if (rate == rates_.end() || rate->second == 0) return {};
  return io::Duration(bytes * io::Duration::period::den / rate->second);
}

void SimNetwork::send(Message message) {
  if (!connected(message.from, message.to)) {
    message.done.complete(make_error(ErrorCode::unavailable, "the peer " + message.to.value() + " cannot be reached"));
    return;
  }
  const bool twice = !message.body && draw(options_.duplicate_per_mille);
  for (int i = 0; i < (twice ? 2 : 1); ++i) {
    if (draw(options_.drop_per_mille)) continue;
    peers_.at(message.to)->executor_.start_timer(draw_delay(message.from), [this, message] { deliver(message); });
  }
}

void SimNetwork::deliver(const Message& message) {
  if (!connected(message.from, message.to) || loses(message.from, message.to)) return;
  SimPeer& peer = *peers_.at(message.to);
  io::PeerRequest copy = message.request;
  if (message.body) copy.body = peers_.at(message.from)->open_body(message.body, message.to);
  peer.scope_.spawn("peer request", SimPeer::answer(&peer, message.from, std::move(copy), message.done));
}

SimPeer::SimPeer(SimNetwork& network, io::NodeId self, io::Executor& executor)
    : network_(network), self_(std::move(self)), executor_(executor), scope_(executor) {
  const bool fresh = network_.peers_.emplace(self_, this).second;
  HANSA_ASSERT(fresh, "node ids must be unique");
}

SimPeer::~SimPeer() {
  network_.peers_.erase(self_);
}

void SimPeer::serve(Handler handler) {
  handler_ = std::move(handler);
}

io::Task<void> SimPeer::close() {
  co_await scope_.close();
  for (const auto& one : bodies_in_transit_) {
    const auto transit = one.lock();
    if (!transit) continue;
    transit->body.reset();
    while (transit->reading > 0) {
      auto wait = io::wait_for<bool>([this](io::Completion<bool> done) -> io::Work {
        executor_.start_timer(poll_interval, [done] { done.complete(true); });
        return nullptr;  // The pending read finishes without being cancelled.
      });
      co_await wait;
    }
  }
}

std::shared_ptr<io::ByteSource> SimPeer::open_body(std::shared_ptr<BodyInTransit> transit, const io::NodeId& reader) {
  std::erase_if(bodies_in_transit_, [](const auto& one) { return one.expired(); });
  bodies_in_transit_.push_back(transit);
  return std::make_shared<LinkedSource>(network_, self_, reader, std::move(transit));
}

io::Task<Result<io::PeerResponse>> SimPeer::call(io::NodeId to, io::PeerRequest request) {
  io::TimerId timer = 0;
  std::shared_ptr<BodyInTransit> body;
  if (request.body) body = std::make_shared<BodyInTransit>(BodyInTransit{.body = std::exchange(request.body, nullptr)});
  auto wait = io::wait_for<Result<io::PeerResponse>>([&](SimNetwork::Done done) -> io::Work {
    timer = executor_.start_timer(network_.options_.response_timeout, [done] {
      done.complete(make_error(ErrorCode::ambiguous, "the peer did not answer; the request may have been served"));
    });
    network_.send({.from = self_, .to = to, .request = request, .body = body, .done = done});
    return [done] { done.complete(make_error(ErrorCode::cancelled, "cancelled while waiting for a peer")); };
  });
  auto answer = co_await wait;
  executor_.cancel_timer(timer);
  if (body) body->body.reset();
  co_return answer;
}

io::Task<Result<void>> SimPeer::round_trip(io::NodeId to) {
  io::PeerRequest request{.verb = std::string(round_trip_verb), .arguments = {}, .body = nullptr};
  HANSA_CO_RETURN_IF_ERROR(co_await call(std::move(to), std::move(request)));
  co_return {};
}

io::Task<void> SimPeer::answer(SimPeer* self, io::NodeId from, io::PeerRequest request, SimNetwork::Done done) {
  SimNetwork& network = self->network_;
  Result<io::PeerResponse> response = make_error(ErrorCode::unavailable, "the peer does not serve yet");
  if (request.verb == round_trip_verb) {
    response = io::PeerResponse();
  } else if (self->handler_) {
    response = co_await self->handler_(from, std::move(request));
  }
  HANSA_ASSERT(!response || response->result.size() <= max_result_bytes, "a peer result exceeds the limit of a header");
  if (response && response->body) {
    response->body =
        self->open_body(std::make_shared<BodyInTransit>(BodyInTransit{.body = std::move(response->body)}), from);
  }
  if (!network.connected(self->self_, from) || network.loses(self->self_, from)) co_return;
  if (network.draw(network.options_.drop_per_mille)) co_return;
  // Use the caller's executor, because a response that was sent must arrive even if its sender stops.
  network.peers_.at(from)->executor_.start_timer(
      network.draw_delay(self->self_),
      [network = &network, sender = self->self_, from, done, kept = std::move(response)] {
        if (network->connected(sender, from)) done.complete(kept);
      });
}

}  // namespace hansa::sim
