#include "base/metrics/download_metrics.h"

#include <cstddef>
#include <string>
#include <utility>

namespace hansa::metrics {

void export_downloads(Registry& registry, const io::Traffic& traffic) {
  const io::Backlog backlog = traffic.backlog();
  for (const auto& [state, count] : {std::pair{"running", backlog.running}, std::pair{"waiting", backlog.waiting}}) {
    registry.gauge("hansa_downloads", "Blob downloads of clients that have not ended, by state", {{"state", state}})
        .set(static_cast<double>(count));
  }
  registry.gauge("hansa_download_pending_bytes", "Bytes that this node still has to send to clients and peers")
      .set(static_cast<double>(backlog.bytes_to_go));
  registry.gauge("hansa_link_full", "1 if this node has more to send than its link carries, otherwise 0")
      .set(backlog.is_link_full() ? 1 : 0);
  registry.gauge("hansa_short_of_cpu", "1 if a shortage of CPU time delays the requests of this node, otherwise 0")
      .set(backlog.short_of_cpu ? 1 : 0);
  // Every reason has a series from the start, so that an alert sees its first increase.
  for (std::size_t i = 0; i < io::cut_reason_names.size(); ++i) {
    const auto reason = static_cast<io::CutReason>(i);
    registry
        .counter("hansa_downloads_cut_total", "Blob downloads that ended before their last byte, by reason",
                 {{"reason", std::string(io::name_of(reason))}})
        .advance_to(static_cast<double>(traffic.cuts(reason)));
  }
}

}  // namespace hansa::metrics
