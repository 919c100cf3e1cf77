#include "maintenance/maintenance.h"

#include <algorithm>
#include <utility>

namespace hansa::maintenance {
namespace {

// Applies the default and the lower bound to both grace periods.
Options with_effective_grace(Options options) {
  if (options.untagged_grace == io::Duration::zero()) options.untagged_grace = options.grace;
  options.grace = std::max(options.grace, smallest_grace);
  options.untagged_grace = std::max(options.untagged_grace, smallest_grace);
  return options;
}

}  // namespace

Maintenance::Maintenance(Ports ports, Options options)
    : options_(with_effective_grace(std::move(options))),
      clustered_(static_cast<bool>(ports.open_body)),
      gc_clock_({.store = ports.store,
                 .catalog = ports.catalog,
                 .clock = ports.clock,
                 .log = ports.log,
                 .expire_uploads = std::move(ports.expire_uploads)},
                tick_length(options_), options_.measured),
      references_(
          {.catalog = ports.catalog, .blobs = ports.blobs, .log = ports.log, .open_body = std::move(ports.open_body)}),
      renewer_({.catalog = ports.catalog, .pulls = ports.recent_pulls, .log = ports.log}, options_),
      remover_(ports.store, ports.catalog, ports.clock),
      retention_({.catalog = ports.catalog, .remover = remover_, .log = ports.log}, options_),
      collector_({.store = ports.store,
                  .catalog = ports.catalog,
                  .blobs = ports.maintenance,
                  .lock = collection_lock_,
                  .references = references_,
                  .remover = remover_,
                  .retention = retention_,
                  .recent_pulls = ports.recent_pulls,
                  .log = ports.log,
                  .may_sweep = std::move(ports.may_sweep)},
                 options_),
      gc_restore_({.catalog = ports.catalog, .blobs = ports.maintenance, .lock = collection_lock_, .log = ports.log}),
      scrubber_({.catalog = ports.catalog,
                 .blobs = ports.maintenance,
                 .references = references_,
                 .clock = ports.clock,
                 .log = ports.log,
                 .report_absent = std::move(ports.absent)},
                options_) {}

void Maintenance::run(io::TaskScope& scope) {
  scope.spawn("tick", gc_clock_.run());
  scope.spawn("renew pulled", renewer_.run());  // Even if this node does not collect, another may.
  if (options_.collect) scope.spawn("collect", collector_.run());
  if (options_.scrub_interval > io::Duration::zero()) scope.spawn("scrub", scrubber_.run());
  if (clustered_) scope.spawn("references", references_.run());
}

}  // namespace hansa::maintenance
