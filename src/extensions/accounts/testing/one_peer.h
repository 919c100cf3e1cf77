// A cluster with one other member, whose handlers the test registers in `dispatch`.
#pragma once

#include <utility>
#include <vector>

#include "cluster/membership/membership.h"
#include "cluster/peer_dispatch.h"

namespace hansa::accounts::testing {

class OnePeer final : public io::PeerNetwork, public cluster::Membership {
 public:
  io::Task<Result<io::PeerResponse>> call(io::NodeId, io::PeerRequest request) override {
    if (!reachable) co_return make_error(ErrorCode::unavailable, "no route");
    co_return co_await dispatch.handle(self_, std::move(request));
  }
  void serve(Handler) override {}
  const io::NodeId& self() const override { return self_; }
  cluster::MemberList members() const override {
    std::vector<cluster::MemberState> all(1);
    all[0].id = io::NodeId("peer");
    return cluster::MemberList(all);
  }

  cluster::PeerDispatch dispatch;
  bool reachable = true;

 private:
  const io::NodeId self_{"self"};
};

}  // namespace hansa::accounts::testing
