#include "meta/log/restore.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "meta/log/checkpoints.h"
#include "meta/log/frame.h"
#include "meta/log/start_checks.h"
#include "meta/log/tasks.h"

namespace hansa::meta::log {
namespace {

constexpr std::size_t epoch_nonce_bytes = 16;

// Rebuilds the state in a temporary database, and publishes it as the first checkpoint of a new epoch. The entry
// numbers of that epoch are unused, so whatever is left of the old log cannot be mistaken for a part of the new one.
class Restorer {
 public:
  Restorer(const StorePorts& ports, const StoreOptions& options, sqlite::Replica& replica)
      : ports_(ports), options_(options), replica_(replica) {}

  io::Task<Result<RestoreReport>> run(std::string name) {
    HANSA_CO_TRY(const auto listed, co_await find_checkpoints(ports_.bucket, options_.prefix));
    const auto chosen = std::ranges::find_if(
        listed, [&name](const ListedCheckpoint& one) { return one.complete && (name.empty() || one.name == name); });
    if (chosen == listed.end()) co_return no_checkpoint_error(listed, name);
    RestoreReport report{.checkpoint = chosen->name};
    HANSA_CO_CHECK(co_await probe_provider(ports_, options_, client_));
    HANSA_CO_CHECK(co_await survey(listed));
    auto loaded = co_await checkpoints_.load({.name = report.checkpoint, .entry = 0, .hash = {}}, replica_, thread_);
    if (!loaded) co_return std::move(loaded).error().with_context("failed to load the checkpoint " + report.checkpoint);
    state_ = std::move(loaded->state);
    HANSA_CO_TRY(report.replayed, co_await replay_and_seal());
    HANSA_CO_CHECK(co_await start_epoch());
    HANSA_CO_TRY(const CheckpointSummary written, co_await checkpoints_.write(replica_, state_, last_trim_point_ + 1));
    HANSA_CO_CHECK(co_await publish(written.ref));
    report.keys = written.records;
    report.revision = state_.revision;
    co_return report;
  }

 private:
  Error no_checkpoint_error(const std::vector<ListedCheckpoint>& listed, const std::string& name) const {
    std::string others;
    for (const ListedCheckpoint& one : listed) {
      if (one.complete) others += (others.empty() ? "; choose one of " : ", ") + one.name;
    }
    return make_error(ErrorCode::not_found, ports_.bucket.location(checkpoint_directory(options_.prefix)) +
                                                " has no checkpoint" + (name.empty() ? "" : " " + name) + others);
  }

  // Finds the highest trim point and epoch that have been used. The first trim points may be missing, so the search
  // also starts at the numbers in the names of the checkpoints.
  io::Task<Result<void>> survey(const std::vector<ListedCheckpoint>& listed) {
    std::vector<std::uint64_t> starts = {0};
    for (const ListedCheckpoint& one : listed) {
      starts.push_back(std::max<std::uint64_t>(one.trim_point, 1) - 1);
      last_trim_point_ = std::max(last_trim_point_, one.trim_point);
      last_epoch_ = std::max(last_epoch_, epoch_of(one.entry));
    }
    for (const std::uint64_t start : starts) {
      HANSA_CO_TRY(const auto last, co_await client_.find_last_trim_point(start));
      last_trim_point_ = std::max(last_trim_point_, last.number);
      auto point = client_.parse_trim_point(last.number, last.bytes);
      if (!point && point.error().code == ErrorCode::unsupported) co_return std::move(point).error();
      if (!point) continue;
      last_epoch_ = std::max(last_epoch_, epoch_of(point->checkpoint.entry));
      trim_points_.push_back(*std::move(point));
    }
    co_return Result<void>{};
  }

  // Applies the entries that follow the checkpoint, and returns their number. The seal takes the first empty slot, so
  // that a node which still runs cannot commit after the last entry that was read.
  io::Task<Result<std::uint64_t>> replay_and_seal() {
    const std::uint64_t first = state_.position.entry + 1;
    // A slot up to a trim point may hold an entry that a paused node wrote and no node applied.
    const auto covers_first = [first](const TrimPoint& point) {
      return epoch_of(point.through) == epoch_of(first) && first <= point.through;
    };
    if (std::ranges::any_of(trim_points_, covers_first)) co_return std::uint64_t{0};
    std::uint64_t replayed = 0;
    while (!state_.sealed) {
      const ItemName slot{Series::entry, state_.position.entry + 1};
      HANSA_CO_TRY(auto item, co_await client_.get(slot));
      if (!item) {
        HANSA_CO_TRY(const bool sealed, co_await client_.create_and_confirm(slot, make_seal().bytes));
        if (sealed) break;
        continue;
      }
      const auto entry = client_.parse_entry(slot.number, *std::move(item));
      if (!entry && entry.error().code == ErrorCode::unsupported) co_return entry.error();
      if (!entry || entry->previous_hash != state_.position.hash) {
        ports_.log.warn("the restore ends before a damaged entry", {{"path", to_string(slot)}});
        break;
      }
      HANSA_CO_CHECK(co_await update([&](const auto& lookup) { return apply_entries(state_, {&*entry, 1}, lookup); }));
      if (state_.format > newest_format) co_return newer_format_error(state_.format);
      if (!state_.sealed) ++replayed;
    }
    co_return replayed;
  }

  Entry make_seal() const {
    const std::string seal = encode_operation(op::Seal{});
    const std::string_view operations[] = {seal};
    const std::string batch = encode_batch({.lease = 0, .nonce = ports_.random.next(), .sequence = 0}, operations);
    const std::string_view batches[] = {batch};
    return make_entry(options_.cluster_id, state_.format, state_.position, batches);
  }

  // Writes the first entry of the epoch, which nodes verify like any other. An interrupted restore may have taken one.
  io::Task<Result<void>> start_epoch() {
    for (std::uint64_t epoch = last_epoch_ + 1;; ++epoch) {
      const Position before{.entry = epoch << epoch_shift, .hash = ports_.random.hex(epoch_nonce_bytes)};
      const Entry first = make_entry(options_.cluster_id, state_.format, before, {});
      HANSA_CO_TRY(const bool created,
                   co_await client_.create_and_confirm({Series::entry, first.position.entry}, first.bytes));
      if (!created) continue;
      state_.deleted_trim_point = last_trim_point_ + 1;
      co_return co_await update([&](const auto& lookup) { return begin_epoch(state_, first.position, lookup); });
    }
  }

  // Nodes find the newest trim point only through consecutive numbers, so this fills all gaps below it. The first one
  // comes last, so that a node does not find its way into the log before that is complete.
  io::Task<Result<void>> publish(const CheckpointRef& checkpoint) {
    TrimPoint point{.number = last_trim_point_ + 1,
                    .from = checkpoint.entry - 1,
                    .through = checkpoint.entry - 1,
                    .written_at = ports_.clock.wall(),
                    .checkpoint = checkpoint,
                    .previous = {}};
    HANSA_CO_TRY(const bool created, co_await create_trim_point(point));
    if (!created) {
      co_return make_error(ErrorCode::conflict,
                           "a node or another restore wrote to the log meanwhile; stop all nodes and restore again");
    }
    while (point.number > 1) {
      std::vector<io::Task<Result<void>>> fills;
      while (point.number > 1 && fills.size() < max_parallel_requests) {
        --point.number;
        fills.push_back(fill_gap(point));
      }
      HANSA_CO_CHECK(co_await run_all(std::move(fills)));
    }
    co_return Result<void>{};
  }

  io::Task<Result<bool>> create_trim_point(const TrimPoint& point) {
    return client_.create_and_confirm({Series::trim, point.number},
                                      io::share_bytes(encode_trim_point(options_.cluster_id, state_.format, point)));
  }

  io::Task<Result<void>> fill_gap(TrimPoint point) {
    HANSA_CO_TRY(const auto item, co_await client_.get({Series::trim, point.number}));
    if (!item) HANSA_CO_CHECK(co_await create_trim_point(point));
    co_return Result<void>{};
  }

  io::Task<Result<void>> update(std::function<Result<Effects>(const sqlite::VersionLookup&)> step) {
    auto write = [&] {
      Effects effects;
      return replica_.update([&](const sqlite::VersionLookup& lookup) -> Result<sqlite::ReplicaUpdate> {
        HANSA_TRY(effects, step(lookup));
        return sqlite::ReplicaUpdate{.changes = effects.changes, .origin = encode_state(options_.cluster_id, state_)};
      });
    };
    co_return co_await thread_.run(std::move(write));
  }

  const StorePorts& ports_;
  const StoreOptions& options_;
  sqlite::Replica& replica_;
  FeedThread thread_{false};
  Health health_{ports_, options_.timings};
  LogClient client_{ports_.commit_log, options_, health_};
  Checkpoints checkpoints_{ports_, options_};
  State state_;
  std::vector<TrimPoint> trim_points_;  // The last of each consecutive range that the survey found.
  std::uint64_t last_trim_point_ = 0;
  std::uint64_t last_epoch_ = 0;
};

}  // namespace

io::Task<Result<std::vector<std::string>>> list_checkpoints(object_store::ObjectStore& bucket, std::string prefix) {
  HANSA_CO_TRY(const auto listed, co_await find_checkpoints(bucket, std::move(prefix)));
  std::vector<std::string> names;
  for (const ListedCheckpoint& one : listed) {
    if (one.complete) names.push_back(one.name);
  }
  co_return names;
}

io::Task<Result<RestoreReport>> restore(StorePorts ports, StoreOptions options, std::string checkpoint) {
  HANSA_CO_CHECK(check_options(options));
  sqlite::DatabaseOptions file = options.view;
  file.path += ".restore";
  auto open = [&] {
    sqlite::Replica::remove_files(ports.disk, file.path);
    return sqlite::Replica::open(ports.disk, ports.clock, ports.log, file, {});
  };
  HANSA_CO_TRY(auto replica, co_await io::blocking(io::Pool::metadata, std::move(open)));
  auto report = co_await Restorer(ports, options, *replica).run(std::move(checkpoint));
  auto remove = [&] {
    replica.reset();
    sqlite::Replica::remove_files(ports.disk, file.path);
  };
  co_await io::blocking(io::Pool::metadata, std::move(remove));
  co_return report;
}

}  // namespace hansa::meta::log
