// A group of nodes on a simulated network. Each uses Chains, ChainOrigin and blob::Loader as a cache node does, but
// keeps its blobs in memory.
#pragma once

#include <algorithm>
#include <cstring>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/rendezvous.h"
#include "sim/ports/clock.h"
#include "sim/ports/network.h"
#include "store/blob/chain/chain_origin.h"
#include "store/blob/chain/peer_transport.h"
#include "store/blob/fetch/loader.h"

namespace hansa::chain::testing {

using namespace std::chrono_literals;

struct MemoryDisk {
  bool is_broken = false;  // Every write fails.
  io::Duration time_per_byte{};
  std::vector<std::size_t> writes;  // Their sizes.
};

// A file that is both written and read.
class MemoryFile final : public blob::StagedBlob {
 public:
  explicit MemoryFile(MemoryDisk& disk) : disk_(disk) {}

  struct Reader final : blob::StagedReader {
    explicit Reader(std::shared_ptr<MemoryFile> source) : file(std::move(source)) {}
    io::Task<Result<std::size_t>> read(std::uint64_t offset, Bytes out) override {
      const std::size_t at = std::min<std::uint64_t>(offset, file->bytes.size());
      co_return file->bytes.copy(reinterpret_cast<char*>(out.data()), out.size(), at);
    }
    int descriptor() const override { return -1; }
    io::Task<Result<std::uint64_t>> size() override { co_return file->size(); }
    const std::shared_ptr<MemoryFile> file;
  };

  std::uint64_t size() const override { return bytes.size(); }
  io::Task<Result<void>> append(ConstBytes data) override {
    if (disk_.is_broken) co_return make_error(ErrorCode::io, "the disk has failed");
    disk_.writes.push_back(data.size());
    const io::Duration time = disk_.time_per_byte * static_cast<std::int64_t>(data.size());
    if (time > 0s) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(time));
    bytes.append(reinterpret_cast<const char*>(data.data()), data.size());
    co_return {};
  }
  io::Task<Result<void>> check_space(std::uint64_t) override { co_return {}; }
  oci::Algorithm algorithm() const override { return oci::Algorithm::sha256; }
  bool usable() const override { return true; }

  std::string bytes;

 private:
  MemoryDisk& disk_;
};

class MemoryStore final : public blob::FetchStore {
 public:
  io::Task<bool> contains(oci::Digest digest) override { co_return blobs_.contains(digest); }
  io::Task<Result<std::shared_ptr<blob::BlobReader>>> open(oci::Digest digest) override {
    if (!blobs_.contains(digest)) co_return make_error(ErrorCode::not_found, "no such blob");
    co_return blobs_[digest];
  }
  std::shared_ptr<const std::string> new_staged_id() override {
    return std::make_shared<const std::string>(std::to_string(++last_id_));
  }
  io::Task<Result<std::shared_ptr<blob::StagedBlob>>> create_staged(std::string id, oci::Algorithm) override {
    co_return staged_[id] = std::make_shared<MemoryFile>(disk);
  }
  io::Task<Result<std::shared_ptr<blob::StagedReader>>> read_staged(std::string id) override {
    if (!staged_.contains(id)) co_return make_error(ErrorCode::not_found, "no such file");
    co_return std::make_shared<MemoryFile::Reader>(staged_[id]);
  }
  io::Task<Result<void>> finish(std::shared_ptr<blob::StagedBlob> staged, oci::Digest digest) override {
    const ConstBytes bytes = as_bytes(static_cast<MemoryFile&>(*staged).bytes);
    if (oci::Digest::compute(digest.algorithm(), bytes) != digest) co_return make_error(ErrorCode::invalid, "mismatch");
    std::vector<std::byte> copy(bytes.size());
    std::memcpy(copy.data(), bytes.data(), bytes.size());
    blobs_[digest] = std::make_shared<blob::MemoryReader>(std::move(copy), nullptr);
    std::erase_if(staged_, [&](const auto& one) { return one.second == staged; });
    co_return {};
  }
  io::Task<void> discard(std::shared_ptr<blob::StagedBlob>, std::string id) override {
    staged_.erase(id);
    co_return;
  }

  MemoryDisk disk;

 private:
  std::map<oci::Digest, std::shared_ptr<blob::BlobReader>> blobs_;
  std::map<std::string, std::shared_ptr<MemoryFile>> staged_;
  int last_id_ = 0;
};

struct TestBlob {
  std::string content;
  oci::Digest digest = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(content));
  io::Duration link_time = 10s;  // That a healthy link needs for it.
  std::uint64_t from_origin = 0;
  int wrong_copies = 0;  // The origin damages this many of its next transfers.

  double origin_copies() const { return static_cast<double>(from_origin) / static_cast<double>(content.size()); }
};

struct TestArguments {
  std::size_t blob = 0;
  Request request = {};
};
void for_fields(Is<TestArguments> auto& arguments, auto field) {
  field("blob", arguments.blob);
  field("request", arguments.request);
}

enum class Lie : std::uint8_t { none, claims_progress, claims_completion, sends_nothing, flips_bytes };

struct Pull {
  std::size_t node;
  std::size_t blob;
  io::Duration start;
  int attempts = 0;
  bool got_wrong_blob = false;
  std::optional<io::Duration> finished = std::nullopt;
};

class SimulatedGroup {
 public:
  struct Node {
    Node(SimulatedGroup& group, std::string own_name)
        : name(std::move(own_name)),
          executor(group.world, name),
          clock(group.world, name),
          peer(group.network, io::NodeId(name), executor) {}

    const std::string name;
    sim::SimExecutor executor;
    sim::SimClock clock;
    sim::SimPeer peer;
    MemoryStore store;
    NullLogger log;
    io::PeerRecords records;
    Chains chains{clock, log, records};
    blob::Loader loader{store, clock, {.stall_timeout = 20s}};
    io::Semaphore permits{"fetches", 64};
    io::TaskScope scope{executor};
    std::vector<std::string> known;  // The nodes of the group, according to this one.

    bool is_full = false;
    bool is_killed = false;
    Lie lie = Lie::none;
    int sends_slower = 1;
    int receives_slower = 1;
    io::Duration frozen_until{};
    io::Duration client_pause{};  // After each read.
    std::uint64_t sent = 0;
    std::size_t calls = 0;
    std::map<std::size_t, Node*> sources;  // By blob, while it reads from another node.
  };

  SimulatedGroup(std::uint64_t seed, std::size_t count)
      : world({.seed = seed, .order = sim::Order::between_executors}) {
    std::vector<std::string> names;
    while (names.size() < count) names.push_back("n" + std::to_string(names.size()));
    for (const std::string& name : names) {
      Node& node = nodes.emplace_back(*this, name);
      node.known = names;
      node.chains.run(node.scope);
      node.loader.run(node.scope);
      node.peer.serve([this, &node](io::NodeId from, io::PeerRequest call) { return answer(node, from, call); });
    }
  }
  ~SimulatedGroup() {
    for (Node& node : nodes) kill(node);
    world.run_until_idle();
    for (Node& node : nodes) sim::run(world, node.executor, node.peer.close());
  }

  TestBlob& add_blob(std::size_t size, io::Duration link_time = 10s) {
    std::string content(size, static_cast<char>('a' + blobs.size()));
    for (std::size_t at = 0; at < size; at += 1000) content[at] = static_cast<char>(at / 1000);
    return blobs.emplace_back(TestBlob{.content = std::move(content), .link_time = link_time});
  }
  Pull& pull(std::size_t node, std::size_t blob, io::Duration delay) {
    Pull& pull = pulls.emplace_back(Pull{.node = node, .blob = blob, .start = world.now() + delay});
    nodes[node].scope.spawn("pull", run_client(pull));
    return pull;
  }
  // Returns the nodes in their order as trackers of a blob.
  std::vector<Node*> ranked(std::size_t blob) {
    std::vector<Node*> all;
    for (Node& node : nodes) all.push_back(&node);
    return rendezvous::ranked(std::move(all), blobs[blob].digest.text(), &Node::name);
  }
  void kill(Node& node) {
    if (std::exchange(node.is_killed, true)) return;
    network.isolate(io::NodeId(node.name));
    node.scope.cancel();
  }
  void freeze(Node& node, io::Duration time) {
    node.frozen_until = world.now() + time;
    node.executor.pause(time);
  }
  // A node that tells the tracker that it is complete gets no further source.
  bool deserves_blob(const Pull& pull) const {
    return !nodes[pull.node].is_killed && nodes[pull.node].lie != Lie::claims_completion;
  }
  bool all_finished() const {
    return std::ranges::all_of(pulls, [this](const Pull& one) { return one.finished || !deserves_blob(one); });
  }
  // Returns true if some nodes read a blob from each other.
  bool has_cycle() const {
    for (std::size_t blob = 0; blob < blobs.size(); ++blob) {
      for (const Node& start : nodes) {
        const Node* at = &start;
        for (std::size_t hops = 0; at != nullptr && !at->is_killed && at->frozen_until <= world.now(); ++hops) {
          if (hops > nodes.size()) return true;
          at = at->sources.contains(blob) ? at->sources.at(blob) : nullptr;
        }
      }
    }
    return false;
  }

  // Ends the transfers from the origin, which refuses new ones for `time`.
  void restart_origin(io::Duration time) { origin_away_until = std::max(origin_away_until, world.now() + time); }

  io::Duration origin_away_until{};
  sim::World world;
  sim::SimNetwork network{world};
  std::deque<TestBlob> blobs;
  std::deque<Pull> pulls;
  std::deque<Node> nodes;

 private:
  // Delivers a body in small pieces, at the rate of the slower end.
  class Link final : public io::ByteSource {
   public:
    Link(SimulatedGroup& group, std::size_t blob, Node* from, Node& to, std::shared_ptr<io::ByteSource> body)
        : group_(group), index_(blob), from_(from), to_(to), body_(std::move(body)) {
      to_.sources[index_] = from_;
      is_damaged_ = from_ == nullptr && group_.blobs[index_].wrong_copies-- > 0;
    }
    ~Link() override { to_.sources.erase(index_); }

    io::Task<Result<std::size_t>> read(Bytes out) override {
      TestBlob& blob = group_.blobs[index_];
      const io::Duration piece_time = 50ms;
      const auto size = static_cast<std::int64_t>(blob.content.size());
      const int slower = std::max(to_.receives_slower, from_ != nullptr ? from_->sends_slower : 1);
      if (from_ == nullptr && group_.origin_away_until > began_) {
        co_return make_error(ErrorCode::disconnected, "the origin has stopped");
      }
      if (from_ != nullptr) {
        const io::Duration pause = from_->lie == Lie::sends_nothing ? 1h : from_->frozen_until - group_.world.now();
        if (pause > 0s) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(pause));
      }
      const auto piece = static_cast<std::size_t>(1 + size / (blob.link_time * slower / piece_time));
      HANSA_CO_TRY(const std::size_t count, co_await body_->read(out.first(std::min(out.size(), piece))));
      (from_ != nullptr ? from_->sent : blob.from_origin) += count;
      if (count > 0 && (from_ != nullptr ? from_->lie == Lie::flips_bytes : is_damaged_)) out[0] ^= std::byte{1};
      HANSA_CO_RETURN_IF_ERROR(
          co_await io::sleep_for(blob.link_time / size * static_cast<std::int64_t>(count) * slower));
      co_return count;
    }

   private:
    SimulatedGroup& group_;
    const std::size_t index_;
    Node* const from_;  // Null for the origin.
    Node& to_;
    const std::shared_ptr<io::ByteSource> body_;
    const io::Duration began_ = group_.world.now();
    bool is_damaged_ = false;
  };

  struct Origin final : blob::BlobOrigin {
    Origin(SimulatedGroup& all, Node& own, std::size_t index) : group(all), node(own), blob(index) {}
    io::Task<Result<io::Semaphore::Permit>> admit() override { return node.permits.take_in_turn(); }
    io::Task<Result<blob::Transfer>> open(blob::FetchStatus status) override {
      // A transfer without bytes would fail at once, and its client would get a status code.
      if (const io::Duration left = group.origin_away_until - group.world.now(); left > 0s) {
        if (status.offset > 0) co_return make_error(ErrorCode::unavailable, "the origin refuses the connection");
        HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(left));
        co_return co_await open(std::move(status));
      }
      const ConstBytes all = as_bytes(group.blobs[blob].content);
      auto rest = std::make_shared<io::MemorySource>(all.subspan(status.offset));
      co_return blob::Transfer{.size = all.size(), .body = std::make_shared<Link>(group, blob, nullptr, node, rest)};
    }
    io::Task<Result<void>> recover(Error error, blob::FetchStatus) override {
      if (error.code == ErrorCode::timeout) co_return {};  // The node was frozen.
      if (error.code == ErrorCode::disconnected) co_return {};
      co_return error;
    }
    SimulatedGroup& group;
    Node& node;
    const std::size_t blob;
  };

  struct Transport final : Group {
    Transport(SimulatedGroup& all, Node& own, std::size_t index) : group(all), node(own), blob(index) {}
    std::string self() const override { return node.name; }
    std::vector<std::string> trackers() override {
      auto order = rendezvous::ranked(node.known, group.blobs[blob].digest.text(), std::identity());
      order.erase(std::ranges::find(order, node.name), order.end());
      return order;
    }
    io::Task<Result<Reply>> call(std::string to, Request request) override {
      ++node.calls;
      if (request.report && request.report->received > 0 && !request.report->gone) {
        if (node.lie == Lie::claims_progress || node.lie == Lie::claims_completion) {
          request.report->received = request.report->size;
        }
        if (node.lie == Lie::claims_completion && request.report->source) request.report->complete = true;
      }
      HANSA_CO_TRY(Reply reply, co_await call_member(node.peer, node.records, io::NodeId(to), "chain",
                                                     encode_fields(TestArguments{blob, request})));
      Node& sender = *std::ranges::find(group.nodes, to, &Node::name);
      if (reply.body) reply.body = std::make_shared<Link>(group, blob, &sender, node, std::move(reply.body));
      co_return reply;
    }
    SimulatedGroup& group;
    Node& node;
    const std::size_t blob;
  };

  std::unique_ptr<blob::BlobOrigin> make_origin(Node& node, std::size_t blob, ChainOrigin::Options options) {
    options.key = {.digest = blobs[blob].digest};
    options.group = std::make_shared<Transport>(*this, node, blob);
    options.size = blobs[blob].content.size();
    return std::make_unique<ChainOrigin>(node.chains, std::move(options), std::make_unique<Origin>(*this, node, blob));
  }
  blob::Load load_of(Node& node, std::size_t blob) {
    blob::Load load{.key = {.digest = blobs[blob].digest}, .trust = blob::Trust::stored_copy};
    if (!node.is_full && !node.store.disk.is_broken) {
      load.origin_for_store = [this, &node, blob] {
        return make_origin(node, blob, {.key = {}, .store = &node.store});
      };
    }
    load.origin_for_memory = [this, &node, blob](blob::Passage passage) {
      const auto window = passage.resumes ? nullptr : node.chains.new_window(blobs[blob].content.size());
      return make_origin(node, blob, {.key = {}, .window = window});
    };
    return load;
  }
  io::Task<Result<void>> fetch_for_peer(Node& node, std::size_t blob) {
    if (node.is_full || node.store.disk.is_broken) co_return {};
    const auto first = co_await node.loader.join(load_of(node, blob), blob::WaitUntil::first_bytes);
    if (!first && first.error().code == ErrorCode::cancelled) co_return first.error();
    co_return {};
  }
  io::Task<Result<io::PeerResponse>> answer(Node& node, io::NodeId from, io::PeerRequest call) {
    HANSA_CO_TRY(const auto arguments, decode_fields<TestArguments>(call.arguments, Strictness::typed));
    const oci::Digest digest = blobs[arguments.blob].digest;
    Supplier supplier{.open = [&] { return node.store.open(digest); },
                      .fetch = [&] { return fetch_for_peer(node, arguments.blob); }};
    HANSA_CO_TRY(Reply reply,
                 co_await node.chains.answer({.digest = digest}, node.name, from.value(), arguments.request, supplier));
    co_return to_peer_response(std::move(reply), arguments.request);
  }

  io::Task<Result<std::string>> download(Node& node, std::size_t blob) {
    auto reader = co_await node.loader.open(load_of(node, blob), {});
    if (!reader) co_return reader.error();
    std::string bytes((*reader)->size(), '\0');
    for (std::size_t at = 0; at < bytes.size();) {
      HANSA_CO_TRY(const std::size_t count,
                   co_await (*reader)->read(at, std::as_writable_bytes(std::span(bytes)).subspan(at)));
      at += count;
      if (node.client_pause > 0s) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(node.client_pause));
    }
    co_return bytes;
  }
  io::Task<void> run_client(Pull& pull) {
    if (!co_await io::sleep_for(pull.start - std::min(pull.start, world.now()))) co_return;
    while (!pull.finished && !nodes[pull.node].is_killed) {
      ++pull.attempts;
      const auto bytes = co_await download(nodes[pull.node], pull.blob);
      if (!bytes) continue;
      pull.got_wrong_blob = *bytes != blobs[pull.blob].content;
      pull.finished = world.now();
    }
  }
};

}  // namespace hansa::chain::testing
