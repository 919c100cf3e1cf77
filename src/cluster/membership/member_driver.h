// MemberDriver maintains this node's membership in the cluster. It registers the node at startup and keeps its liveness
// record (liveness/<id>, attached to a lease) up to date with load figures. While this node leads the task "layout", it
// also commits the layout changes that joins and drains require. The planners in catalog/plan/member_plan.h make the
// decisions.
//
// If a restore rolls the metadata store back to before the registration, the driver registers the node again, because
// no other process has replaced it. Liveness only influences which peer is asked. Safety never depends on it.
//
// Thread safety: the loops run in the scope passed to run(), and displaced() may be called from any thread. The
// constructor's arguments must outlive this object.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/io/scope.h"
#include "base/log.h"
#include "catalog/catalog.h"
#include "catalog/jobs/runner.h"
#include "catalog/plan/member_plan.h"
#include "cluster/membership/own_record.h"

namespace hansa::cluster {

// The TTL of the liveness lease.
inline constexpr io::Duration alive_ttl = std::chrono::seconds(2);
// How often the load figures are published, if they have changed. It is scaled in a large cluster (scaling.h).
inline constexpr io::Duration alive_interval = std::chrono::seconds(2);
inline constexpr io::Duration layout_interval = std::chrono::milliseconds(500);
// How long start() retries, which lets the liveness lease of the previous run expire. AliveRecord::added_ttl()
// lengthens it.
inline constexpr io::Duration registration_timeout = std::chrono::seconds(12);

class MemberDriver {
 public:
  // Returns the current load figures of this node.
  using Load = std::function<catalog::AliveRecord()>;
  // Under a layout with a number of replicas, a member that has been down for `repair_delay` leaves the layout until it
  // returns. It leaves at once if a live member has taken its address. 0 means that it stays in both cases.
  MemberDriver(meta::MetadataStore& store, catalog::Catalog& catalog, Logger& log, std::string id, Load load,
               io::Duration repair_delay = {});

  // Registers this run by writing node/<id> and liveness/<id>. Waits for the liveness lease of a previous run to
  // expire. Fails with ErrorCode::conflict if another process is running with this node's id.
  io::Task<Result<void>> start(catalog::NodeRecord record);
  void run(io::TaskScope& scope);
  // See OwnRecord::update_settings(). Call it on the executor of the loops.
  void update_settings(const std::map<std::string, std::string>& changes) { record_.update_settings(changes); }
  // Releases the liveness lease.
  void end() { lease_.reset(); }
  // Returns true if this node is no longer a member: another process has taken its id, or it was forgotten or drained.
  bool displaced() const { return displaced_; }

 private:
  io::Task<Result<void>> try_start();
  bool was_rolled_back() const;
  bool has_left() const;
  bool has_liveness_record() const;
  io::Task<void> alive_loop();
  io::Duration figures_interval() const;
  io::Task<Result<void>> publish_liveness(bool again);
  io::Task<void> layout_loop();
  // The work that the leader of the task "layout" has to do.
  struct LayoutWork {
    catalog::Revision at = 0;          // The revision of the view from which this was computed.
    bool layout = false;               // The layout must change.
    std::vector<std::string> leaving;  // Draining members that may now leave.
    std::vector<std::string> down;     // Members without a liveness lease, if the layout has a number of replicas.
    std::set<std::string> replaced;    // Those of them whose address a live member has taken.
    std::set<std::string> lost;        // The members that were taken as lost for this computation.
  };
  std::set<std::string> count_downtime();
  Result<LayoutWork> find_layout_work();
  io::Task<Result<void>> change_layout(jobs::Round& round);

  meta::MetadataStore& store_;
  catalog::Catalog& catalog_;
  Logger& log_;
  const std::string id_;
  Load load_;
  const io::Duration repair_delay_;
  OwnRecord record_;
  catalog::Revision started_at_ = 0;  // node/<id> was written at this revision or later.
  std::unique_ptr<meta::Lease> lease_;
  catalog::AliveRecord published_;
  io::Duration since_published_{};                // Counted in rounds of alive_loop().
  LayoutWork layout_work_;                        // Cached. It changes only when the view does.
  std::map<std::string, io::Duration> down_for_;  // Counted in rounds of layout_loop().
  std::atomic<bool> displaced_ = false;
};

}  // namespace hansa::cluster
