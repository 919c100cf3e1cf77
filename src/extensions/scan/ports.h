// What the parts of the scanner share. See docs/design/scanning.md.
//
// Thread safety: unless their headers say otherwise, the classes of this module run on one executor.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "base/io/disk.h"
#include "base/io/process.h"
#include "base/io/random.h"
#include "base/log.h"
#include "catalog/catalog.h"
#include "extensions/events/recorder.h"
#include "extensions/scan/results/records.h"
#include "registry/plane/blob_plane.h"
#include "store/meta/store.h"

namespace hansa::scan {

inline constexpr std::array database_kinds = {DatabaseKind::vulnerabilities, DatabaseKind::java};

// The numbers of this node since it started. Any thread may read them.
struct Statistics {
  std::atomic<std::uint64_t> scanned = 0;
  std::atomic<std::uint64_t> failed = 0;
  std::atomic<std::uint64_t> sbom_failures = 0;
  std::atomic<std::uint64_t> scan_ms = 0;
  std::atomic<std::uint64_t> running = 0;
  std::atomic<std::uint64_t> queued = 0;            // Manifests that this node knows to need a scan, now or later.
  std::atomic<std::uint64_t> failed_manifests = 0;  // In the whole registry, those whose last scan failed.
  std::array<std::atomic<std::uint64_t>, database_kinds.size()> downloads{};  // Indexed by DatabaseKind.
};

// The referenced objects must outlive the scanner.
struct Ports {
  meta::MetadataStore& store;
  catalog::Catalog& catalog;
  registry::BlobPlane& plane;
  io::Process& process;
  io::Disk& disk;
  io::Clock& clock;
  io::Random& random;
  Logger& log;
  Statistics& statistics;
  events::Recorder& events;

  std::int64_t now_ms() const { return io::unix_ms(clock.wall()); }
};

// An image manifest, and a repository from which it can be read.
struct ImageToScan {
  oci::RepositoryName repository;
  oci::Digest digest;
  auto operator<=>(const ImageToScan&) const = default;
};

}  // namespace hansa::scan
