#include "registry/maintenance/maintenance.h"

#include <algorithm>
#include <string>
#include <utility>

#include "registry/maintenance/storage/bucket_checker.h"
#include "registry/maintenance/storage/bucket_sweeper.h"
#include "registry/maintenance/storage/disk_checker.h"
#include "registry/maintenance/storage/disk_sweeper.h"

namespace hansa::maintenance {
namespace {

// Applies the default and the lower bound to both grace periods.
void apply_effective_grace(StoreOptions& store) {
  if (store.untagged_grace == io::Duration::zero()) store.untagged_grace = store.grace;
  store.grace = std::max(store.grace, smallest_grace);
  store.untagged_grace = std::max(store.untagged_grace, smallest_grace);
}

Options with_effective_grace(Options options) {
  apply_effective_grace(options);
  for (auto& [route, store] : options.sub_paths) apply_effective_grace(store);
  return options;
}

io::Task<Result<std::string>> read_blob_file(const OpenBody& open, oci::Digest digest) {
  HANSA_CO_TRY(const auto reader, co_await open(digest));
  std::string body(reader->size(), '\0');
  const Bytes out(reinterpret_cast<std::byte*>(body.data()), body.size());
  std::size_t at = 0;
  while (at < out.size()) {
    HANSA_CO_TRY(const auto got, co_await reader->read(at, out.subspan(at)));
    if (got == 0)
      co_return make_error(ErrorCode::corrupt, Subject::manifest, digest.text() + " is shorter than its recorded size");
    at += got;
  }
  co_return body;
}

}  // namespace

Maintenance::Maintenance(Ports ports, Options options)
    : options_(with_effective_grace(std::move(options))),
      storage_(std::move(ports.storage)),
      clustered_(ports.open_body || std::holds_alternative<BucketPorts>(storage_)),
      gc_clock_({.catalog = ports.catalog,
                 .clock = ports.clock,
                 .log = ports.log,
                 .expire_uploads = std::move(ports.expire_uploads)},
                tick_length(options_), options_.measured),
      references_({.catalog = ports.catalog, .log = ports.log, .read_body = make_body_reader(ports)}),
      renewer_({.catalog = ports.catalog, .pulls = ports.recent_pulls, .log = ports.log}, options_),
      remover_(ports.catalog, ports.clock),
      retention_({.catalog = ports.catalog,
                  .remover = remover_,
                  .counters = ports.counters,
                  .clock = ports.clock,
                  .log = ports.log},
                 options_),
      sweeper_(make_sweeper(ports)),
      checker_(make_checker(ports)),
      collector_({.catalog = ports.catalog,
                  .sweeper = *sweeper_,
                  .lock = collection_lock_,
                  .references = references_,
                  .remover = remover_,
                  .retention = retention_,
                  .recent_pulls = ports.recent_pulls,
                  .log = ports.log},
                 options_),
      gc_restore_({.catalog = ports.catalog,
                   .sweeper = *sweeper_,
                   .retention = retention_,
                   .lock = collection_lock_,
                   .log = ports.log}),
      scrubber_({.catalog = ports.catalog,
                 .blobs = *checker_,
                 .references = references_,
                 .clock = ports.clock,
                 .log = ports.log,
                 .report_absent = std::move(ports.absent)},
                options_) {}

ReferenceLoader::ReadBody Maintenance::make_body_reader(const Ports& ports) const {
  if (const auto* buckets = std::get_if<BucketPorts>(&storage_)) {
    return [&catalog = ports.catalog, buckets](oci::Digest digest) {
      return read_manifest_object(catalog, *buckets, digest);
    };
  }
  OpenBody open = ports.open_body;
  if (!open) open = [&blobs = std::get<DiskPorts>(storage_).blobs](oci::Digest digest) { return blobs.open(digest); };
  return [open = std::move(open)](oci::Digest digest) { return read_blob_file(open, digest); };
}

std::unique_ptr<BlobSweeper> Maintenance::make_sweeper(const Ports& ports) {
  if (const auto* buckets = std::get_if<BucketPorts>(&storage_)) {
    return std::make_unique<BucketSweeper>(
        BucketSweeper::Dependencies{ports.catalog, *buckets, remover_, ports.clock, ports.log, ports.may_sweep},
        options_);
  }
  return std::make_unique<DiskSweeper>(
      DiskSweeper::Dependencies{ports.catalog, std::get<DiskPorts>(storage_).maintenance, ports.log, ports.may_sweep});
}

std::unique_ptr<BlobChecker> Maintenance::make_checker(const Ports& ports) const {
  if (const auto* buckets = std::get_if<BucketPorts>(&storage_)) {
    return std::make_unique<BucketChecker>(BucketChecker::Dependencies{ports.catalog, *buckets, ports.log}, options_);
  }
  return std::make_unique<DiskChecker>(std::get<DiskPorts>(storage_).maintenance);
}

void Maintenance::run(io::TaskScope& scope) {
  scope.spawn("tick", gc_clock_.run());
  scope.spawn("renew pulled", renewer_.run());  // Even if this node does not collect, another may.
  for (const std::string& store : options_.collected_stores()) scope.spawn("collect", collector_.run(store));
  if (options_.scrub_interval > io::Duration::zero()) scope.spawn("scrub", scrubber_.run());
  if (clustered_) scope.spawn("references", references_.run());
}

}  // namespace hansa::maintenance
