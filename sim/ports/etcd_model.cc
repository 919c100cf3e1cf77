// Calls, transactions and leases. Watch streams are in etcd_streams.cc.
#include "sim/ports/etcd_model.h"

#include <algorithm>

#include "store/meta/etcd/rules.h"

namespace hansa::sim {

using meta::LeaseId;
using meta::Revision;
using meta::etcd::RangeReply;
using meta::etcd::RangeRequest;
using meta::etcd::TxnOperation;
using meta::etcd::TxnReply;
using meta::etcd::TxnRequest;

namespace {

constexpr std::uint64_t expiry_check_ms = 500;  // etcd checks for expired leases at this interval.
constexpr std::uint64_t thousand = 1000;

Error no_answer(const std::string& endpoint) {
  return make_error(ErrorCode::ambiguous, endpoint + " did not answer");
}

// etcd rejects a transaction that writes a key twice.
bool writes_twice(const std::vector<TxnOperation>& operations) {
  std::set<std::string_view> keys;
  const auto again = [&keys](const TxnOperation& one) {
    return one.kind != TxnOperation::Kind::range && !keys.insert(one.key).second;
  };
  return std::ranges::any_of(operations, again);
}

}  // namespace

class EtcdModel::ModelChannel final : public meta::etcd::Channel {
 public:
  ModelChannel(EtcdModel& etcd, Route route) : etcd_(etcd), route_(std::move(route)) {}

  io::Task<Result<RangeReply>> range(RangeRequest request, io::Duration deadline) override {
    return etcd_.call<RangeReply>(route_, deadline,
                                  [etcd = &etcd_, request = std::move(request), endpoint = route_.endpoint] {
                                    return etcd->range(request, endpoint);
                                  });
  }
  io::Task<Result<TxnReply>> txn(TxnRequest request, io::Duration deadline) override {
    const TxnFate fate = etcd_.draw_fate();
    auto call = etcd_.call<TxnReply>(
        route_, deadline, [etcd = &etcd_, request = std::move(request)] { return etcd->apply_txn(request); }, fate);
    if (etcd_.commit_time == io::Duration::zero()) return call;
    return answer_after(etcd_.commit_time, deadline, std::move(call));
  }
  template <class T>
  static io::Task<Result<T>> answer_after(io::Duration delay, io::Duration deadline, io::Task<Result<T>> call) {
    HANSA_CO_TRY(T reply, co_await std::move(call));
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(std::min(delay, deadline)));
    if (delay > deadline) co_return make_error(ErrorCode::ambiguous, "the commit took too long");
    co_return reply;
  }
  io::Task<Result<std::unique_ptr<meta::etcd::Watch>>> watch(std::string key, std::string end, Revision from) override {
    HANSA_CO_RETURN_IF_ERROR(co_await etcd_.call<bool>(route_, open_deadline, [] { return Result<bool>(true); }));
    co_return etcd_.open_stream(route_, std::move(key), std::move(end), from);
  }
  io::Task<Result<LeaseId>> lease_grant(LeaseId id, io::Duration ttl, io::Duration deadline) override {
    auto call = etcd_.call<LeaseId>(route_, deadline, [etcd = &etcd_, id, ttl] { return etcd->grant(id, ttl); });
    if (etcd_.commit_time == io::Duration::zero()) return call;
    return answer_after(etcd_.commit_time, deadline, std::move(call));
  }
  io::Task<Result<io::Duration>> lease_keep_alive(LeaseId lease, io::Duration deadline) override {
    return etcd_.call<io::Duration>(route_, deadline, [etcd = &etcd_, lease] { return etcd->keep_alive(lease); });
  }
  io::Task<Result<void>> lease_revoke(LeaseId lease, io::Duration deadline) override {
    const auto revoke = [etcd = &etcd_, lease] {
      etcd->end_lease(lease);
      return Result<bool>(true);
    };
    HANSA_CO_RETURN_IF_ERROR(co_await etcd_.call<bool>(route_, deadline, revoke));
    co_return {};
  }
  io::Task<Result<meta::etcd::StatusReply>> status(io::Duration deadline) override {
    const auto read_status = [etcd = &etcd_, endpoint = route_.endpoint] {
      meta::etcd::StatusReply reply;
      reply.header = etcd->header();
      reply.version = etcd->version_at(endpoint);
      reply.leader = 1;
      reply.db_size = etcd->db_size;
      return Result<meta::etcd::StatusReply>(std::move(reply));
    };
    return etcd_.call<meta::etcd::StatusReply>(route_, deadline, read_status);
  }

 private:
  static constexpr io::Duration open_deadline = std::chrono::seconds(2);
  EtcdModel& etcd_;
  const Route route_;
};

EtcdFaults draw_etcd_faults(SimRandom& random) {
  const auto chance = [&random](unsigned upper) {
    return static_cast<unsigned>(random.one_in(3) ? random.below(upper) : 0);
  };
  EtcdFaults faults;
  faults.refused = chance(50);
  faults.slow = chance(20);
  faults.unknown_applied = chance(120);
  faults.unknown_late = chance(120);
  faults.unknown_lost = chance(120);
  faults.stale = chance(300);
  faults.lost_event = chance(40);
  faults.lost_revision = chance(40);
  faults.lost_lease_expiry = chance(200);
  faults.repeated = chance(200);
  faults.early_progress = chance(200);
  faults.fragments = chance(300);
  faults.broken = chance(40);
  faults.lease_early = chance(100);
  faults.lease_late = chance(100);
  return faults;
}

EtcdModel::EtcdModel(World& world, std::string_view name)
    : executor_(world, name),
      random_(world.random(std::string("model of ").append(name))),
      link_(world, std::string(name)) {}

EtcdModel::~EtcdModel() = default;

meta::etcd::ChannelFactory EtcdModel::channels(std::string client, SimLink* link) {
  return [this, link, client = std::move(client)](
             const meta::etcd::ChannelSettings& settings) -> Result<std::shared_ptr<meta::etcd::Channel>> {
    return std::make_shared<ModelChannel>(*this, Route{.client = client, .endpoint = settings.endpoint, .link = link});
  };
}

// ---- request delivery -------------------------------------------------------------------------------------------

io::Duration EtcdModel::draw_delay() {
  const io::Duration upper = draw(faults_.slow) ? std::max(faults_.max_slow, faults_.min_delay) : faults_.max_delay;
  const auto lower = static_cast<std::uint64_t>(faults_.min_delay.count());
  return io::Duration(random_.between(lower, static_cast<std::uint64_t>(upper.count())));
}

TxnFate EtcdModel::draw_fate() {
  if (next_txn_ != TxnFate::normal) return std::exchange(next_txn_, TxnFate::normal);
  if (draw(faults_.unknown_applied)) return TxnFate::unknown_applied;
  if (draw(faults_.unknown_late)) return TxnFate::unknown_late;
  return draw(faults_.unknown_lost) ? TxnFate::unknown_lost : TxnFate::normal;
}

void EtcdModel::send_request(const Route& route, std::function<void()> refuse, std::function<void()> arrive) {
  if (is_down(route) || draw(faults_.refused)) {
    executor_.start_timer(draw_delay(), std::move(refuse));
    return;
  }
  if (is_cut(route)) {
    // An established connection drops the call silently, whereas a new connection is refused.
    if (random_.one_in(2)) executor_.start_timer(draw_delay(), std::move(refuse));
    return;
  }
  const io::Duration on_link = route.link != nullptr ? route.link->send_message() : io::Duration::zero();
  executor_.start_timer(on_link + draw_delay(), [this, route, arrive = std::move(arrive)]() mutable {
    if (is_cut(route)) return;
    if (paused_.contains(route.endpoint)) {
      held_.emplace_back(route.endpoint, std::move(arrive));
    } else {
      arrive();
    }
  });
}

template <class T>
io::Task<Result<T>> EtcdModel::call(Route route, io::Duration deadline, std::function<Result<T>()> serve,
                                    TxnFate fate) {
  using Done = io::Completion<Result<T>>;
  io::TimerId timer = 0;
  auto wait = io::wait_for<Result<T>>([&](Done done) -> io::Work {
    timer = executor_.start_timer(deadline, [done, route] { done.complete(no_answer(route.endpoint)); });
    const auto refuse = [done, route] {
      done.complete(make_error(ErrorCode::unavailable, route.endpoint + " refuses connections"));
    };
    send_request(route, refuse, [this, done, route, serve, fate] { arrived<T>(route, done, serve, fate); });
    return [done] { done.complete(make_error(ErrorCode::cancelled, "the call was cancelled")); };
  });
  auto reply = co_await wait;
  executor_.cancel_timer(timer);
  co_return reply;
}

template <class T>
void EtcdModel::arrived(const Route& route, const io::Completion<Result<T>>& done,
                        const std::function<Result<T>()>& serve, TxnFate fate) {
  if (is_down(route) || fate == TxnFate::unknown_lost) {
    done.complete(no_answer(route.endpoint));
    return;
  }
  if (fate == TxnFate::unknown_late) {
    const auto upper = static_cast<std::uint64_t>(faults_.max_late.count());
    executor_.start_timer(io::Duration(random_.between(1, upper)), [this, serve, at = generation_] {
      if (at == generation_) static_cast<void>(serve());  // The caller has already received an error.
    });
    done.complete(no_answer(route.endpoint));
    return;
  }
  auto reply = serve();
  if (fate == TxnFate::unknown_applied) {
    done.complete(no_answer(route.endpoint));
    return;
  }
  executor_.start_timer(link_.send_message() + draw_delay(), [this, route, done, reply = std::move(reply)] {
    if (is_cut(route)) return;
    done.complete(is_down(route) ? Result<T>(no_answer(route.endpoint)) : reply);
  });
}

void EtcdModel::set_available(bool available) {
  if (std::exchange(available_, available) == available) return;
  if (!available) {
    check_routes();
    return;
  }
  // A new leader restarts the TTL of every lease.
  std::vector<LeaseId> again;
  for (const auto& [id, lease] : leases_) again.push_back(id);
  for (const auto id : again) restart_lease_timer(id);
}

void EtcdModel::set_down_endpoints(std::set<std::string> endpoints) {
  down_endpoints_ = std::move(endpoints);
  check_routes();
}

void EtcdModel::resume(const std::string& endpoint) {
  if (paused_.erase(endpoint) == 0) return;
  const auto mine = [&endpoint](const auto& held) { return held.first == endpoint; };
  std::vector<std::function<void()>> arrived_now;
  for (auto& held : held_) {
    if (mine(held)) arrived_now.push_back(std::move(held.second));
  }
  std::erase_if(held_, mine);
  for (auto& arrive : arrived_now) executor_.start_timer(draw_delay(), std::move(arrive));
  wake_streams();
}

void EtcdModel::cut(const std::string& client, const std::string& endpoint) {
  cuts_.emplace(client, endpoint);
  check_routes();
}

void EtcdModel::heal() {
  set_available(true);
  down_endpoints_.clear();
  cuts_.clear();
  while (!paused_.empty()) resume(std::string(*paused_.begin()));
  wake_streams();
}

// ---- stored state -----------------------------------------------------------------------------------------------

EtcdBackup EtcdModel::save() const {
  EtcdBackup backup{.state = state_, .leases = {}};
  for (const auto& [id, lease] : leases_) backup.leases[id] = {.ttl = lease.ttl, .keys = lease.keys};
  return backup;
}

void EtcdModel::restore(const EtcdBackup& backup) {
  state_ = backup.state;
  for (const auto& [id, lease] : leases_) executor_.cancel_timer(lease.timer);
  leases_.clear();
  for (const auto& [id, lease] : backup.leases) {
    leases_[id] = {.ttl = lease.ttl, .keys = lease.keys};
    restart_lease_timer(id);
  }
  ++generation_;
  break_watches();
}

void EtcdModel::lose_last(std::uint64_t revisions) {
  state_.rewind(state_.revision - std::min(revisions, state_.revision - 1));
  ++generation_;
  break_watches();
}

void EtcdModel::put_foreign(const std::string& key, const std::string& value) {
  state_.put(key, value, state_.revision + 1);
  ++state_.revision;
  wake_streams();
}

meta::etcd::Header EtcdModel::header() const {
  return {.cluster = state_.cluster, .member = 1, .revision = state_.revision, .raft_term = 1};
}

const std::string& EtcdModel::version_at(const std::string& endpoint) const {
  const auto known = versions.find(endpoint);
  return known == versions.end() ? version : known->second;
}

Result<RangeReply> EtcdModel::range(const RangeRequest& request, const std::string& endpoint) {
  const bool may_be_stale =
      request.serializable || !meta::etcd::reads_are_linearizable(meta::etcd::parse_version(version_at(endpoint)));
  if (request.key.ends_with(meta::head_key) && request.end.empty()) ++head_reads_;
  meta::etcd::Header shown = header();
  if (may_be_stale && draw(faults_.stale)) {
    shown.revision -=
        std::min(random_.between(1, faults_.max_stale), shown.revision - std::max<Revision>(state_.compacted, 1));
  }
  if (request.revision > shown.revision) return make_error(ErrorCode::unavailable, "that revision is yet to come");
  if (request.revision != 0 && request.revision < state_.compacted) {
    return make_error(ErrorCode::range, "that revision is compacted");
  }
  auto reply = state_.range(request, request.revision == 0 ? shown.revision : request.revision);
  reply.header = shown;
  return reply;
}

Result<TxnReply> EtcdModel::apply_txn(const TxnRequest& request) {
  TxnReply reply;
  if (writes_twice(request.success) || writes_twice(request.failure)) {
    return make_error(ErrorCode::invalid, "duplicate key given in txn request");
  }
  reply.succeeded = std::ranges::all_of(request.compares, [this](const auto& one) { return state_.holds(one); });
  const auto& operations = reply.succeeded ? request.success : request.failure;
  for (const auto& one : operations) {
    if (one.kind != TxnOperation::Kind::put) continue;
    if (no_space) return make_error(ErrorCode::out_of_space, "mvcc: database space exceeded");
    if (one.lease != 0 && !leases_.contains(one.lease)) return make_error(ErrorCode::not_found, "no such lease");
  }
  const Revision at = state_.revision + 1;
  bool wrote = false;
  for (const auto& one : operations) {
    if (one.kind == TxnOperation::Kind::put) {
      state_.put(one.key, one.value, at);
      for (auto& [id, lease] : leases_) lease.keys.erase(one.key);
      if (one.lease != 0) leases_[one.lease].keys.insert(one.key);
      wrote = true;
    } else if (one.kind == TxnOperation::Kind::remove) {
      wrote = state_.remove(one.key, at) || wrote;
    } else {
      auto& range = reply.ranges.emplace_back();
      if (const auto known = state_.keys.find(one.key); known != state_.keys.end()) range.values = {known->second};
      range.count = range.values.size();
    }
  }
  if (wrote) state_.revision = at;
  reply.header = header();
  if (wrote) wake_streams();
  return reply;
}

// ---- leases -----------------------------------------------------------------------------------------------------

Result<LeaseId> EtcdModel::grant(LeaseId id, io::Duration ttl) {
  if (no_space) return make_error(ErrorCode::out_of_space, "mvcc: database space exceeded");
  if (id == 0) id = ++last_lease_;
  if (leases_.contains(id)) return make_error(ErrorCode::exists, "lease already exists");
  leases_[id].ttl = ttl;
  restart_lease_timer(id);
  return id;
}

Result<io::Duration> EtcdModel::keep_alive(LeaseId lease) {
  const auto known = leases_.find(lease);
  if (known == leases_.end()) return make_error(ErrorCode::not_found, "no such lease");
  restart_lease_timer(lease);
  return known->second.ttl;
}

void EtcdModel::restart_lease_timer(LeaseId id) {
  GrantedLease& lease = leases_.at(id);
  executor_.cancel_timer(lease.timer);
  io::Duration lifetime = lease.ttl + std::chrono::milliseconds(random_.below(expiry_check_ms));
  if (draw(faults_.lease_early)) {
    lifetime = lease.ttl * random_.between(thousand / 5, thousand) / thousand;
  } else if (draw(faults_.lease_late)) {
    lifetime = lease.ttl * random_.between(thousand, 3 * thousand) / thousand;
  }
  lease.timer = executor_.start_timer(lifetime, [this, id] {
    if (available_) end_lease(id);
  });
}

void EtcdModel::end_lease(LeaseId id) {
  const auto known = leases_.find(id);
  if (known == leases_.end()) return;
  executor_.cancel_timer(known->second.timer);
  const auto keys = std::move(known->second.keys);
  leases_.erase(known);
  bool wrote = false;
  for (const auto& key : keys) wrote = state_.remove(key, state_.revision + 1) || wrote;
  if (!wrote) return;
  ++state_.revision;
  wake_streams();
}

}  // namespace hansa::sim
