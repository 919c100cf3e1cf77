#include "cluster/membership/member_driver.h"

#include <algorithm>

#include "base/io/wait.h"
#include "catalog/jobs/runner.h"
#include "cluster/membership/scaling.h"

namespace hansa::cluster {
namespace {

constexpr io::Duration registration_retry_delay = std::chrono::milliseconds(300);
constexpr std::uint64_t significant_disk_change = 64 * MiB;  // change in free disk space
constexpr std::uint64_t significant_traffic = 1 * MiB;       // bytes sent plus bytes received
constexpr std::uint64_t urgent_disk_fraction = 8;            // A change of this part of the free space cannot wait.

std::uint64_t absolute_difference(std::uint64_t a, std::uint64_t b) {
  return a > b ? a - b : b - a;
}

// Returns true if the load has changed enough to justify a commit, which every member has to apply.
bool is_significant_change(const catalog::AliveRecord& before, const catalog::AliveRecord& now) {
  return before.requests != now.requests || before.uploads != now.uploads || before.disk_total != now.disk_total ||
         before.missing != now.missing || before.surplus != now.surplus || before.full != now.full ||
         before.may_leave_at != now.may_leave_at || before.extra != now.extra ||
         absolute_difference(before.disk_available, now.disk_available) >= significant_disk_change ||
         absolute_difference(before.sent, now.sent) + absolute_difference(before.received, now.received) >=
             significant_traffic;
}

// Returns true if other members act on the change, as opposed to showing it or using it as a hint.
bool is_urgent_change(const catalog::AliveRecord& before, const catalog::AliveRecord& now) {
  return before.may_leave_at != now.may_leave_at || before.full != now.full || before.extra != now.extra ||
         absolute_difference(before.disk_available, now.disk_available) > before.disk_available / urgent_disk_fraction;
}

// Returns nothing under `replicas: all`, where the other members have nothing to take over.
Result<std::vector<std::string>> members_that_are_down(catalog::Snapshot& view) {
  std::vector<std::string> down;
  HANSA_TRY(const auto layout, view.layout());
  if (!layout || layout->record.replicas == catalog::all_replicas) return down;
  for (const std::string& id : layout->record.members) {
    HANSA_TRY(const catalog::Revision alive, view.mod_of(catalog::keys::alive(id)));
    if (alive == 0) down.push_back(id);
  }
  return down;
}

// Returns the members of `down` whose peer address a live member has taken. They cannot return.
Result<std::set<std::string>> replaced_members(catalog::Snapshot& view, const std::vector<std::string>& down) {
  std::set<std::string> replaced;
  if (down.empty()) return replaced;
  HANSA_TRY(const auto nodes, view.nodes());
  for (const catalog::Member& dead : nodes) {
    if (std::ranges::count(down, dead.id) == 0) continue;
    for (const catalog::Member& node : nodes) {
      if (!catalog::is_same_address(node.record.addresses.peer, dead.record.addresses.peer)) continue;
      HANSA_TRY(const catalog::Revision alive, view.mod_of(catalog::keys::alive(node.id)));
      if (alive != 0) replaced.insert(dead.id);
    }
  }
  return replaced;
}

}  // namespace

MemberDriver::MemberDriver(meta::MetadataStore& store, catalog::Catalog& catalog, Logger& log, std::string id,
                           Load load, io::Duration repair_delay)
    : store_(store),
      catalog_(catalog),
      log_(log),
      id_(std::move(id)),
      load_(std::move(load)),
      repair_delay_(repair_delay) {}

io::Task<Result<void>> MemberDriver::start(catalog::NodeRecord record) {
  record_ = OwnRecord(std::move(record));
  io::Duration waited{};
  io::Duration limit = registration_timeout;
  bool was_unreachable = false;
  while (true) {
    const auto previous = catalog_.read(&catalog::Snapshot::alive, id_);
    if (previous && *previous) limit = std::max(limit, registration_timeout + (*previous)->record.added_ttl());
    auto started = co_await try_start();
    const auto is_transient = [](ErrorCode code) {
      return code == ErrorCode::conflict || code == ErrorCode::unavailable || code == ErrorCode::ambiguous;
    };
    const bool may_retry = !started && is_transient(started.error().code);
    // No lease expires during an outage, and an attempt without an answer may have left one.
    const bool is_unreachable = may_retry && started.error().code != ErrorCode::conflict;
    if (std::exchange(was_unreachable, is_unreachable) && !is_unreachable) waited = {};
    if (!may_retry || waited > limit) co_return started;
    if (waited == io::Duration::zero()) {
      log_.info("waiting to register this node with the cluster", {{"error", started.error().message}});
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(registration_retry_delay));
    waited += registration_retry_delay;
  }
}

io::Task<Result<void>> MemberDriver::try_start() {
  HANSA_CO_TRY(lease_, co_await store_.lease(alive_ttl));
  catalog::Planner plan = [id = id_, record = record_.get(), lease = lease_->id(),
                           added = lease_->added_ttl()](const catalog::Planning& planning) {
    return plan_node_start(planning, id, record, lease, added);
  };
  auto started = co_await catalog_.submit(std::move(plan));
  // The lease may have been granted before the store knew how slow it is.
  if (!started && started.error().code == ErrorCode::invalid && (!lease_->alive() || lease_->is_outdated())) {
    co_return make_error(ErrorCode::unavailable, started.error().message);
  }
  if (!started) co_return std::move(started).error();
  started_at_ = started->revision;
  co_return {};
}

// Returns true if the store was rolled back to before this run registered. Without a rollback, the node record never
// disappears or gets older.
bool MemberDriver::was_rolled_back() const {
  const auto node = catalog_.read(&catalog::Snapshot::node, id_);
  if (!node) return false;
  return !*node || ((*node)->mod < started_at_ && (*node)->record.boot != record_.get().boot);
}

bool MemberDriver::has_left() const {
  const auto node = catalog_.read(&catalog::Snapshot::node, id_);
  return node && *node && (*node)->record.state == catalog::NodeState::gone;
}

// A restored store may lack the liveness record of this run although the lease is still valid.
bool MemberDriver::has_liveness_record() const {
  // If the view cannot be read, this node assumes that the record is unchanged.
  const auto alive = catalog_.read(&catalog::Snapshot::alive, id_);
  return !alive || (*alive && (*alive)->record.boot == record_.get().boot);
}

void MemberDriver::run(io::TaskScope& scope) {
  scope.spawn("alive", alive_loop());
  scope.spawn("layout", layout_loop());
}

io::Task<void> MemberDriver::alive_loop() {
  bool must_publish = true;  // The lease exists, but the liveness record is not known to be written.
  while (!displaced_) {
    bool rolled_back = was_rolled_back();
    // The view may only be behind, so check again after a barrier.
    if (rolled_back) {
      const auto passed = co_await catalog_.barrier();
      rolled_back = passed.has_value() && was_rolled_back();
    }
    if (rolled_back)
      log_.warn(
          "the metadata store no longer has this node's registration, probably after a restore; registering again");
    // For a node that has left, the forced write fails and thereby ends this loop.
    const bool force = must_publish || has_left() || lease_ == nullptr || !lease_->alive() || lease_->is_outdated() ||
                       !has_liveness_record();
    Result<void> result;
    if (rolled_back) {
      result = co_await start(record_.get());
    } else {
      result = co_await publish_liveness(force);
    }
    must_publish = rolled_back || !result;
    if (!result && result.error().code == ErrorCode::cancelled) co_return;
    // These errors mean that another process has taken this node's id, or that the node was forgotten or has left,
    // unless the store was just rolled back. `denied` alone is not final, because etcd also returns it while an
    // administrator has temporarily revoked a permission.
    const auto is_final = [this](ErrorCode code) {
      return code == ErrorCode::conflict || code == ErrorCode::not_found || (code == ErrorCode::denied && has_left());
    };
    const bool removed = !result && is_final(result.error().code);
    if (removed && (rolled_back || !was_rolled_back())) {
      displaced_ = true;
      if (result.error().code == ErrorCode::conflict) {
        log_.error("this node is no longer a member of the cluster", {{"error", result.error().message}});
      } else {
        log_.info("this node has left the cluster after a drain or forget; it can now be stopped");
      }
      co_return;
    }
    if (!result) log_.debug("failed to publish the liveness record; retrying", {{"error", result.error().message}});
    if (result && record_.has_unpublished_settings()) {
      const auto published = co_await record_.publish_settings(catalog_, id_, 0);
      if (!published) log_.debug("failed to publish the settings; retrying", {{"error", published.error().message}});
    }
    if (!co_await io::sleep_for(alive_interval)) co_return;
  }
}

// Every member applies every commit, so each one publishes less often in a large cluster.
io::Duration MemberDriver::figures_interval() const {
  const auto layout = catalog_.read(&catalog::Snapshot::layout);
  return layout && *layout ? scaled_interval(alive_interval, (*layout)->record.members.size()) : alive_interval;
}

io::Task<Result<void>> MemberDriver::publish_liveness(bool force) {
  catalog::AliveRecord load = load_();
  load.boot = record_.get().boot;
  since_published_ += alive_interval;
  const bool due = since_published_ >= figures_interval() || is_urgent_change(published_, load);
  if (!force && !(due && is_significant_change(published_, load))) co_return {};
  std::unique_ptr<meta::Lease> previous;  // Keeps the record until the commit has attached it to the new lease.
  if (lease_ == nullptr || !lease_->alive() || lease_->is_outdated()) {
    HANSA_CO_TRY(auto granted, co_await store_.lease(alive_ttl));
    previous = std::exchange(lease_, std::move(granted));
  }
  load.added_ttl_ms = io::milliseconds_in(lease_->added_ttl());
  catalog::Planner plan = [this, load, lease = lease_->id()](const catalog::Planning& planning) {
    return plan_alive(planning, id_, load, lease);
  };
  auto done = co_await catalog_.submit(std::move(plan));
  if (!done) co_return std::move(done).error();
  published_ = load;
  since_published_ = {};
  co_return {};
}

io::Task<void> MemberDriver::layout_loop() {
  const auto work = [this](jobs::Round& round) -> io::Task<Result<void>> {
    if (displaced_) co_return {};
    co_return co_await change_layout(round);
  };
  return jobs::run(catalog_, log_,
                   {.job = jobs::named("layout"),
                    .period = layout_interval,
                    .failure = "failed to change the cluster layout; retrying",
                    .level = LogLevel::debug},
                   work);
}

// Adds one round to the members that are down, and returns those that are lost. Counting rounds instead of time keeps a
// node that was suspended itself from giving up the others.
std::set<std::string> MemberDriver::count_downtime() {
  std::map<std::string, io::Duration> down_for;
  std::set<std::string> lost;
  for (const std::string& id : layout_work_.down) {
    down_for[id] = down_for_[id] + layout_interval;
    const bool due = down_for[id] >= repair_delay_ || layout_work_.replaced.contains(id);
    if (repair_delay_ > io::Duration::zero() && due) lost.insert(id);
  }
  down_for_ = std::move(down_for);
  return lost;
}

Result<MemberDriver::LayoutWork> MemberDriver::find_layout_work() {
  std::set<std::string> lost = count_downtime();
  HANSA_TRY(auto view, catalog_.snapshot());
  if (view.revision() == layout_work_.at && lost == layout_work_.lost) return layout_work_;
  const catalog::Planning planning{view, "dry-run", {}};
  LayoutWork work;
  work.at = view.revision();
  work.lost = std::move(lost);
  HANSA_TRY(const auto plan, plan_layout_change(planning, {}, work.lost));
  work.layout = plan.commit.has_value();
  HANSA_TRY(const auto nodes, view.nodes());
  for (const catalog::Member& node : nodes) {
    if (node.record.state != catalog::NodeState::draining) continue;
    const auto leave = plan_leave(planning, node.id, {});  // Fails with conflict while the drain has to wait.
    if (leave) work.leaving.push_back(node.id);
    if (!leave && leave.error().code != ErrorCode::conflict) return leave.error();
  }
  HANSA_TRY(work.down, members_that_are_down(view));
  HANSA_TRY(work.replaced, replaced_members(view, work.down));
  layout_work_ = work;
  return work;
}

io::Task<Result<void>> MemberDriver::change_layout(jobs::Round& round) {
  // This check is cheap and almost always finds nothing to do.
  HANSA_CO_TRY(const LayoutWork due, find_layout_work());
  if (!due.layout && due.leaving.empty()) co_return {};
  HANSA_CO_TRY(const auto leader, co_await round.lead_unless_slow());
  if (!leader) co_return {};
  for (const std::string& id : due.leaving) {
    catalog::Planner leave = [id, leader](const catalog::Planning& planning) {
      return plan_leave(planning, id, *leader);
    };
    auto left = co_await catalog_.submit(std::move(leave));
    if (!left && left.error().code != ErrorCode::conflict) co_return std::move(left).error();
    if (left) log_.info("a drained member left the cluster", {{"node", id}});
  }
  catalog::Planner plan = [leader, lost = due.lost](const catalog::Planning& planning) {
    return plan_layout_change(planning, *leader, lost);
  };
  HANSA_CO_TRY(const auto done, co_await catalog_.submit(std::move(plan)));
  if (done.changed) log_.info("changed the cluster layout", {{"revision", done.revision}});
  co_return {};
}

}  // namespace hansa::cluster
