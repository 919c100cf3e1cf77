#include "extensions/scan/dispatcher.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/io/problems.h"
#include "base/io/wait.h"
#include "catalog/jobs/runner.h"

namespace hansa::scan {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t max_deferred_scans = 10'000;  // Another walk finds those that do not fit.
constexpr std::size_t dispatch_batch = 32;          // Keys or manifests that one step reads on the event loop.
// Every node sees a push at the same time. A random delay lets one of them claim the manifest without a conflict.
constexpr io::Duration max_claim_delay = 250ms;
constexpr io::Duration claim_poll_interval = 1s;  // A poll reads only the local view.
constexpr io::Duration busy_poll_interval = 50ms;
constexpr io::Duration dispatch_error_delay = 10s;

bool concerns_dispatcher(std::string_view key) {
  return key.starts_with(keys::prefix) || catalog::split_key(key).kind == catalog::KeyKind::manifest;
}

Result<TargetPage> list_needed(catalog::Snapshot& view, const std::string& after, const Basis& basis,
                               const Rules& rules) {
  HANSA_TRY(TargetPage page, list_targets(view, after));
  for (ImageToScan& target : std::exchange(page.targets, {})) {
    HANSA_TRY(const auto due, scan_due(view, target, basis, rules));
    if (due) page.targets.push_back(std::move(target));
  }
  return page;
}

// Returns true if the result of a manifest has been removed while the manifest was pushed again.
Result<bool> has_lost_result(catalog::Snapshot& view, const std::string& key) {
  const auto manifest = keys::digest_of_result(key);
  if (!manifest) return false;
  HANSA_TRY(const meta::Revision result, view.mod_of(key));
  if (result != 0) return false;
  return view.is_visible(*manifest);
}

}  // namespace

Dispatcher::Dispatcher(const Ports& ports, ScanRunner& runner, const Settings& settings,
                       std::shared_ptr<const Trivy> trivy)
    : ports_(ports),
      runner_(runner),
      settings_(settings),
      trivy_(std::move(trivy)),
      feed_(ports.store, concerns_dispatcher) {}

void Dispatcher::set_trivy(std::shared_ptr<const Trivy> trivy) {
  trivy_ = std::move(trivy);
}

Rules Dispatcher::rules() const {
  return {.options = trivy_->fingerprint(), .max_attempts = settings_.max_attempts, .sbom = settings_.trivy.sbom};
}

io::Task<void> Dispatcher::run(io::TaskScope& scope) {
  const auto work = [this, &scope](jobs::Round& round) -> io::Task<Result<void>> {
    const auto stepped = co_await step(scope);
    ports_.statistics.queued = deferred_.size() + walked_.size();
    following_ = stepped.has_value();  // A new subscription begins with a walk, which finds what the step has dropped.
    if (stepped) round.next_in(idle_time());
    co_return stepped;
  };
  const auto wait = [this](io::Duration limit) -> io::Task<bool> {
    co_return (co_await feed_.wait(limit)).has_value();
  };
  return jobs::run(ports_.catalog, ports_.log,
                   {.job = jobs::named("scan"),
                    .period = claim_poll_interval,
                    .first = jobs::at_once,
                    .after_failure = dispatch_error_delay,
                    .failure = "failed to look for images to scan",
                    .wait_for_work = wait},
                   work);
}

io::Task<Result<void>> Dispatcher::step(io::TaskScope& scope) {
  if (!following_) HANSA_CO_RETURN_IF_ERROR(feed_.start(std::nullopt));
  if (const std::string options = trivy_->fingerprint(); options != published_options_) {
    catalog::Planner plan = [options](const catalog::Planning& planning) {
      return plan_publish_options(planning, options);
    };
    HANSA_CO_RETURN_IF_ERROR(co_await ports_.catalog.submit(std::move(plan)));
    published_options_ = options;
  }
  HANSA_CO_RETURN_IF_ERROR(read_feed());
  HANSA_CO_RETURN_IF_ERROR(co_await continue_walk());
  for (std::size_t i = 0; i < dispatch_batch; ++i) {
    auto target = take_next();
    if (!target) break;
    HANSA_CO_RETURN_IF_ERROR(consider(*std::move(target), scope));
  }
  co_return {};
}

Result<void> Dispatcher::read_feed() {
  const jobs::FeedBatch batch = feed_.peek(dispatch_batch);
  return ports_.catalog.read([&](catalog::Snapshot& view) -> Result<void> {
    HANSA_TRY(auto basis, read_basis(view, rules()));
    walk_again_ = walk_again_ || batch.rescan || basis != basis_;
    basis_ = std::move(basis);
    for (const std::string& key : batch.keys) {
      HANSA_TRY(const bool lost, has_lost_result(view, key));
      walk_again_ = walk_again_ || lost;
      if (auto target = target_of_key(key); target && basis_) {
        const auto delay = ports_.random.below(static_cast<std::uint64_t>(max_claim_delay.count()));
        defer(*std::move(target), io::Duration(static_cast<io::Duration::rep>(delay)));
      }
    }
    feed_.acknowledge(batch);
    return {};
  });
}

// A walk is never restarted, so that all manifests get their turn even if the database changes during each walk.
io::Task<Result<void>> Dispatcher::continue_walk() {
  if (!basis_ || !walked_.empty()) co_return {};
  if (!walk_position_ && walk_again_ && deferred_.size() < max_deferred_scans / 2) {
    walk_again_ = false;
    walk_position_.emplace();
  }
  if (!walk_position_) co_return {};
  auto list = [this, now = rules()] { return ports_.catalog.read(list_needed, *walk_position_, *basis_, now); };
  HANSA_CO_TRY(TargetPage page, co_await io::blocking(io::Pool::maintenance, std::move(list)));
  walk_position_ = std::move(page.next);
  walked_ = std::move(page.targets);
  // The nodes walk at the same time, and should not all want the same manifest.
  for (std::size_t i = walked_.size(); i > 1; --i) std::swap(walked_[i - 1], walked_[ports_.random.below(i)]);
  co_return {};
}

std::optional<ImageToScan> Dispatcher::take_next() {
  const io::MonotonicTime now = ports_.clock.monotonic();
  if (running_.size() >= settings_.concurrency || now < paused_until_) return std::nullopt;
  if (!deferred_.empty() && deferred_.begin()->first <= now) {
    ImageToScan target = std::move(deferred_.extract(deferred_.begin()).mapped());
    is_deferred_.erase(target);
    return target;
  }
  if (walked_.empty()) return std::nullopt;
  ImageToScan target = std::move(walked_.back());
  walked_.pop_back();
  return target;
}

Result<void> Dispatcher::consider(ImageToScan target, io::TaskScope& scope) {
  if (!basis_) return {};
  return ports_.catalog.read([&](catalog::Snapshot& view) -> Result<void> {
    HANSA_TRY(const auto due, scan_due(view, target, *basis_, rules()));
    if (!due) return {};
    HANSA_TRY(const meta::Revision claim, view.mod_of(catalog::keys::task(claim_name(target.digest))));
    const std::chrono::milliseconds rest(std::max<std::int64_t>(*due - ports_.now_ms(), 0));
    if (claim != 0 || running_.contains(target.digest) || rest > 0ms) {
      defer(std::move(target), std::clamp<io::Duration>(rest, claim_poll_interval, 1min));
      return {};
    }
    running_.insert(target.digest);
    ++ports_.statistics.running;
    scope.spawn("scan", scan(std::move(target)));
    return {};
  });
}

io::Task<void> Dispatcher::scan(ImageToScan target) {
  const auto outcome = co_await runner_.run(target, trivy_, rules());
  running_.erase(target.digest);
  --ports_.statistics.running;
  if (!outcome && outcome.error().code != ErrorCode::cancelled) {
    ports_.log.error("failed to start or record a scan; pausing the scans of this node",
                     {{"digest", target.digest.text()}, {"error", outcome.error().message}});
    problems::note_failure(ports_.log, {.type = problems::named("scanner_failing"),
                                        .text = "cannot start or record scans; its log has the reason"});
    const io::MonotonicTime now = ports_.clock.monotonic();
    if (now >= paused_until_) paused_until_ = now + pause_after_faults(++faults_);  // Concurrent scans count as one.
  }
  if (outcome) {
    faults_ = 0;
    problems::note_success(ports_.log, problems::named("scanner_failing"));
  }
  if (!outcome || *outcome == RunOutcome::unfinished) defer(std::move(target), claim_poll_interval);
}

void Dispatcher::defer(ImageToScan target, io::Duration delay) {
  if (deferred_.size() >= max_deferred_scans) {
    walk_again_ = true;
  } else if (is_deferred_.insert(target).second) {
    deferred_.emplace(ports_.clock.monotonic() + delay, std::move(target));
  }
}

io::Duration Dispatcher::idle_time() const {
  if (walk_position_ && walked_.empty() && basis_) return 0ms;
  const bool busy = !running_.empty() || !walked_.empty() || !deferred_.empty();
  return busy ? busy_poll_interval : claim_poll_interval;
}

}  // namespace hansa::scan
