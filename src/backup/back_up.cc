#include "backup/back_up.h"

#include <algorithm>
#include <chrono>
#include <ranges>
#include <set>
#include <utility>
#include <vector>

#include "backup/destination_lock.h"
#include "cloud/timestamp.h"
#include "io/semaphore.h"
#include "io/wait.h"
#include "jobs/parallel.h"

namespace hansa::backup {
namespace {

constexpr std::size_t lookups_in_flight = 32;
constexpr std::size_t copies_in_flight = 8;
constexpr io::Duration copy_queue_limit = std::chrono::hours(7 * 24);
constexpr int max_passes = 5;
constexpr io::Duration pass_pause = std::chrono::seconds(2);
constexpr unsigned records_per_segment = 2048;  // On average.

// The key alone decides, so a change of one record leaves the other segments as the destination already has them.
bool ends_segment(const RecordEntry& record) {
  const auto digest = oci::Digest::compute(oci::Algorithm::sha256, as_bytes(record.key));
  const ConstBytes hash = digest.hash();
  return (std::to_integer<unsigned>(hash[0]) << 8U | std::to_integer<unsigned>(hash[1])) % records_per_segment == 0;
}

// Copies the blobs that a destination lacks.
class BlobCopier {
 public:
  BlobCopier(const BackupPorts& ports, BackupReport& report) : ports_(ports), report_(report) {}

  io::Task<Result<void>> copy_all(std::vector<BlobEntry> blobs) {
    std::set<oci::Digest> seen;
    jobs::Step step = [this, &blobs, &seen](std::size_t i) -> io::Task<Result<void>> {
      if (seen.insert(blobs[i].digest).second) co_return co_await copy_if_absent(blobs[i]);
      ports_.progress.advance(blobs[i].size);
      co_return Result<void>{};
    };
    co_return co_await jobs::run_parallel(blobs.size(), lookups_in_flight, std::move(step));
  }

 private:
  io::Task<Result<void>> copy_if_absent(const BlobEntry& blob) {
    Storage& storage = ports_.destination.storage();
    const auto stored = co_await storage.size(blob_key(blob.digest));
    if (!stored && stored.error().code != ErrorCode::not_found) co_return stored.error();
    if (stored && *stored == blob.size) {
      ports_.progress.advance(blob.size);
      co_return Result<void>{};
    }
    HANSA_CO_TRY(const auto permit, co_await copies_.take(copy_queue_limit));
    auto opened = co_await ports_.source.open_blob(blob);
    if (!opened) co_return note_missing(blob, opened.error());
    VerifiedStream content(*std::move(opened), blob.digest, blob.size,
                           [this](std::size_t bytes) { ports_.progress.advance(bytes); });
    auto put = co_await storage.put(blob_key(blob.digest), content, blob.size);
    if (content.failure()) co_return note_missing(blob, *content.failure());
    if (!put) co_return put;
    report_.missing.erase(blob.digest);
    ++report_.copied_blobs;
    report_.copied_bytes += blob.size;
    co_return put;
  }

  Result<void> note_missing(const BlobEntry& blob, Error error) {
    if (error.code == ErrorCode::disconnected || error.code == ErrorCode::cancelled) return error;
    if (report_.missing.size() >= max_missing_blobs) {
      return std::move(error).with_context("the registry failed to supply more than " +
                                           std::to_string(max_missing_blobs) + " blobs");
    }
    report_.missing.emplace(blob.digest, "in " + blob.repository.text() + ": " + error.message);
    return {};
  }

  const BackupPorts& ports_;
  BackupReport& report_;
  io::Semaphore copies_{"copies of blobs", copies_in_flight};
};

// Copies one snapshot and its blobs, a segment at a time.
class SnapshotCopier {
 public:
  SnapshotCopier(const BackupPorts& ports, BackupReport& report)
      : ports_(ports), generation_(report.generation), blob_copier_(ports, report) {}

  io::Task<Result<void>> run() {
    ports_.progress.begin("reading the metadata", 0);
    generation_ = {};
    generation_.created = cloud::format_rfc3339(ports_.clock.wall());
    HANSA_CO_TRY(const Stream snapshot, co_await ports_.source.open_snapshot());
    ConsumeChunk consume = [this](std::string chunk) { return add_text(std::move(chunk)); };
    HANSA_CO_CHECK(co_await for_each_chunk(*snapshot, stream_chunk, std::move(consume)));
    if (!unparsed_.empty() || records_ != generation_.contents.records) {
      co_return make_error(ErrorCode::corrupt, "the snapshot of the metadata ended early; run the command again");
    }
    co_return co_await end_segment();
  }

 private:
  io::Task<Result<void>> add_text(std::string text) {
    text.insert(0, unparsed_);
    std::string_view rest = text;
    while (true) {
      const std::string_view before = rest;
      HANSA_CO_TRY(auto entry, take_entry(rest));
      if (!entry) break;
      if (add_entry(*std::move(entry), before.substr(0, before.size() - rest.size()))) {
        HANSA_CO_CHECK(co_await end_segment());
      }
    }
    unparsed_ = rest;
    co_return Result<void>{};
  }

  // Returns true if the entry is the last of its segment.
  bool add_entry(Entry entry, std::string_view encoded) {
    if (const auto* contents = std::get_if<Contents>(&entry)) {
      generation_.contents = *contents;
      ports_.progress.begin("copying", contents->bytes);
      return false;
    }
    segment_ += encoded;
    const auto* record = std::get_if<RecordEntry>(&entry);
    if (record != nullptr) ++records_;
    if (record == nullptr) blobs_.push_back(std::get<BlobEntry>(std::move(entry)));
    return segment_.size() >= max_segment_bytes / 2 || (record != nullptr && ends_segment(*record));
  }

  io::Task<Result<void>> end_segment() {
    if (segment_.empty()) co_return Result<void>{};
    HANSA_CO_CHECK(co_await blob_copier_.copy_all(std::exchange(blobs_, {})));
    HANSA_CO_TRY(const auto digest, co_await ports_.destination.add_segment(std::exchange(segment_, {})));
    generation_.segments.push_back(digest);
    co_return Result<void>{};
  }

  const BackupPorts& ports_;
  Generation& generation_;
  BlobCopier blob_copier_;
  std::string unparsed_;
  std::string segment_;
  std::vector<BlobEntry> blobs_;  // Those of `segment_`.
  std::uint64_t records_ = 0;
};

// A blob that cannot be read was either collected after the snapshot, and a new snapshot no longer needs it, or it is
// lost. Each pass copies only what the earlier ones have not, so the passes get shorter.
io::Task<Result<void>> copy_until_settled(const BackupPorts& ports, BackupReport& report) {
  for (int pass = 1;; ++pass) {
    const auto before = std::exchange(report.missing, {});
    SnapshotCopier copier(ports, report);
    HANSA_CO_CHECK(co_await copier.run());
    const bool lost = std::ranges::equal(std::views::keys(before), std::views::keys(report.missing));
    if (report.missing.empty() || lost || pass == max_passes) co_return Result<void>{};
    HANSA_CO_CHECK(co_await io::sleep_for(pass_pause));
  }
}

}  // namespace

io::Task<Result<BackupReport>> back_up(BackupPorts ports) {
  Destination& destination = ports.destination;
  HANSA_CO_CHECK(co_await destination.open_for_writing());
  DestinationLock lock(destination.storage(), ports.random, DestinationLock::Kind::backup, ports.progress);
  BackupReport report;
  const auto work = [&]() -> io::Task<Result<void>> {
    HANSA_CO_CHECK(co_await copy_until_settled(ports, report));
    report.generation.missing = report.missing.size();
    HANSA_CO_CHECK(co_await lock.check());
    HANSA_CO_TRY(report.generation.number, co_await destination.add_generation(report.generation));
    // A prune that takes the lock after this check sees the generation.
    auto held = co_await lock.check();
    if (!held) co_await clean_up(destination.remove_generation(report.generation.number));
    co_return held;
  };
  HANSA_CO_CHECK(co_await lock.run(work));
  co_return report;
}

}  // namespace hansa::backup
