#include "maintenance/maintenance.h"

#include <algorithm>

#include "io/wait.h"

namespace hansa::maintenance {
namespace {

constexpr std::size_t scrub_page = 200;  // blobs listed at a time
// Bytes go after two ticks of one process, which may run for a few hours a day.
constexpr io::Duration longest_tick = std::chrono::hours(1);

}  // namespace

io::Duration first_wait(const Options& options, io::Duration interval) {
  return std::min(interval, std::max<io::Duration>(std::chrono::hours(1), 3 * tick_length(options)));
}

io::Duration tick_length(const Options& options) {
  // The smallest time that is counted, in eighths.
  const io::Duration untagged = options.untagged_grace == io::Duration::zero() ? options.grace : options.untagged_grace;
  const io::Duration tick = std::max(std::min(options.grace, untagged), smallest_grace) / catalog::ticks_per_grace;
  return std::min<io::Duration>(tick, longest_tick);
}

Maintenance::Maintenance(Ports ports, Options options)
    : ports_(std::move(ports)),
      options_(std::move(options)),
      ticker_(ports_.store, ports_.catalog, "tick"),
      collector_(ports_.store, ports_.catalog, "collect"),
      teller_(ports_.store, ports_.catalog, "dry-run") {
  if (options_.untagged_grace == io::Duration::zero()) options_.untagged_grace = options_.grace;
  options_.grace = std::max(options_.grace, smallest_grace);
  options_.untagged_grace = std::max(options_.untagged_grace, smallest_grace);
  const io::Duration credit = std::min(options_.measured, tick_length(options_));
  tick_started_ = (ports_.clock.monotonic().since_origin - credit).count();
  measured_tick_ = ports_.catalog.newest_tick();
  scrubbed_at_ = ports_.clock.monotonic();
}

void Maintenance::run(io::TaskScope& scope) {
  scope.spawn("tick", tick_loop());
  if (options_.collect) scope.spawn("collect", collect_loop());
  if (options_.scrub_interval > io::Duration::zero()) scope.spawn("scrub", scrub_loop());
  if (ports_.open_body) scope.spawn("references", references_loop());
}

// A member hears of large manifests that were pushed through others: it soon reads what they refer to, since nothing of
// their repositories can be removed before.
io::Task<void> Maintenance::references_loop() {
  constexpr io::Duration look_again = std::chrono::seconds(1);
  constexpr io::Duration longest_pause = std::chrono::minutes(1);
  io::Duration pause = look_again;
  while (true) {
    auto slept = co_await io::sleep_for(pause);
    if (!slept) co_return;
    const auto left = co_await load_references();
    if (!left && left.error().code == ErrorCode::cancelled) co_return;
    // What is lost for good is not looked for, and told, every second.
    pause = left && *left != 0 ? std::min(2 * pause, longest_pause) : look_again;
  }
}

io::Duration Maintenance::measured() const {
  return ports_.clock.monotonic().since_origin - io::Duration(tick_started_.load());
}

// ---- the slow clock ---------------------------------------------------------------------------------------------

// Whether the tick that was measured is still the newest; else another node began one since, or the store went back to
// an older one, and measuring starts anew.
bool Maintenance::still_measuring() {
  const auto newest = ports_.catalog.newest_tick();
  if (newest == measured_tick_) return true;
  measured_tick_ = newest;
  tick_started_ = ports_.clock.monotonic().since_origin.count();
  return false;
}

io::Task<void> Maintenance::tick_loop() {
  while (true) {
    const io::Duration left = tick_length(options_) - measured();
    if (left > io::Duration::zero()) {
      auto slept = co_await io::sleep_for(left);
      if (!slept) co_return;
      continue;  // timers may fire early by a hair
    }
    Result<void> advanced;
    if (still_measuring()) advanced = co_await advance_tick();
    if (!advanced) {
      ports_.log.warn("the slow clock could not advance", {{"error", advanced.error().message}});
      auto slept = co_await io::sleep_for(std::chrono::seconds(1));
      if (!slept) co_return;
      continue;
    }
    auto expired = co_await ports_.expire_uploads();
    if (!expired) ports_.log.warn("uploads could not be expired", {{"error", expired.error().message}});
    io::TaskContext& context = co_await io::current_context();
    if (context.cancelled()) co_return;
  }
}

io::Task<Result<void>> Maintenance::advance_tick() {
  // Whatever comes of it, a whole tick is measured before the next try.
  const auto current = measured_tick_;
  HANSA_CO_TRY(const auto leader, co_await ticker_.hold());
  if (!leader) {
    tick_started_ = ports_.clock.monotonic().since_origin.count();
    co_return Result<void>{};  // another node advances it
  }
  catalog::Planner plan = [current, length = tick_length(options_)](const catalog::Planning& planning) {
    return plan_tick(planning, current, length);
  };
  auto done = co_await ports_.catalog.submit(std::move(plan));
  if (!done) co_return done.error();
  measured_tick_ = current + 1;
  tick_started_ = ports_.clock.monotonic().since_origin.count();
  co_return Result<void>{};
}

// ---- scrub ------------------------------------------------------------------------------------------------------

struct Maintenance::Scrub {
  std::optional<oci::Digest> first;  // begins behind it and ends with it; none: in order
  std::function<void(const blob::ScrubReport&)> progress;
  std::uint64_t rate = 0;
  blob::ScrubReport report;
};

io::Task<void> Maintenance::scrub_loop() {
  io::Duration wait = first_wait(options_, options_.scrub_interval);
  while (true) {
    auto slept = co_await io::sleep_for(std::exchange(wait, options_.scrub_interval));
    if (!slept) co_return;
    // Each begins elsewhere: a node that is restarted before a scrub ends would never check the last blobs.
    const std::string tick = std::to_string(ports_.catalog.newest_tick());
    auto report = co_await carry_out({.first = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(tick)),
                                      .progress = nullptr,
                                      .rate = options_.scrub_bytes_per_second,
                                      .report = {}});
    if (!report) {
      if (report.error().code == ErrorCode::cancelled) co_return;
      ports_.log.warn("scrub did not finish", {{"error", report.error().message}});
      continue;
    }
    ports_.log.info("scrub finished", {{"blobs", report->checked},
                                       {"bytes", report->checked_bytes},
                                       {"corrupt", report->corrupt.size()},
                                       {"unreadable", report->unreadable.size()},
                                       {"missing", report->missing},
                                       {"unlisted", report->unlisted}});
  }
}

io::Duration Maintenance::since_scrub() const {
  return ports_.clock.monotonic() - scrubbed_at_.load();
}

io::Task<Result<blob::ScrubReport>> Maintenance::scrub(std::function<void(const blob::ScrubReport&)> progress,
                                                  std::uint64_t rate) {
  co_return co_await carry_out({.first = {}, .progress = std::move(progress), .rate = rate, .report = {}});
}

io::Task<Result<blob::ScrubReport>> Maintenance::carry_out(Scrub scrub) {
  const Turn turn(scrubbing_);
  if (!turn.mine()) co_return make_error(ErrorCode::conflict, "a scrub is under way; wait for its end");
  const std::uint64_t unlisted = ports_.maintenance.unlisted();
  HANSA_CO_CHECK(co_await scrub_part(scrub, scrub.first, std::nullopt));
  if (scrub.first) HANSA_CO_CHECK(co_await scrub_part(scrub, std::nullopt, scrub.first));
  scrub.report.unlisted = ports_.maintenance.unlisted() - unlisted;
  std::ranges::sort(scrub.report.corrupt);
  HANSA_CO_CHECK(co_await find_missing(scrub.report));
  scrubbed_at_ = ports_.clock.monotonic();
  co_return std::move(scrub.report);
}

// Those greater than `after`, up to `to`.
io::Task<Result<void>> Maintenance::scrub_part(Scrub& scrub, std::optional<oci::Digest> after,
                                          std::optional<oci::Digest> to) {
  io::TaskContext& context = co_await io::current_context();
  while (true) {
    HANSA_CO_TRY(const auto page, co_await ports_.maintenance.list(after, scrub_page));
    if (page.empty()) co_return Result<void>{};
    for (const auto& entry : page) {
      if (to && entry.digest > *to) co_return Result<void>{};
      if (context.cancelled()) co_return make_error(ErrorCode::cancelled, "the scrub was stopped");
      HANSA_CO_CHECK(co_await scrub_one(scrub, entry));
    }
    after = page.back().digest;
  }
}

io::Task<Result<void>> Maintenance::scrub_one(Scrub& scrub, blob::StoredBlob entry) {
  auto checked = co_await ports_.maintenance.scrub(entry.digest);
  if (!checked && checked.error().code == ErrorCode::corrupt) {
    scrub.report.corrupt.push_back(entry.digest);
  } else if (!checked && checked.error().code == ErrorCode::io) {
    // A bad sector must not keep everything behind it from being checked.
    scrub.report.unreadable.push_back(entry.digest);
    ports_.log.error("a blob cannot be read, so that nobody knows whether it is whole",
                     {{"digest", entry.digest.text()}, {"error", checked.error().message}});
  } else if (!checked) {
    co_return checked.error();
  }
  ++scrub.report.checked;
  scrub.report.checked_bytes += entry.size;
  scrubbed_bytes_ += entry.size;
  if (scrub.progress) scrub.progress(scrub.report);
  if (scrub.rate == 0) co_return Result<void>{};
  co_return co_await io::sleep_for(std::chrono::nanoseconds(entry.size * 1'000'000 / scrub.rate * 1000));
}

io::Task<Result<void>> Maintenance::find_missing(blob::ScrubReport& report) {
  HANSA_CO_CHECK(co_await load_references());  // else nobody knows what large manifests refer to
  io::TaskContext& context = co_await io::current_context();
  std::optional<std::int64_t> after = 0;
  while (after) {
    if (context.cancelled()) co_return make_error(ErrorCode::cancelled, "the scrub was stopped");
    auto list = [this, from = *after]() -> Result<catalog::NamedPage> {
      HANSA_TRY(auto view, ports_.catalog.snapshot());
      return view.named(from, scrub_page);
    };
    HANSA_CO_TRY(auto page, co_await io::blocking(io::Pool::metadata, std::move(list)));
    after = page.next;
    const auto absent = co_await ports_.maintenance.absent(std::move(page.digests));
    if (absent.empty()) continue;
    // Looked at again: what was deleted since needs no file, and what was pushed since has one.
    auto look = [this, &absent] { return shown_of(absent); };
    HANSA_CO_TRY(auto shown, co_await io::blocking(io::Pool::metadata, std::move(look)));
    const auto missing = co_await ports_.maintenance.absent(std::move(shown));
    for (const oci::Digest& digest : missing) {
      if (std::ranges::binary_search(report.corrupt, digest)) continue;  // put away just now, and told
      if (ports_.absent) {
        ports_.absent(digest);
        continue;
      }
      ++report.missing;
      if (report.first_missing.size() < blob::max_missing_listed) report.first_missing.push_back(digest);
    }
  }
  missing_blobs_ = report.missing;
  if (report.missing > 0) {
    ports_.log.error("blobs that images need have no file; push those images again",
                     {{"blobs", report.missing}, {"first", report.first_missing.front().text()}});
  }
  co_return Result<void>{};
}

Result<std::vector<oci::Digest>> Maintenance::shown_of(const std::vector<oci::Digest>& digests) {
  HANSA_TRY(auto view, ports_.catalog.snapshot());
  std::vector<oci::Digest> shown;
  for (const oci::Digest& digest : digests) {
    HANSA_TRY(const bool needed, view.shown_anywhere(digest));
    if (needed) shown.push_back(digest);
  }
  return shown;
}

}  // namespace hansa::maintenance
