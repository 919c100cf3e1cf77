#include "store/blob/chain/peer_transport.h"

#include <utility>

#include "store/blob/chain/chains.h"

namespace hansa::chain {
namespace {

class PeerBody final : public io::ByteSource {
 public:
  PeerBody(const io::PeerRecords& records, io::NodeId peer, std::shared_ptr<io::ByteSource> body)
      : records_(records), peer_(std::move(peer)), body_(std::move(body)), is_last_resort_(records.avoids(peer_)) {}
  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (std::exchange(begun_, true) && !is_last_resort_ && records_.avoids(peer_) && records_.of(peer_).is_slow()) {
      co_return make_error(ErrorCode::timeout, "the peer has become slow");
    }
    co_return co_await io::with_peer_deadline(records_, peer_, body_->read(out));
  }
  std::uint64_t declared_size() const override { return body_->declared_size(); }

 private:
  const io::PeerRecords& records_;
  const io::NodeId peer_;
  const std::shared_ptr<io::ByteSource> body_;
  const bool is_last_resort_;  // The peer was chosen although it is avoided.
  bool begun_ = false;
};

}  // namespace

io::PeerResponse to_peer_response(Reply reply, const Request& request) {
  return {.result = encode_fields(reply), .body = std::move(reply.body), .background = reply.size && !request.urgent};
}

Result<Reply> from_peer_response(io::PeerResponse response) {
  HANSA_TRY(Reply reply, decode_fields<Reply>(response.result, Strictness::typed));
  reply.body = std::move(response.body);
  return reply;
}

io::Task<Result<Reply>> call_member(io::PeerNetwork& network, const io::PeerRecords& records, io::NodeId member,
                                    std::string verb, std::string arguments, io::Duration at_least) {
  auto call = network.call(member, {.verb = std::move(verb), .arguments = std::move(arguments), .body = nullptr});
  HANSA_CO_TRY(auto response,
               co_await io::with_peer_deadline(records, member, std::move(call), max_answer_wait + at_least));
  HANSA_CO_TRY(Reply reply, from_peer_response(std::move(response)));
  // The tracker judges the pauses of a body that the member is still receiving.
  if (reply.body && reply.complete) reply.body = watch_member(records, member, std::move(reply.body));
  co_return reply;
}

std::shared_ptr<io::ByteSource> watch_member(const io::PeerRecords& records, io::NodeId member,
                                             std::shared_ptr<io::ByteSource> body) {
  return std::make_shared<PeerBody>(records, std::move(member), std::move(body));
}

}  // namespace hansa::chain
