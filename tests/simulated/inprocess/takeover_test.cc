// Tests on a simulated cluster that a node with a replica takes over an upload session whose owner has failed.
#include "host/node/testing/interruptible_body.h"
#include "host/node/testing/takeover_fixture.h"

namespace hansa::registry::testing::takeover_test {
namespace {

TEST_F(ClusterTakeover, UploadResumesThroughAnyNodeAfterOwnerFails) {
  const auto session = begin("n1");
  ASSERT_EQ(received(append("n2", session, "a short chunk, ")), 15U);
  ASSERT_EQ(received(append("n3", session, large, 15)), 15 + large.size());
  ASSERT_EQ(received(append("n1", session, "short again", 15 + large.size())), 26 + large.size());
  lose("n1");
  const std::uint64_t acknowledged = 26 + large.size();
  EXPECT_EQ(received(status("n2", session)), acknowledged);
  EXPECT_EQ(received(status("n3", session)), acknowledged);
  EXPECT_EQ(status("n3", session).value().session, session);
  ASSERT_EQ(received(append("n3", session, "more", acknowledged)), acknowledged + 4);
  ASSERT_EQ(received(append("n2", session, large)), acknowledged + 4 + large.size());
  const std::string whole = "a short chunk, " + large + "short again" + "more" + large + "end";
  ASSERT_TRUE(finish("n2", session, whole, "end"));
  EXPECT_TRUE(finish("n3", session, whole));  // A repeated PUT.
  EXPECT_EQ(fixture["n3"].pull_blob("team/app", digest(whole)), whole);
  EXPECT_EQ(fixture.replica_count(digest(whole)), 2U);
  EXPECT_EQ(fixture.shared.now().link(repository, digest(whole)).value()->record.on.size(), 2U);
  EXPECT_EQ(fixture["n2"].staged_files() + fixture["n3"].staged_files(), 0U);
  EXPECT_EQ(fixture.asked("blob.put"), 0);  // The new owner relayed the bytes as they arrived.
}

TEST_F(ClusterTakeover, TakeoverDoesNotWaitForLeaseExpiry) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, "abc"));
  lose("n1", false);
  EXPECT_EQ(received(status("n2", session)), 3U);
}

TEST_F(ClusterTakeover, BriefPartitionIsUnavailableWithoutTakeover) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, "abc"));
  fixture.network.cut(io::NodeId("n1"), io::NodeId("n2"));
  fixture.network.cut(io::NodeId("n1"), io::NodeId("n3"));
  EXPECT_TRUE(fails_with(status("n2", session), ErrorCode::unavailable, Subject::upload));
  EXPECT_TRUE(fails_with(status("n3", session), ErrorCode::unavailable, Subject::upload));
  EXPECT_EQ(fixture["n2"].registry->open_uploads() + fixture["n3"].registry->open_uploads(), 0U);
  fixture.network.heal();
  EXPECT_EQ(received(append("n2", session, "def")), 6U);
}

TEST_F(ClusterTakeover, OtherUserOrRepositoryCannotTakeOver) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, "abc"));
  lose("n1");
  for (const std::string at : {"n2", "n3"}) {
    fixture[at].rights->creators.insert("dave");
    EXPECT_TRUE(fails_with(status(at, session, "dave"), ErrorCode::not_found, Subject::upload));
    auto elsewhere =
        fixture[at].run(fixture[at].registry->upload_status(fixture[at].alice(), name("team/other"), session));
    EXPECT_TRUE(fails_with(elsewhere, ErrorCode::not_found, Subject::upload));
  }
  EXPECT_EQ(fixture["n2"].registry->open_uploads() + fixture["n3"].registry->open_uploads(), 0U);
  EXPECT_EQ(received(status("n2", session)), 3U);
}

// The node with the replica verifies the session id itself, even if the request comes from a peer.
TEST_F(ClusterTakeover, PeerSearchForOtherUserOrRepositoryIsNotFound) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, "abc"));
  const auto found = [&](const std::string& user, const std::string& repo) {
    const std::string arguments =
        R"({"repository":")" + repo + R"(","user":")" + user + R"(","session":")" + session + R"("})";
    io::PeerRequest request{.verb = "upload.find", .arguments = arguments, .body = nullptr};
    return fixture["n1"].run(fixture["n1"].peer->call(io::NodeId(relay_peer()), std::move(request)));
  };
  EXPECT_TRUE(found("alice", "team/app"));
  EXPECT_TRUE(fails_with(found("dave", "team/app"), ErrorCode::not_found));
  EXPECT_TRUE(fails_with(found("alice", "team/other"), ErrorCode::not_found));
}

TEST_F(ClusterTakeover, EmptySessionIsUnavailableUntilLeaseExpiresThenNotFound) {
  const auto session = begin("n1");
  lose("n1", false);
  EXPECT_TRUE(fails_with(status("n2", session), ErrorCode::unavailable, Subject::upload));
  fixture.stop("n1");
  EXPECT_TRUE(fails_with(status("n2", session), ErrorCode::not_found, Subject::upload));
  EXPECT_TRUE(fails_with(append("n3", session, "abc"), ErrorCode::not_found, Subject::upload));
  EXPECT_TRUE(fails_with(finish("n3", session, "abc", "abc"), ErrorCode::not_found, Subject::upload));
}

TEST_F(ClusterTakeover, UploadIsNotFoundIfOwnerAndPeerFail) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, "abc"));
  const std::string left = other(relay_peer());
  lose("n1");
  lose(relay_peer());
  EXPECT_TRUE(fails_with(status(left, session), ErrorCode::not_found, Subject::upload));
}

TEST_F(ClusterTakeover, UploadSurvivesSecondTakeover) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, large));
  const std::string second = relay_peer();
  const std::string third = other(second);
  lose("n1");
  ASSERT_EQ(received(status(third, session)), large.size());
  ASSERT_TRUE(append(third, session, "more", large.size()));
  lose(second);
  EXPECT_EQ(received(status(third, session)), large.size() + 4);
  fixture["n1"].start();
  fixture.settle();
  ASSERT_TRUE(finish(third, session, large + "more"));
  EXPECT_EQ(fixture["n1"].pull_blob("team/app", digest(large + "more")), large + "more");
}

// A 202 promises two replicas, so a lost peer is replaced before the next response.
TEST_F(ClusterTakeover, ReplacementPeerReceivesAllBytes) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, large));
  const std::string lost = relay_peer();
  fixture.stop(lost);  // not noticed yet
  ASSERT_EQ(received(append("n1", session, "more")), large.size() + 4);
  lose("n1");
  EXPECT_EQ(received(status(other(lost), session)), large.size() + 4);
}

// The peer's existing bytes are the only other replica until everything has been resent.
TEST_F(ClusterTakeover, NewRelayToSamePeerKeepsItsBytes) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, large));
  const io::NodeId peer(relay_peer());
  fixture.stop(other(relay_peer()));
  const auto cut = [&] { fixture.network.cut(io::NodeId("n1"), peer); };
  const auto append_from = [&](io::ByteSource& body) {
    auto appended =
        fixture["n1"].run(fixture["n1"].registry->append_upload(fixture["n1"].alice(), repository, session, {}, body));
    static_cast<void>(appended.has_value());
  };
  InterruptibleBody broken(large, 1'000'000, cut);
  append_from(broken);
  fixture.network.heal();
  fixture.settle();
  InterruptibleBody again(large, 500'000, cut);
  append_from(again);
  EXPECT_GE(fixture[peer.value()].asked["relay.append"], 3);
  lose("n1");
  EXPECT_GE(received(status(peer.value(), session)), large.size());
}

// The same applies if the owner restarts and then fails before it has resent everything.
TEST_F(ClusterTakeover, OwnerRestartKeepsPeersBytes) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, large));
  const io::NodeId peer(relay_peer());
  fixture.stop(other(relay_peer()));
  fixture.stop("n1");
  fixture["n1"].start();
  fixture.settle();
  const auto cut = [&] { fixture.network.cut(io::NodeId("n1"), peer); };
  InterruptibleBody body(large, 500'000, cut);
  const auto appended =
      fixture["n1"].run(fixture["n1"].registry->append_upload(fixture["n1"].alice(), repository, session, {}, body));
  static_cast<void>(appended.has_value());
  lose("n1");
  EXPECT_GE(received(status(peer.value(), session)), large.size());
}

TEST_F(ClusterTakeover, BodyWithoutRangeIsRejectedUntilStatusRequest) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, "abc"));
  lose("n1");
  EXPECT_TRUE(fails_with(append("n2", session, "def"), ErrorCode::range, Subject::upload));
  EXPECT_TRUE(fails_with(append("n2", session, "def", 2), ErrorCode::range, Subject::upload));
  EXPECT_EQ(received(status("n3", session)), 3U);
  EXPECT_EQ(received(append("n2", session, "def")), 6U);
  EXPECT_TRUE(finish("n3", session, "abcdef"));
}

// Docker sends one PATCH and then a PUT without a body.
TEST_F(ClusterTakeover, EmptyPutFinishesUploadAfterOwnerFails) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, large));
  lose("n1");
  ASSERT_TRUE(finish(other(relay_peer()), session, large));
  EXPECT_EQ(fixture.replica_count(digest(large)), 2U);
}

TEST_F(ClusterTakeover, RepeatedPutSucceedsAfterOwnerFails) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, "abc"));
  ASSERT_TRUE(finish("n1", session, "abc"));
  lose("n1");
  EXPECT_TRUE(finish("n2", session, "abc"));
  EXPECT_TRUE(fails_with(finish("n2", session, "other"), ErrorCode::not_found, Subject::upload));
}

// The node's view shows the blob, but the blob may have been deleted through another node (P8).
TEST_F(ClusterTakeover, RepeatedPutIsUnavailableWithoutMetadataStore) {
  const auto session = begin("n1");
  ASSERT_TRUE(finish("n1", session, "abc", "abc"));
  lose("n1");
  fixture["n2"].store.reachable = false;
  EXPECT_TRUE(fails_with(finish("n2", session, "abc"), ErrorCode::unavailable));
  ASSERT_TRUE(fixture["n3"].run(fixture["n3"].registry->delete_blob(fixture["n3"].alice(), repository, digest("abc"))));
  EXPECT_TRUE(fails_with(finish("n2", session, "abc"), ErrorCode::unavailable));
  fixture["n2"].store.reachable = true;
  EXPECT_TRUE(fails_with(finish("n2", session, "abc"), ErrorCode::not_found, Subject::upload));
}

// The peer is not notified that the sender hangs. It keeps the part of the PATCH that has arrived.
TEST_F(ClusterTakeover, ResumesAtPeersOffsetIfOwnerHangsMidChunk) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, "abc"));
  std::optional<Result<UploadStatus>> sent;
  InterruptibleBody body(large, 1'500'000, [&] { fixture["n1"].executor.pause(1h); });
  io::TaskScope scope(fixture["n1"].executor);
  auto send = [&]() -> io::Task<void> {
    sent.emplace(
        co_await fixture["n1"].registry->append_upload(fixture["n1"].alice(), repository, session, std::nullopt, body));
  };
  scope.spawn("send", send());
  fixture.shared.world.run_for(3s);
  const auto progress = status("n2", session);
  ASSERT_TRUE(progress) << describe(progress.error());
  EXPECT_GE(progress->received, 1'000'000U);
  EXPECT_LE(progress->received, 1'500'003U);
  EXPECT_EQ(received(status("n3", session)), progress->received);
  const std::string rest = large.substr(progress->received - 3);
  ASSERT_EQ(received(append("n3", session, rest, progress->received)), large.size() + 3);
  ASSERT_TRUE(finish("n2", session, "abc" + large));
  EXPECT_EQ(fixture["n3"].pull_blob("team/app", digest("abc" + large)), "abc" + large);
  fixture.shared.world.run_for(1h);
  ASSERT_TRUE(fixture.shared.world.run_until([&] { return sent.has_value(); }, 3min));
  sim::run(fixture.shared.world, fixture["n1"].executor, scope.join());
}

// The owner is isolated at many points of a chunk. The client resumes on another node, at the reported offset.
TEST_F(ClusterTakeover, OwnerFailureAtAnyPointLosesNoAcknowledgedBytes) {
  std::set<bool> outcomes;
  for (int step = 0; step < 40; ++step) {
    TestCluster fresh(3);
    fresh.settle();
    Member& n1 = fresh["n1"];
    Member& n2 = fresh["n2"];
    const auto session = n1.run(n1.registry->begin_upload(n1.alice(), repository, oci::Algorithm::sha256))->session;
    io::MemorySource first(as_bytes(std::string_view("first")));
    ASSERT_TRUE(n1.run(n1.registry->append_upload(n1.alice(), repository, session, std::nullopt, first)));
    InterruptibleBody body(large, large.size(), nullptr);
    std::optional<Result<UploadStatus>> sent;
    io::TaskScope scope(n2.executor);
    auto send = [&]() -> io::Task<void> {
      const ChunkRange range{.first = 5, .last = 4 + large.size()};
      sent.emplace(co_await n2.registry->append_upload(n2.alice(), repository, session, range, body));
    };
    scope.spawn("send", send());
    fresh.shared.world.run_for(2ms * step);
    fresh.network.isolate(io::NodeId("n1"));
    ASSERT_TRUE(fresh.shared.world.run_until([&] { return sent.has_value(); }, 3min)) << step;
    sim::run(fresh.shared.world, n2.executor, scope.close());
    fresh.shared.world.run_for(2s);
    outcomes.insert(sent->has_value());
    const std::uint64_t acknowledged = *sent ? (*sent)->received : 5;
    const auto progress = n2.run(n2.registry->upload_status(n2.alice(), repository, session));
    ASSERT_TRUE(progress) << step << ": " << describe(progress.error());
    EXPECT_GE(progress->received, acknowledged) << step;
    const std::string rest = large.substr(progress->received - 5);
    io::MemorySource last(as_bytes(rest));
    EXPECT_TRUE(n2.run(
        n2.registry->finish_upload(n2.alice(), repository, session, std::nullopt, last, digest("first" + large))))
        << step;
    EXPECT_EQ(fresh.replica_count(digest("first" + large)), 2U) << step;
  }
  EXPECT_EQ(outcomes.size(), 2U);
}

// The peer's disk stalls briefly. With two nodes, no other peer could store the second replica.
TEST_F(ClusterTakeover, FailedTakeoverKeepsSecondReplica) {
  TestCluster two(2);
  two.settle();
  Member& n1 = two["n1"];
  Member& n2 = two["n2"];
  const auto session = n1.run(n1.registry->begin_upload(n1.alice(), repository, oci::Algorithm::sha256))->session;
  InterruptibleBody body(large, 1'000'000, [&] { n2.disk.set_delay(3s, 3s); });
  std::optional<Result<UploadStatus>> sent;
  io::TaskScope scope(n1.executor);
  auto send = [&]() -> io::Task<void> {
    sent.emplace(co_await n1.registry->append_upload(n1.alice(), repository, session, std::nullopt, body));
  };
  scope.spawn("send", send());
  two.shared.world.run_for(100ms);
  EXPECT_TRUE(fails_with(n2.run(n2.relays->take_over(session)), ErrorCode::timeout));
  n2.disk.set_delay(50ms, 50ms);  // The next chunk then takes longer than the takeover timeout.
  ASSERT_TRUE(two.shared.world.run_until([&] { return sent.has_value(); }, 1min));
  sim::run(two.shared.world, n1.executor, scope.join());
  two.shared.world.run_for(10s);
  io::MemorySource more(as_bytes(large));
  const auto appended = n1.run(n1.registry->append_upload(n1.alice(), repository, session, std::nullopt, more));
  ASSERT_EQ(received(appended), 2 * large.size());
  const auto kept = n2.relays->find_received(session);
  ASSERT_TRUE(kept);
  EXPECT_EQ(kept->size, 2 * large.size());
}

// The former owner resumes during the takeover and relays the upload from its start.
TEST_F(ClusterTakeover, TakeoverExcludesOtherWriters) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, "abc"));
  const auto resend = [&](const std::string& to) {
    const std::string arguments = R"({"id":")" + session + R"(","algorithm":"sha256","term":0,"offset":0})";
    io::PeerRequest request{.verb = "relay.append",
                            .arguments = arguments,
                            .body = std::make_shared<io::MemorySource>(as_bytes(std::string_view("other")))};
    return fixture["n1"].run(fixture["n1"].peer->call(io::NodeId(to), std::move(request)));
  };
  const std::string second = relay_peer();
  for (const std::string& at : {second, other(second)}) {
    Member& member = fixture[at];
    auto taken = member.run(member.relays->take_over(session));
    ASSERT_TRUE(taken) << at;
    EXPECT_EQ(taken->staged != nullptr, at == second);
    EXPECT_TRUE(fails_with(resend(at), ErrorCode::unavailable, Subject::upload)) << at;
    if (taken->staged) {
      EXPECT_TRUE(member.run(member.blobs->finish(taken->staged, digest("abc"))));
    }
    EXPECT_EQ(member.staged_files(), 0U) << at;
    taken->place.reset();
    EXPECT_FALSE(member.relays->is_staging(session)) << at;
  }
}

// Two nodes search at the same time, and then the owner resumes. Only one node takes over, and the owner detects it.
TEST_F(ClusterTakeover, PausedOwnerIsTakenOverOnceAndYields) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, large));
  fixture["n1"].executor.pause(20s);
  fixture.shared.world.run_for(cluster::heartbeat_ttl + 1s);
  std::map<std::string, Result<UploadStatus>> answers;
  io::TaskScope two(fixture["n2"].executor);
  io::TaskScope three(fixture["n3"].executor);
  auto ask = [&](std::string at) -> io::Task<void> {
    auto answer = co_await fixture[at].registry->upload_status(fixture[at].alice(), repository, session);
    answers.emplace(at, std::move(answer));
  };
  two.spawn("ask", ask("n2"));
  three.spawn("ask", ask("n3"));
  ASSERT_TRUE(fixture.shared.world.run_until([&] { return answers.size() == 2; }, 15s));
  for (const auto& [at, answer] : answers) {
    // A session serves only one request at a time.
    EXPECT_TRUE(answer ? answer->received == large.size() : answer.error().code == ErrorCode::too_many) << at;
  }
  sim::run(fixture.shared.world, fixture["n2"].executor, two.join());
  sim::run(fixture.shared.world, fixture["n3"].executor, three.join());
  EXPECT_EQ(fixture["n2"].registry->open_uploads() + fixture["n3"].registry->open_uploads(), 1U);
  ASSERT_EQ(received(append("n3", session, "more", large.size())), large.size() + 4);
  fixture.shared.world.run_for(30s);
  // The former owner still has the session in memory, and learns of the takeover from its peer.
  EXPECT_EQ(fixture["n1"].registry->open_uploads(), 1U);
  EXPECT_TRUE(fails_with(append("n1", session, "other", large.size()), ErrorCode::unavailable, Subject::upload));
  EXPECT_EQ(fixture["n1"].registry->open_uploads(), 0U);
  EXPECT_EQ(received(status("n1", session)), large.size() + 4);
  EXPECT_TRUE(finish("n1", session, large + "more"));
}

TEST_F(ClusterTakeover, PartitionedOwnerReportsNoOutdatedOffset) {
  const auto session = begin_and_cut_off();
  ASSERT_EQ(received(append("n2", session, "def", 3)), 6U);
  fixture.network.readmit(io::NodeId("n1"));
  fixture.settle();
  EXPECT_TRUE(fails_with(status("n1", session), ErrorCode::unavailable, Subject::upload));
  EXPECT_EQ(received(status("n1", session)), 6U);
  EXPECT_TRUE(finish("n1", session, "abcdef"));
}

// The former owner's bytes do not match the digest, but the new owner has the complete upload.
TEST_F(ClusterTakeover, PartitionedOwnerFailsPutWithRetryableError) {
  const auto session = begin_and_cut_off();
  ASSERT_EQ(received(append("n2", session, "def", 3)), 6U);
  fixture.network.readmit(io::NodeId("n1"));
  fixture.settle();
  EXPECT_TRUE(fails_with(finish("n1", session, "abcdef"), ErrorCode::unavailable, Subject::upload));
  EXPECT_TRUE(finish("n1", session, "abcdef"));
  EXPECT_EQ(fixture["n1"].pull_blob("team/app", digest("abcdef")), "abcdef");
}

TEST_F(ClusterTakeover, PartitionedOwnerAcceptsRepeatedPut) {
  const auto session = begin_and_cut_off();
  ASSERT_TRUE(finish("n2", session, "abcdef", "def"));
  fixture.network.readmit(io::NodeId("n1"));
  fixture.settle();
  ASSERT_EQ(fixture["n1"].registry->open_uploads(), 1U);
  EXPECT_TRUE(finish("n1", session, "abcdef"));
  EXPECT_EQ(fixture["n1"].registry->open_uploads(), 0U);
  EXPECT_EQ(fixture["n1"].staged_files(), 0U);
}

// The former owner must yield even if its new relay peer knows nothing about the takeover.
TEST_F(ClusterTakeover, OwnerThatContinuedDuringPartitionYields) {
  const auto session = begin("n1");
  ASSERT_EQ(received(append("n1", session, "abc")), 3U);
  fixture.network.isolate(io::NodeId("n1"));
  ASSERT_EQ(received(append("n1", session, "xyz")), 6U);
  fixture.shared.world.run_for(2s);
  ASSERT_EQ(received(status("n2", session)), 3U);
  fixture.network.readmit(io::NodeId("n1"));
  fixture.set_layout({"n1", other(relay_peer())}, 2);
  fixture.settle();
  EXPECT_TRUE(fails_with(append("n1", session, "ghi"), ErrorCode::unavailable, Subject::upload));
  EXPECT_EQ(received(append("n1", session, "def", 3)), 6U);
  EXPECT_TRUE(finish("n3", session, "abcdef"));
}

// Only one node is partitioned from the owner. The peer with the replica still reaches it, so the owner stays.
TEST_F(ClusterTakeover, OwnerReachableByItsPeerIsNotTakenOver) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, "abc"));
  const std::string cut_off = other(relay_peer());
  fixture.network.cut(io::NodeId("n1"), io::NodeId(cut_off));
  fixture.shared.world.run_for(2s);
  EXPECT_TRUE(fails_with(status(cut_off, session), ErrorCode::unavailable, Subject::upload));
  EXPECT_EQ(fixture[relay_peer()].registry->open_uploads(), 0U);
  EXPECT_EQ(received(status(relay_peer(), session)), 3U);
}

// The owner acknowledged a chunk while no peer was reachable, so the replica is shorter. The client must be able to
// resume.
TEST_F(ClusterTakeover, PutOnShorterReplicaFailsWithRangeError) {
  const auto session = begin("n1");
  ASSERT_EQ(received(append("n1", session, "abc")), 3U);
  fixture.network.isolate(io::NodeId("n1"));
  ASSERT_EQ(received(append("n1", session, "def")), 6U);
  lose("n1");
  EXPECT_TRUE(fails_with(finish("n2", session, "abcdef"), ErrorCode::range, Subject::upload));
  EXPECT_EQ(received(append("n3", session, "def", 3)), 6U);
  EXPECT_TRUE(finish("n2", session, "abcdef"));
}

TEST_F(ClusterTakeover, ShorterReplicaWaitsForBrieflyUnreachableNode) {
  const auto session = begin("n1");
  ASSERT_EQ(received(append("n1", session, "abc")), 3U);
  const std::string older = relay_peer();
  const std::string newer = other(older);
  fixture.network.cut(io::NodeId("n1"), io::NodeId(older));
  ASSERT_EQ(received(append("n1", session, "def")), 6U);
  fixture.network.heal();
  lose("n1");
  fixture.network.cut(io::NodeId(older), io::NodeId(newer));
  EXPECT_TRUE(fails_with(status(older, session), ErrorCode::unavailable, Subject::upload));
  fixture.network.heal();
  EXPECT_EQ(received(status(older, session)), 6U);
  EXPECT_TRUE(finish(older, session, "abcdef"));
}

TEST_F(ClusterTakeover, TakenOverUploadExpires) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, "abc"));
  const std::string second = relay_peer();
  lose("n1");
  ASSERT_TRUE(status(second, session));
  sim::run(fixture.shared.world, fixture[second].executor, fixture[second].relays->expire());
  EXPECT_EQ(fixture[second].staged_files(), 1U);
  fixture.tick(12);
  ASSERT_TRUE(fixture[second].run(fixture[second].registry->expire_uploads()));
  EXPECT_EQ(fixture[second].staged_files(), 0U);
  EXPECT_TRUE(fails_with(status(second, session), ErrorCode::not_found, Subject::upload));
}

TEST_F(ClusterTakeover, TakeoverRespectsSessionLimit) {
  for (const std::string id : {"n2", "n3"}) {
    fixture[id].stop();
    fixture[id].max_uploads = 1;
    fixture[id].start();
  }
  fixture.settle();
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, "abc"));
  const std::string second = relay_peer();
  const auto own = begin(second);
  lose("n1");
  EXPECT_TRUE(fails_with(status(second, session), ErrorCode::too_many, Subject::upload));
  ASSERT_TRUE(fixture[second].run(fixture[second].registry->cancel_upload(fixture[second].alice(), repository, own)));
  EXPECT_EQ(received(status(second, session)), 3U);
}

TEST_F(ClusterTakeover, CancelRemovesTakenOverUpload) {
  const auto session = begin("n1");
  ASSERT_TRUE(append("n1", session, "abc"));
  lose("n1");
  ASSERT_TRUE(fixture["n2"].run(fixture["n2"].registry->cancel_upload(fixture["n2"].alice(), repository, session)));
  EXPECT_EQ(fixture["n2"].staged_files() + fixture["n3"].staged_files(), 0U);
  EXPECT_TRUE(fails_with(status("n3", session), ErrorCode::not_found, Subject::upload));
}

}  // namespace
}  // namespace hansa::registry::testing::takeover_test
