// Scrubber reads every blob on this node's disk, or in the buckets, and verifies it against its digest. Blobs that do
// not match are taken out of service. The scrub then looks for blobs that the catalog needs but that are not stored.
//
// Thread safety: all methods may be called from any executor. One scrub runs at a time.
#pragma once

#include <atomic>
#include <functional>
#include <optional>
#include <vector>

#include "base/io/clock.h"
#include "base/log.h"
#include "catalog/catalog.h"
#include "registry/maintenance/gc/reference_loader.h"
#include "registry/maintenance/options.h"
#include "registry/maintenance/scrub/blob_checker.h"
#include "store/blob/store.h"

namespace hansa::maintenance {

class Scrubber {
 public:
  // Receives each blob that an image needs and that has no file on this node, so that it can be fetched from a peer.
  using ReportAbsent = std::function<void(const oci::Digest&)>;
  using Progress = std::function<void(const blob::ScrubReport&)>;

  struct Dependencies {
    catalog::Catalog& catalog;
    BlobChecker& blobs;
    ReferenceLoader& references;
    io::Clock& clock;
    Logger& log;
    ReportAbsent report_absent;  // If null, there are no peers, and such blobs are reported as missing.
  };

  // `options` must outlive this object.
  Scrubber(Dependencies deps, const Options& options);

  // Scrubs every Options::scrub_interval until the task is cancelled.
  io::Task<void> run();

  // Runs one scrub and calls `progress`, if set, after each blob. `bytes_per_second` limits the read rate; 0 means no
  // limit. Fails with ErrorCode::conflict if another scrub is in progress.
  io::Task<Result<blob::ScrubReport>> scrub(Progress progress, std::uint64_t bytes_per_second);

  // Returns how many blobs the last scrub found missing.
  std::uint64_t missing_blobs() const { return missing_blobs_; }
  // Returns how many bytes this process has scrubbed.
  std::uint64_t scrubbed_bytes() const { return scrubbed_bytes_; }
  // Returns the time since the last scrub finished, or since startup if none has.
  io::Duration time_since_scrub() const;

 private:
  struct Pass;
  io::Task<Result<void>> scrub_if_due(jobs::Round& round);
  io::Task<Result<blob::ScrubReport>> run_pass(Pass pass);
  io::Task<Result<void>> scrub_range(Pass& pass, std::optional<oci::Digest> after, std::optional<oci::Digest> to);
  io::Task<Result<void>> scrub_blob(Pass& pass, blob::StoredBlob entry);
  io::Task<Result<void>> find_missing(blob::ScrubReport& report);
  Result<std::vector<oci::Digest>> filter_visible(const std::vector<oci::Digest>& digests);

  Dependencies deps_;
  const Options& options_;
  std::atomic<bool> scrubbing_ = false;
  std::atomic<std::uint64_t> missing_blobs_ = 0;
  std::atomic<std::uint64_t> scrubbed_bytes_ = 0;
  std::atomic<io::MonotonicTime> scrubbed_at_;
};

}  // namespace hansa::maintenance
