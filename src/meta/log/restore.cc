#include "meta/log/restore.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <variant>

#include "meta/log/checkpoints.h"
#include "meta/log/frame.h"
#include "meta/log/start_checks.h"
#include "meta/log/tasks.h"

namespace hansa::meta::log {
namespace {

constexpr std::size_t epoch_nonce_bytes = 16;

bool is_first_of_epoch(std::uint64_t entry) {
  return epoch_of(entry) > 0 && entry == (epoch_of(entry) << epoch_shift) + 1;
}

bool is_seal(const Entry& entry) {
  const auto batch = entry.batches.size() == 1 ? decode_batch(entry.batches.front()) : std::nullopt;
  return batch && batch->operations.size() == 1 && std::holds_alternative<op::Seal>(batch->operations.front());
}

// Rebuilds the state in a temporary database, and publishes it as the first checkpoint of a new epoch. The entry
// numbers of that epoch are unused, so whatever is left of the old log cannot be mistaken for a part of the new one.
class Restorer {
 public:
  Restorer(const StorePorts& ports, const StoreOptions& options, sqlite::Replica& replica)
      : ports_(ports), options_(options), replica_(replica) {}

  io::Task<Result<RestoreReport>> run(std::string name) {
    HANSA_CO_TRY(const auto listed, co_await find_checkpoints(ports_.bucket, options_.prefix));
    RestoreReport report;
    HANSA_CO_TRY(report.checkpoint, co_await choose(listed, name));
    HANSA_CO_CHECK(co_await probe_provider(ports_, options_, client_));
    HANSA_CO_CHECK(co_await survey(listed));
    auto loaded = co_await checkpoints_.load({.name = report.checkpoint, .entry = 0, .hash = {}}, replica_, thread_);
    if (!loaded) co_return std::move(loaded).error().with_context("failed to load the checkpoint " + report.checkpoint);
    state_ = std::move(loaded->state);
    HANSA_CO_TRY(report.replayed, co_await replay_and_seal());
    HANSA_CO_CHECK(co_await seal_end());
    HANSA_CO_CHECK(co_await start_epoch());
    HANSA_CO_TRY(const CheckpointSummary written, co_await checkpoints_.write(replica_, state_, last_trim_point_ + 1));
    HANSA_CO_CHECK(co_await publish(written.ref));
    report.keys = written.records;
    report.revision = state_.revision;
    co_return report;
  }

 private:
  io::Task<Result<std::string>> choose(const std::vector<ListedCheckpoint>& listed, const std::string& name) {
    std::string newest;
    for (const ListedCheckpoint& one : listed) {
      if (!one.complete || (!name.empty() && one.name != name)) continue;
      if (!name.empty()) co_return name;
      HANSA_CO_TRY(const bool leftover, co_await is_leftover(one, listed));
      if (!leftover) co_return one.name;
      if (newest.empty()) newest = one.name;
    }
    if (newest.empty()) co_return no_checkpoint_error(listed, name);
    co_return newest;
  }

  // Returns true if a restore wrote the checkpoint and failed to publish it. A missing trim point alone does not show
  // that, because the log may have been lost after a restore that succeeded.
  io::Task<Result<bool>> is_leftover(const ListedCheckpoint& one, const std::vector<ListedCheckpoint>& listed) {
    if (!is_first_of_epoch(one.entry)) co_return false;
    HANSA_CO_TRY(const auto item, co_await client_.get({Series::trim, one.trim_point}));
    if (const auto point = client_.parse_trim_point(one.trim_point, item.value_or(""))) {
      co_return point->checkpoint.name != one.name;
    }
    const auto continues_old_epoch = [&one](const ListedCheckpoint& other) {
      return other.complete && other.entry < one.entry && other.trim_point >= one.trim_point;
    };
    if (std::ranges::any_of(listed, continues_old_epoch)) co_return true;
    HANSA_CO_TRY(const auto first, co_await client_.get({Series::entry, one.entry}));
    HANSA_CO_TRY(const auto second, co_await client_.get({Series::entry, one.entry + 1}));
    co_return first && !second;
  }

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
        HANSA_CO_TRY(const bool sealed, co_await client_.create_and_confirm(slot, make_seal(state_.position).bytes));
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

  // The replay may have ended long before the entries that running nodes write. So this follows the log from its newest
  // checkpoint, past damaged entries and short gaps, until a seal is its last entry.
  io::Task<Result<void>> seal_end() {
    std::uint64_t start = 0;
    for (const TrimPoint& point : trim_points_) start = std::max(start, point.checkpoint.entry);
    if (start == 0 || epoch_of(start) == epoch_of(state_.position.entry))
      start = std::max(start, state_.position.entry);
    // A seal with the wrong hash also stops a node.
    std::string hash;
    for (std::uint64_t slot = start; slot != 0;) {
      HANSA_CO_TRY(const auto item, co_await client_.get({Series::entry, slot}));
      if (!item && slot != start) {
        const Entry seal = make_seal({.entry = slot - 1, .hash = hash});
        HANSA_CO_TRY(const bool created, co_await client_.create_and_confirm({Series::entry, slot}, seal.bytes));
        if (!created) continue;
      }
      const auto entry = client_.parse_entry(slot, item.value_or(""));
      hash = entry ? entry->position.hash : "";
      if (item ? entry && is_seal(*entry) : slot != start) {
        HANSA_CO_TRY(slot, co_await find_entry_after(slot));
      } else {
        ++slot;
      }
    }
    co_return Result<void>{};
  }

  // Returns the first entry within `gap_distance` after the slot, or 0.
  io::Task<Result<std::uint64_t>> find_entry_after(std::uint64_t slot) {
    for (std::uint64_t next = slot + 1; next < slot + gap_distance; ++next) {
      HANSA_CO_TRY(const auto item, co_await client_.get({Series::entry, next}));
      if (item) co_return next;
    }
    co_return std::uint64_t{0};
  }

  Entry make_seal(const Position& previous) const {
    const std::string seal = encode_operation(op::Seal{});
    const std::string_view operations[] = {seal};
    const std::string batch = encode_batch({.lease = 0, .nonce = ports_.random.next(), .sequence = 0}, operations);
    const std::string_view batches[] = {batch};
    return make_entry(options_.cluster_id, state_.format, previous, batches);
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
      const auto removed = co_await remove_checkpoint(checkpoint.name);
      static_cast<void>(removed.has_value());  // The next restore passes over what is left.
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

  io::Task<Result<void>> remove_checkpoint(std::string name) {
    HANSA_CO_TRY(const auto listed, co_await find_checkpoints(ports_.bucket, options_.prefix));
    const auto found = std::ranges::find(listed, name, &ListedCheckpoint::name);
    if (found != listed.end()) HANSA_CO_CHECK(co_await checkpoints_.remove(found->keys));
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
