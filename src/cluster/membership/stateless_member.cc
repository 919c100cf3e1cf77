#include "cluster/membership/stateless_member.h"

#include <algorithm>
#include <utility>

#include "base/io/wait.h"
#include "catalog/jobs/runner.h"

namespace hansa::cluster {

io::Task<Result<void>> StatelessMember::register_node(catalog::SameAddress same_address) {
  if (lease_ == nullptr || !lease_->alive()) {
    HANSA_CO_TRY(lease_, co_await ports_.store.lease(timing_.lease_ttl));
  }
  catalog::Planner plan = [this, record = record_.get(), lease = lease_->id(),
                           same_address](const catalog::Planning& planning) {
    return plan_register(planning, ports_.members.self().value(), record, lease, same_address);
  };
  const auto done = co_await ports_.catalog.submit(std::move(plan));
  const bool misconfigured = !done && done.error().code == ErrorCode::denied && done.error().subject == Subject::config;
  const bool lacks_format = !done && done.error().code == ErrorCode::unsupported;
  refused_ = misconfigured || lacks_format;
  if (done) co_return {};
  // A restored store may not know the lease, so the next attempt takes a new one.
  if (!refused_) lease_.reset();
  co_return done.error();
}

void StatelessMember::run(io::TaskScope& scope) {
  scope.spawn("registration", registration_loop());
  const jobs::Schedule schedule{.job = jobs::named("remove-former-nodes"),
                                .period = timing_.cleanup_interval,
                                .failure = "failed to remove the records of former nodes; retrying",
                                .level = LogLevel::debug};
  scope.spawn("remove former nodes",
              jobs::run(ports_.catalog, ports_.log, schedule, [this](jobs::Round&) { return remove_former_nodes(); }));
}

bool StatelessMember::is_registered() const {
  return lease_ != nullptr && lease_->alive() && ports_.members.members().find(ports_.members.self()) != nullptr;
}

io::Task<Result<void>> StatelessMember::restore_registration() {
  HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.barrier());
  if (is_registered()) co_return {};
  HANSA_CO_RETURN_IF_ERROR(co_await register_node(catalog::SameAddress::keep));
  ports_.log.info("registered this node again, because its lease had ended or its registration was removed");
  co_return {};
}

bool StatelessMember::view_may_be_behind() {
  bool behind = ports_.heartbeats.take_unknown_caller();
  // Entries usually arrive from the peer that wrote them, so they get one interval to do so.
  if (const auto view = ports_.catalog.snapshot(); view && view->revision() < peers_applied_) behind = true;
  peers_applied_ = 0;
  for (const MemberState& member : ports_.members.members()) {
    const HeartbeatMonitor::Report report = ports_.heartbeats.report(member.id);
    if (report.failed_pings == 0) peers_applied_ = std::max(peers_applied_, report.load.applied);
    if (report.failed_pings > 0 && report.failed_pings <= max_pings_while_stopping) behind = true;
  }
  return behind;
}

io::Task<void> StatelessMember::registration_loop() {
  while (co_await io::sleep_for(registration_check_interval)) {
    if (record_.has_unpublished_settings() && is_registered()) {
      const auto published =
          co_await record_.publish_settings(ports_.catalog, ports_.members.self().value(), lease_->id());
      if (!published)
        ports_.log.debug("failed to publish the settings; retrying", {{"error", published.error().message}});
    }
    if (!view_may_be_behind() && is_registered()) continue;
    const auto done = co_await restore_registration();
    if (!done && done.error().code == ErrorCode::cancelled) co_return;
    if (done || is_registered() || !failure_log_limiter_.count(ports_.clock.boot())) continue;
    ports_.log.warn("failed to register this node again; retrying", {{"error", done.error().message}});
  }
}

// A node that has only lost its lease for a moment still needs its record to avoid counting pulls twice. So a record is
// removed only if it was a candidate at the previous cleanup too.
io::Task<Result<void>> StatelessMember::remove_former_nodes() {
  HANSA_CO_TRY(auto now, ports_.catalog.read(catalog::former_nodes));
  const std::vector<std::string> due = std::exchange(former_, std::move(now));
  // One member is enough. If two act, the second commit fails its compares.
  const auto members = ports_.members.members();
  const auto responds = [this](const MemberState& member) { return ports_.heartbeats.fresh(member.id).has_value(); };
  const auto first = std::ranges::find_if(members, responds);
  if (due.empty() || former_.empty() || first == members.end() || first->id != ports_.members.self()) {
    co_return {};
  }
  catalog::Planner plan = [due](const catalog::Planning& planning) { return plan_remove_former_nodes(planning, due); };
  HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.submit(std::move(plan), catalog::Weight::heavy));
  co_return {};
}

}  // namespace hansa::cluster
