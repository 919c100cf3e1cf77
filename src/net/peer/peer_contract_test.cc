// Checks that the simulated network and HttpPeers both meet the contract of base/io/peer_network.h.
#include <gtest/gtest.h>

#include <atomic>
#include <map>

#include "base/io/wait.h"
#include "net/http/testing/certificates.h"
#include "net/peer/protocol.h"
#include "net/peer/testing/fixture.h"
#include "sim/ports/network.h"

namespace hansa::peer::peer_contract_test {
namespace {

using namespace std::chrono_literals;

class SimFixture {
 public:
  ~SimFixture() {
    run(one_.close());
    sim::run(world_, executor_two_, two_.close());
  }
  io::PeerNetwork& one() { return one_; }
  io::PeerNetwork& two() { return two_; }
  void run(io::Task<void> task) { sim::run(world_, executor_one_, std::move(task)); }

 private:
  sim::World world_;
  sim::SimNetwork network_{world_};
  sim::SimExecutor executor_one_{world_, "one"};
  sim::SimExecutor executor_two_{world_, "two"};
  sim::SimPeer one_{network_, io::NodeId("one"), executor_one_};
  sim::SimPeer two_{network_, io::NodeId("two"), executor_two_};
};

template <class Fixture>
class PeerContract : public testing::Test {
 protected:
  PeerContract() { fixture.two().serve(test_handler); }
  CallOutcome call(io::PeerRequest request, io::Duration limit = 20s, const char* to = "two") {
    CallOutcome called;
    fixture.run(call_peer(&fixture.one(), to, std::move(request), limit, &called));
    return called;
  }
  Fixture fixture;
};
using Fixtures = testing::Types<SimFixture, HttpFixture, TlsFixture>;
TYPED_TEST_SUITE(PeerContract, Fixtures);

TYPED_TEST(PeerContract, ArgumentsAndResultArriveUnchanged) {
  const std::string arguments = "{\"a\": \"\xc3\xa4 % \\u0000 b\"} ";
  const CallOutcome called = this->call({"echo", arguments, nullptr});
  EXPECT_EQ(called.result, "one " + arguments) << called.message;
  EXPECT_FALSE(called.has_body);
}

TYPED_TEST(PeerContract, BodiesStreamInBothDirections) {
  for (const std::size_t size : {std::size_t{0}, std::size_t{1}, std::size_t{3'000'000}}) {
    const std::string text(size, 'x');
    const CallOutcome called = this->call({"reverse", "{}", std::make_shared<TextSource>(text + "y")});
    EXPECT_TRUE(called.has_body);
    EXPECT_TRUE(called.body == "y" + text) << called.message;
  }
}

TYPED_TEST(PeerContract, HandlerErrorReachesCaller) {
  const CallOutcome called = this->call({"fail", "{}", std::make_shared<TextSource>(std::string(2'000'000, 'x'))});
  EXPECT_EQ(called.code, ErrorCode::precondition);
  EXPECT_EQ(called.subject, Subject::upload);
  EXPECT_EQ(called.message, "not \"now\"\n");
}

TYPED_TEST(PeerContract, UnknownNodeIsUnavailable) {
  EXPECT_EQ(this->call({"echo", "{}", nullptr}, 20s, "three").code, ErrorCode::unavailable);
}

TYPED_TEST(PeerContract, ACancelledCallEnds) {
  EXPECT_EQ(this->call({"slow", "{}", nullptr}, 200ms).code, ErrorCode::timeout);
}

}  // namespace
}  // namespace hansa::peer::peer_contract_test
