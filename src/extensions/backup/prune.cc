#include "extensions/backup/prune.h"

#include <algorithm>
#include <cstring>
#include <ranges>
#include <set>
#include <utility>
#include <vector>

#include "catalog/jobs/parallel.h"
#include "extensions/backup/destination_lock.h"

namespace hansa::backup {
namespace {

constexpr std::size_t removals_in_flight = 8;
constexpr std::size_t removals_per_check = 100;  // Between two checks of the lock.

// A set of digests at eight bytes each. A collision only keeps a file that could have been removed.
class NeededFiles {
 public:
  void add(const oci::Digest& digest) {
    prefixes_.push_back(prefix_of(digest));
    if (prefixes_.size() > sorted_ + sorted_ / 2) sort();
  }
  void sort() {
    std::ranges::sort(prefixes_);
    prefixes_.erase(std::ranges::unique(prefixes_).begin(), prefixes_.end());
    sorted_ = prefixes_.size();
  }
  // REQUIRES: sort() was called after the last add().
  bool contains(const oci::Digest& digest) const { return std::ranges::binary_search(prefixes_, prefix_of(digest)); }

 private:
  static std::uint64_t prefix_of(const oci::Digest& digest) {
    std::uint64_t prefix = 0;
    std::memcpy(&prefix, digest.hash().data(), sizeof prefix);
    return prefix;
  }

  std::vector<std::uint64_t> prefixes_;
  std::size_t sorted_ = 0;
};

struct PrunePlan {
  std::vector<std::uint64_t> removed;
  NeededFiles needed;
};

io::Task<Result<PrunePlan>> plan_prune(Destination& destination, std::size_t keep) {
  HANSA_CO_TRY(const auto numbers, co_await destination.generations());
  PrunePlan plan;
  std::set<oci::Digest> segments;
  std::size_t kept = 0;
  bool has_complete = false;
  for (const std::uint64_t number : std::views::reverse(numbers)) {
    const auto generation = co_await destination.read_generation(number);
    const bool recent = kept < keep;
    if (!generation && (recent || generation.error().code != ErrorCode::corrupt)) co_return generation.error();
    // After the loss of its disk a server starts empty, and a timer keeps backing it up.
    const bool complete = generation && generation->missing == 0 && generation->contents.repositories != 0;
    if (!recent && (has_complete || !complete)) {
      plan.removed.push_back(number);
      continue;
    }
    ++kept;
    has_complete = has_complete || complete;
    segments.insert(generation->segments.begin(), generation->segments.end());
  }
  for (const oci::Digest& digest : segments) {
    HANSA_CO_TRY(const Segment segment, co_await destination.read_segment(digest));
    plan.needed.add(digest);
    for (const BlobEntry& blob : segment.blobs) plan.needed.add(blob.digest);
  }
  plan.needed.sort();
  co_return plan;
}

io::Task<Result<std::uint64_t>> remove_unneeded(Storage& storage, const NeededFiles& needed, DestinationLock& lock) {
  std::uint64_t removed = 0;
  Storage::VisitKeys sweep = [&](std::vector<std::string> keys) -> io::Task<Result<void>> {
    std::erase_if(keys, [&needed](const std::string& key) {
      const auto digest = digest_of_key(key);
      return !digest || needed.contains(*digest);
    });
    for (std::size_t at = 0; at < keys.size(); at += removals_per_check) {
      HANSA_CO_RETURN_IF_ERROR(co_await lock.check());
      jobs::Step step = [&storage, &keys, at](std::size_t i) { return storage.remove(keys[at + i]); };
      const std::size_t count = std::min(removals_per_check, keys.size() - at);
      HANSA_CO_RETURN_IF_ERROR(co_await jobs::run_parallel(count, removals_in_flight, std::move(step)));
    }
    removed += keys.size();
    co_return {};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await storage.list(std::string(blobs_prefix), std::move(sweep)));
  HANSA_CO_RETURN_IF_ERROR(co_await lock.check());
  HANSA_CO_RETURN_IF_ERROR(co_await storage.remove_unfinished(std::string(blobs_prefix)));
  co_return removed;
}

}  // namespace

io::Task<Result<PruneReport>> prune(Destination& destination, std::size_t keep, io::Random& random,
                                    ProgressMeter& progress) {
  HANSA_CO_RETURN_IF_ERROR(co_await destination.open());
  DestinationLock lock(destination.storage(), random, DestinationLock::Kind::prune, progress);
  PruneReport report;
  const auto work = [&]() -> io::Task<Result<void>> {
    progress.begin("pruning", 0);
    auto plan = co_await plan_prune(destination, keep);
    if (!plan) co_return std::move(plan).error().with_context("nothing was pruned");
    for (const std::uint64_t number : plan->removed)
      HANSA_CO_RETURN_IF_ERROR(co_await destination.remove_generation(number));
    report.generations = plan->removed.size();
    HANSA_CO_TRY(report.files, co_await remove_unneeded(destination.storage(), plan->needed, lock));
    co_return {};
  };
  HANSA_CO_RETURN_IF_ERROR(co_await lock.run(work));
  co_return report;
}

}  // namespace hansa::backup
