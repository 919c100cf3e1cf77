#include "cluster/read_lease/registration.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>
#include <vector>

#include "catalog/plan/plan_parts.h"
#include "catalog/records/member_records.h"
#include "cluster/read_lease/peer_calls.h"

namespace hansa::read_lease {
namespace {

constexpr int demand_window_in_spans = 5;
constexpr int registration_checks_per_span = 8;
constexpr io::Duration unregistered_check_interval = std::chrono::minutes(1);
// A confirmation often arrives just before its revision does. Waiting for that costs less than a barrier.
constexpr io::Duration max_wait_for_floor = std::chrono::milliseconds(100);
// A request that has spent its time elsewhere, such as in a login, must not get a stale answer from a sound store.
constexpr io::Duration min_barrier_wait = std::chrono::seconds(1);
constexpr io::Duration probe_limit = std::chrono::seconds(2);
constexpr io::Duration revocation_memory = std::chrono::minutes(10);  // After this long, revocations are forgotten.

}  // namespace

io::Task<Result<meta::BarrierResult>> Registration::begin_read(std::string_view scope, catalog::ReadDeadline deadline) {
  if (!takes_leases()) co_return co_await until(deadline, ports_.catalog.barrier());
  bool leased = has_lease();
  // A write that raises the floor from now on is concurrent with this read, which therefore need not see it. Under many
  // writes, the view would never catch up with the latest floor.
  const Revision floor = lease_.floor();
  if (leased && tracker_.verified().value() < floor) {
    const io::InPhase phase(co_await io::current_context(), io::Phase::barrier);
    HANSA_CO_RETURN_IF_ERROR(co_await tracker_.verified().wait(floor, max_wait_for_floor));
    leased = has_lease() && tracker_.verified().value() >= floor;
  }
  const Revision applied = tracker_.applied().value();
  if (!leased || applied == 0) {
    count_unleased_read();
    co_return co_await until(deadline, renew());
  }
  leased_reads_.fetch_add(1, std::memory_order_relaxed);
  co_return meta::BarrierResult{.revision = applied, .round = catalog::leased_round | tracker_.stamp(scope)};
}

io::Task<Result<meta::BarrierResult>> Registration::until(catalog::ReadDeadline deadline,
                                                          io::Task<Result<meta::BarrierResult>> barrier) {
  if (!deadline) co_return co_await std::move(barrier);
  auto passed =
      co_await io::with_deadline(std::max(*deadline - ports_.clock.monotonic(), min_barrier_wait), std::move(barrier));
  if (passed || passed.error().code != ErrorCode::timeout) co_return passed;
  co_return make_error(ErrorCode::timeout, "the metadata store responds too slowly; try again later");
}

// Passes a barrier, which also grants a lease if this process is an active reader.
io::Task<Result<meta::BarrierResult>> Registration::renew() {
  const Lease::Renewal renewal = lease_.begin_renewal(ports_.clock.boot());
  HANSA_CO_TRY(const meta::BarrierResult passed, co_await ports_.catalog.barrier());
  if (!tracker_.own_record()) co_return passed;
  // The tracker may not have received a revocation that the barrier has brought into the view.
  HANSA_CO_TRY(auto view, ports_.catalog.snapshot());
  HANSA_CO_TRY(const auto stored, view.get(reader_key(ports_.boot)));
  if (stored == nullptr) co_return passed;
  const auto record = catalog::decode<catalog::ReaderRecord>(stored->value);
  HANSA_CO_TRY(const Revision last_commit, view.mod_of(meta::head_key));
  if (record && !record->revoked) lease_.grant(renewal, record->span, last_commit, stored->create);
  co_return passed;
}

void Registration::count_unleased_read() {
  unleased_reads_.fetch_add(1, std::memory_order_relaxed);
  const io::MonotonicTime now = ports_.clock.monotonic();
  const MutexLock guard(mutex_);
  if (now - window_began_ > demand_window_in_spans * settings_.span) {
    window_began_ = now;
    reads_in_window_ = 0;
  }
  if (++reads_in_window_ == settings_.reads_to_register) tracker_.events().increment();
}

bool Registration::take_demand() {
  const MutexLock guard(mutex_);
  if (reads_in_window_ < settings_.reads_to_register) return false;
  reads_in_window_ = 0;
  return ports_.clock.monotonic() - window_began_ <= 2 * demand_window_in_spans * settings_.span;
}

void Registration::begin_shutdown() {
  stopping_ = true;
  tracker_.events().increment();
}

RegistrationState Registration::observe() {
  const io::MonotonicTime now = ports_.clock.monotonic();
  const std::uint64_t reads = leased_reads_ + unleased_reads_;
  if (std::exchange(reads_seen_, reads) != reads) last_read_ = now;
  // Once a drain has ended, the other members can no longer call this node.
  const cluster::MemberList members = ports_.members->members();
  const cluster::MemberState* self = members.find(ports_.members->self());
  const bool draining = self != nullptr && self->record.state == catalog::NodeState::draining;
  const bool slow = ports_.catalog.peer_records().is_self_slow();  // Every write would wait for this node.
  RegistrationState state{.stopping = stopping_ || draining || slow,
                          .used = reads != reads_at_renewal_,
                          .idle = now - last_read_,
                          .remaining = lease_.remaining(ports_.clock.boot())};
  if (const auto own = tracker_.own_record()) {
    state.record =
        lease_.has_ended(own->create) ? RegistrationState::Record::retiring : RegistrationState::Record::active;
    if (own->revoked_at) state.record = RegistrationState::Record::revoked;
  } else {
    state.wanted = take_demand();
  }
  return state;
}

io::Task<void> Registration::run() {
  io::TaskContext& context = co_await io::current_context();
  while (!context.cancelled()) {
    const std::uint64_t events = tracker_.events().value();
    const RegistrationState state = observe();
    const RegistrationStep step = next_registration_step(state, settings_.span, settings_.idle_limit);
    const auto done = co_await take_step(step, state);
    if (!done && done.error().code != ErrorCode::cancelled) {
      ports_.log.debug("failed to keep a read lease", {{"error", done.error().message}});
      const io::Duration pause = step == RegistrationStep::renew ? settings_.span / 4 : settings_.span;
      if (!co_await io::sleep_for(pause)) co_return;
    }
    const bool registered = state.record != RegistrationState::Record::absent;
    const io::Duration interval =
        registered ? settings_.span / registration_checks_per_span : unregistered_check_interval;
    if (step != RegistrationStep::enroll) {
      if (!co_await tracker_.events().wait(events + 1, interval)) co_return;
    }
  }
}

io::Task<Result<void>> Registration::take_step(RegistrationStep step, const RegistrationState& state) {
  if (step == RegistrationStep::enroll) co_return co_await enroll();
  if (step == RegistrationStep::renew) {
    reads_at_renewal_ = reads_seen_;
    HANSA_CO_RETURN_IF_ERROR(co_await renew());
  }
  if (step == RegistrationStep::retire) {
    HANSA_CO_RETURN_IF_ERROR(co_await retire());
    if (state.record == RegistrationState::Record::revoked) co_return co_await io::sleep_for(note_revocation());
  }
  co_return {};
}

// Returns the time until the next registration. It grows, because each revocation has delayed writes.
io::Duration Registration::note_revocation() {
  const io::MonotonicTime now = ports_.clock.monotonic();
  if (now - std::exchange(last_revocation_, now) > revocation_memory) revocations_ = 0;
  const io::Duration pause = pause_after_revocation(settings_.span, revocations_++);
  ports_.log.warn("lost the read lease; reads pass barriers until this node has registered again",
                  {{"duration_ms", std::chrono::ceil<std::chrono::milliseconds>(pause).count()}});
  return pause;
}

io::Task<Result<void>> Registration::retire() {
  const std::optional<Reader> own = tracker_.own_record();
  if (!own) co_return {};
  lease_.end(own->create);
  HANSA_CO_RETURN_IF_ERROR(co_await submit_for(ports_.catalog, *own, plan_remove));
  co_return {};
}

io::Task<Result<void>> Registration::enroll() {
  catalog::Planner planner = [this](const catalog::Planning& planning) {
    return plan_enroll(planning, ports_.boot, ports_.node, settings_.span);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await probe_members());
  const std::string key = reader_key(ports_.boot);
  HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.submit(std::move(planner), catalog::Weight::light, key));
  co_return {};
}

// Checks that every running member can call this process, because the writes of one that cannot would be delayed.
io::Task<Result<void>> Registration::probe_members() {
  std::vector<std::string> others;
  bool is_member = false;
  for (const cluster::MemberState& member : ports_.members->members()) {
    if (!member.alive) continue;
    if (member.id.value() != ports_.node) others.push_back(member.id.value());
    is_member = is_member || member.record.boot == ports_.boot;
  }
  if (!is_member) co_return make_error(ErrorCode::unavailable, "this process is not a registered member");
  // A lasting fault then costs one call per attempt, however large the cluster is.
  if (const auto last = std::ranges::find(others, unreached_); last != others.end()) std::swap(*last, others.front());
  for (const std::string& member : others) {
    auto reached = co_await call_peer(ports_, member, probe_verb, 0, probe_limit);
    if (reached) continue;
    if (reached.error().code != ErrorCode::cancelled && std::exchange(unreached_, member) != member) {
      ports_.log.info("failed to exchange calls with a member; taking no read lease until that succeeds",
                      {{"member", member}, {"error", reached.error().message}});
    }
    co_return std::move(reached).error();
  }
  unreached_.clear();
  co_return {};
}

std::string reader_key(const std::string& boot) {
  return std::string(catalog::reader_prefix).append(boot);
}

Result<catalog::Plan> plan_enroll(const catalog::Planning& planning, const std::string& boot, const std::string& node,
                                  io::Duration span) {
  const std::string key = reader_key(boot);
  HANSA_TRY(const Revision mod, planning.view.mod_of(key));
  if (mod != 0) return catalog::Plan{};
  catalog::ReaderRecord record;
  record.node = node;
  record.span = span;
  return catalog::plan_replace(planning, key, 0, record);
}

Result<catalog::Plan> plan_revoke(const catalog::Planning& planning, const Reader& reader) {
  const std::string key = reader_key(reader.boot);
  HANSA_TRY(const auto stored, planning.view.get(key));
  if (stored == nullptr || stored->create != reader.create) return catalog::Plan{};
  catalog::ReaderRecord record =
      catalog::decode<catalog::ReaderRecord>(stored->value).value_or(catalog::ReaderRecord());
  if (record.revoked) return catalog::Plan{};
  record.span = reader.span;
  record.revoked = true;
  return catalog::plan_replace(planning, key, stored->mod, record);
}

Result<catalog::Plan> plan_remove(const catalog::Planning& planning, const Reader& reader) {
  const std::string key = reader_key(reader.boot);
  HANSA_TRY(const auto stored, planning.view.get(key));
  if (stored == nullptr || stored->create != reader.create) return catalog::Plan{};
  catalog::Draft draft(planning.operation);
  draft.erase(key, stored->mod);
  return std::move(draft).plan();
}

io::Task<Result<bool>> submit_for(catalog::Catalog& catalog, Reader reader, decltype(&plan_remove) plan) {
  const std::string key = reader_key(reader.boot);
  catalog::Planner planner = [&reader, plan](const catalog::Planning& planning) { return plan(planning, reader); };
  HANSA_CO_TRY(const auto done, co_await catalog.submit(std::move(planner), catalog::Weight::light, key));
  co_return done.changed;
}

}  // namespace hansa::read_lease
