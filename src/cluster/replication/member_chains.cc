#include "cluster/replication/member_chains.h"

#include <utility>

#include "store/blob/chain/peer_transport.h"

namespace hansa::cluster {

struct ChainArguments {
  oci::Digest digest;
  chain::Request request = {};
};
void for_fields(Is<ChainArguments> auto& arguments, auto field) {
  field.required("digest", arguments.digest);
  field.required("request", arguments.request);
}

class MemberChains::Group final : public chain::Group {
 public:
  Group(MemberChains& owner, oci::Digest digest, Hooks hooks)
      : owner_(owner), digest_(digest), hooks_(std::move(hooks)) {}

  std::string self() const override { return owner_.ports_.members.self().value(); }
  std::vector<std::string> trackers() override { return owner_.selector_.trackers(digest_); }
  io::Task<Result<chain::Reply>> call(std::string node, chain::Request request) override {
    const io::NodeId member(std::move(node));
    // Opening a blob may wait for the installation of another one.
    const io::Duration at_least = owner_.selector_.with_syncs(member, io::min_peer_wait);
    return chain::call_member(owner_.ports_.peers, owner_.ports_.catalog.peer_records(), member, "blob.chain",
                              encode_fields(ChainArguments{digest_, std::move(request)}), at_least);
  }
  bool is_avoided() const override {
    const Membership& members = owner_.ports_.members;
    const MemberList all = members.members();
    const MemberState* own = all.find(members.self());
    return members.avoids(members.self()) || (own != nullptr && own->record.state == catalog::NodeState::draining);
  }
  bool prefers_origin() override { return hooks_.prefers_replicas && hooks_.prefers_replicas(); }
  void count_received(std::size_t bytes, bool from_peer) override {
    if (from_peer && hooks_.received != nullptr) *hooks_.received += bytes;
  }

 private:
  MemberChains& owner_;
  const oci::Digest digest_;
  const Hooks hooks_;
};

std::unique_ptr<blob::BlobOrigin> MemberChains::wrap(chain::ChainOrigin::Options options,
                                                     std::unique_ptr<blob::BlobOrigin> replicas, Hooks hooks) {
  if (options.size.value_or(0) >= options_.large_blob_size) {
    options.group = std::make_shared<Group>(*this, options.key.digest, std::move(hooks));
  }
  // The bytes of one transfer may come from several replicas.
  options.on_wrong_origin = [this, digest = options.key.digest] {
    constexpr std::size_t max_asked_replicas = 8;
    std::vector<std::string> members;
    for (const auto& source : selector_.fetch_sources(digest)) {
      if (members.size() < max_asked_replicas) members.push_back(source.id.value());
    }
    chains_.ask_to_check(std::make_shared<Group>(*this, digest, Hooks{}), members);
  };
  return std::make_unique<chain::ChainOrigin>(chains_, std::move(options), std::move(replicas));
}

void MemberChains::serve(PeerDispatch& dispatch) {
  dispatch.on("blob.chain", [this](io::NodeId from, io::PeerRequest call) { return answer(from, std::move(call)); });
}

io::Task<Result<std::shared_ptr<blob::BlobReader>>> MemberChains::open_copy(oci::Digest digest) {
  auto replica = co_await ports_.blobs.open(digest);
  blob::FetchStore* const copies = copies_;
  if (replica || copies == nullptr) co_return replica;
  co_return co_await copies->open(digest);
}

io::Task<Result<io::PeerResponse>> MemberChains::answer(io::NodeId from, io::PeerRequest call) {
  HANSA_CO_TRY(const auto arguments, decode_fields<ChainArguments>(call.arguments, Strictness::typed));
  ResourceBudget::Handle place;
  if (arguments.request.offset) {
    HANSA_CO_TRY(place, serves_.reserve(1));
  }
  chain::Supplier supplier{.open = [this, digest = arguments.digest] { return open_copy(digest); }};
  HANSA_CO_TRY(chain::Reply reply, co_await chains_.answer({.digest = arguments.digest}, ports_.members.self().value(),
                                                           from.value(), arguments.request, std::move(supplier)));
  if (reply.body) {
    ++(reply.stored ? served_whole_ : served_partial_);
    const auto held =
        std::make_shared<std::pair<ResourceBudget::Handle, std::shared_ptr<io::ByteSource>>>(place, reply.body);
    reply.body = {held, held->second.get()};
  }
  co_return chain::to_peer_response(std::move(reply), arguments.request);
}

}  // namespace hansa::cluster
