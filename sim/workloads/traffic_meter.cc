#include "sim/workloads/traffic_meter.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace hansa::sim {
namespace {

Flow flow_of_verb(std::string_view verb) {
  if (verb == "ping") return Flow::heartbeats;
  const bool for_blob = verb.starts_with("blob.") || verb.starts_with("relay.") || verb.starts_with("upload.");
  return for_blob ? Flow::blob_calls : Flow::other_calls;
}

class MeteredPeers final : public io::PeerNetwork {
 public:
  MeteredPeers(TrafficMeter& meter, io::PeerNetwork& base) : meter_(meter), base_(base) {}
  io::Task<Result<io::PeerResponse>> call(io::NodeId to, io::PeerRequest request) override {
    const Flow flow = flow_of_verb(request.verb);
    meter_.add(flow, {.messages = 1, .bytes = request.verb.size() + request.arguments.size()});
    auto response = co_await base_.call(std::move(to), std::move(request));
    if (response) meter_.add(flow, {.bytes = response->result.size()});
    co_return response;
  }
  void serve(Handler handler) override { base_.serve(std::move(handler)); }

 private:
  TrafficMeter& meter_;
  io::PeerNetwork& base_;
};

class MeteredProber final : public cluster::UrlProber {
 public:
  MeteredProber(TrafficMeter& meter, cluster::UrlProber& base) : meter_(meter), base_(base) {}
  io::Task<Result<cluster::ProbeAnswer>> probe(std::string url, cluster::ProbeConnection connection) override {
    meter_.add(Flow::url_probes, {.messages = 1, .bytes = url.size()});
    return base_.probe(std::move(url), connection);
  }

 private:
  TrafficMeter& meter_;
  cluster::UrlProber& base_;
};

class MeteredLog final : public meta::log::CommitLog {
 public:
  MeteredLog(TrafficMeter& meter, meta::log::CommitLog& base) : meter_(meter), base_(base) {}
  std::string location() const override { return base_.location(); }
  io::Task<Result<std::optional<std::string>>> get(meta::log::ItemName name) override {
    auto item = co_await base_.get(std::move(name));
    meter_.add(Flow::metadata_requests, {.messages = 1, .bytes = item && *item ? (*item)->size() : 0});
    co_return item;
  }
  io::Task<Result<void>> create(meta::log::ItemName name, io::SharedBytes value) override {
    meter_.add(Flow::metadata_requests, {.messages = 1, .bytes = value->size()});
    meter_.add(Flow::commits, {.messages = 1});
    return base_.create(std::move(name), std::move(value));
  }
  io::Task<Result<void>> remove(meta::log::ItemName name) override {
    meter_.add(Flow::metadata_requests, {.messages = 1});
    return base_.remove(std::move(name));
  }

 private:
  TrafficMeter& meter_;
  meta::log::CommitLog& base_;
};

class MeteredWatch final : public meta::etcd::Watch {
 public:
  MeteredWatch(TrafficMeter& meter, std::unique_ptr<meta::etcd::Watch> base) : meter_(meter), base_(std::move(base)) {}
  io::Task<Result<meta::etcd::WatchReply>> next() override {
    HANSA_CO_TRY(auto reply, co_await base_->next());
    std::set<meta::Revision> revisions;
    std::uint64_t bytes = 0;
    for (const meta::etcd::Event& event : reply.events) {
      revisions.insert(event.now.mod);
      bytes += event.now.key.size() + event.now.value.size();
    }
    meter_.add(Flow::feed, {.messages = revisions.size(), .bytes = bytes});
    co_return reply;
  }

 private:
  TrafficMeter& meter_;
  const std::unique_ptr<meta::etcd::Watch> base_;
};

class MeteredChannel final : public meta::etcd::Channel {
 public:
  MeteredChannel(TrafficMeter& meter, std::shared_ptr<meta::etcd::Channel> base)
      : meter_(meter), base_(std::move(base)) {}

  io::Task<Result<meta::etcd::RangeReply>> range(meta::etcd::RangeRequest request, io::Duration deadline) override {
    count(request.key.size() + request.end.size());
    HANSA_CO_TRY(auto reply, co_await base_->range(std::move(request), deadline));
    for (const meta::KeyValue& record : reply.values) {
      meter_.add(Flow::metadata_requests, {.bytes = record.key.size() + record.value.size()});
    }
    co_return reply;
  }
  io::Task<Result<meta::etcd::TxnReply>> txn(meta::etcd::TxnRequest request, io::Duration deadline) override {
    std::uint64_t bytes = 0;
    for (const auto& compare : request.compares) bytes += compare.key.size();
    for (const auto& operation : request.success) bytes += operation.key.size() + operation.value.size();
    count(bytes);
    const auto is_put = [](const auto& operation) { return operation.kind == meta::etcd::TxnOperation::Kind::put; };
    if (std::ranges::any_of(request.success, is_put)) meter_.add(Flow::commits, {.messages = 1});
    return base_->txn(std::move(request), deadline);
  }
  io::Task<Result<std::unique_ptr<meta::etcd::Watch>>> watch(std::string key, std::string end,
                                                             meta::Revision from) override {
    count();
    HANSA_CO_TRY(auto opened, co_await base_->watch(std::move(key), std::move(end), from));
    co_return std::unique_ptr<meta::etcd::Watch>(std::make_unique<MeteredWatch>(meter_, std::move(opened)));
  }
  io::Task<Result<meta::LeaseId>> lease_grant(meta::LeaseId id, io::Duration ttl, io::Duration deadline) override {
    count();
    return base_->lease_grant(id, ttl, deadline);
  }
  io::Task<Result<io::Duration>> lease_keep_alive(meta::LeaseId lease, io::Duration deadline) override {
    count();
    return base_->lease_keep_alive(lease, deadline);
  }
  io::Task<Result<void>> lease_revoke(meta::LeaseId lease, io::Duration deadline) override {
    count();
    return base_->lease_revoke(lease, deadline);
  }
  io::Task<Result<meta::etcd::StatusReply>> status(io::Duration deadline) override {
    count();
    return base_->status(deadline);
  }

 private:
  void count(std::uint64_t bytes = 0) { meter_.add(Flow::metadata_requests, {.messages = 1, .bytes = bytes}); }

  TrafficMeter& meter_;
  const std::shared_ptr<meta::etcd::Channel> base_;
};

}  // namespace

void TrafficMeter::attach(node::Ports& ports) {
  peers_ = std::make_unique<MeteredPeers>(*this, *ports.peers);
  ports.peers = peers_.get();
  if (ports.url_prober != nullptr) {
    prober_ = std::make_unique<MeteredProber>(*this, *ports.url_prober);
    ports.url_prober = prober_.get();
  }
  if (ports.commit_log != nullptr) {
    log_ = std::make_unique<MeteredLog>(*this, *ports.commit_log);
    ports.commit_log = log_.get();
  }
  if (!ports.channels) return;
  ports.channels = [this, base = std::move(ports.channels)](
                       const meta::etcd::ChannelSettings& settings) -> Result<std::shared_ptr<meta::etcd::Channel>> {
    HANSA_TRY(auto channel, base(settings));
    return std::make_shared<MeteredChannel>(*this, std::move(channel));
  };
}

void TrafficMeter::add(Flow flow, FlowCount count) {
  FlowCount& total = counts_[std::to_underlying(flow)];
  total.messages += count.messages;
  total.bytes += count.bytes;
}

}  // namespace hansa::sim
