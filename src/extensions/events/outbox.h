// Outbox writes the records of events, each in the same commit as the change that it reports. A record has a key of its
// own, so commits never conflict because of it. See docs/design/events.md.
//
// Thread safety: all methods may be called from any executor.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/bytes.h"
#include "base/log.h"
#include "catalog/catalog.h"
#include "extensions/events/recorder.h"
#include "registry/hooks.h"

namespace hansa::events {

// A record contains the body of a stored manifest up to this size. A larger one is read from the blob plane at the time
// of delivery.
inline constexpr std::size_t max_recorded_manifest = 16 * KiB;
// The body of a manifest whose push was refused is recorded up to this size, and omitted beyond it. The limit is
// higher, because that body is stored nowhere else. JSON escaping at most doubles the size, so the record still fits in
// one commit.
inline constexpr std::size_t max_refused_manifest = 128 * KiB;
inline constexpr std::size_t max_recorded_user_agent = 512;  // Bytes.

class Outbox final : public Recorder, public registry::WriteHook, public registry::MirrorHook {
 public:
  // The catalog and the log must stay valid while a method runs.
  Outbox(catalog::Catalog& catalog, Logger& log) : catalog_(catalog), log_(log) {}

  // A disabled outbox, as a new one is, records nothing.
  void set_enabled(bool enabled) { enabled_ = enabled; }
  // Returns the number of events whose own commit failed.
  std::uint64_t unrecorded() const { return unrecorded_; }

  io::Task<void> record_lint_failure(Image image, std::string manifest, Cause cause) override;
  void add_scan(meta::Commit& commit, const Image& image, const ScanSummary& summary) override;
  io::Task<Result<registry::Amendment>> before_push(registry::ManifestWrite write) override;
  io::Task<Result<registry::Amendment>> before_deletion(registry::ManifestDeletion deletion) override;
  registry::Amendment before_mirroring(registry::MirroredWrite write) override;

 private:
  catalog::Catalog& catalog_;
  Logger& log_;
  std::atomic<bool> enabled_ = false;
  std::atomic<std::uint64_t> unrecorded_ = 0;
};

}  // namespace hansa::events
