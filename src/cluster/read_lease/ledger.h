// Ledger decides which revisions are stable. It lists the other readers and the changes that one of them may lack. A
// change is stable once each reader has confirmed it, registered after it, or has no lease from before it any more.
//
// The ledger performs no I/O and reads no clock. It is not thread-safe. Private to this module.
#pragma once

#include <chrono>
#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/read_lease/rules.h"

namespace hansa::read_lease {

// A process that is registered to take read leases.
struct Reader {
  std::string boot;
  std::string node;
  io::Duration span{};  // The length of its leases.
  Revision create = 0;  // The revisions of its record.
  Revision mod = 0;
  std::optional<io::MonotonicTime> revoked_at = std::nullopt;  // When this node learned that it is revoked.
  Revision confirmed = 0;                                      // It answers from no view older than this.
};

inline constexpr Revision revisions_per_coordinator = 256;
inline constexpr std::size_t max_coordinators_asked = 2;
// Returns the reader that collects the confirmations of `revision` for all nodes, and then the one that does so if the
// first declines. The readers take turns, except for those that are revoked or avoided. Nodes that disagree about the
// readers only make more calls.
std::vector<Reader> coordinators_of(std::vector<Reader> readers, Revision revision,
                                    const std::function<bool(const Reader&)>& is_avoided);

// ViewLag tells a coordinator how long it may wait for its own view. The lag is the time since a caller named the
// oldest revision that the view still lacks, so the coordinator serves again as soon as its view has caught up.
class ViewLag {
 public:
  static constexpr io::Duration tolerated = std::chrono::milliseconds(50);
  // A revision is forgotten after this time, because it never arrives if the metadata store was restored.
  static constexpr io::Duration memory = std::chrono::seconds(3);

  // Records that a caller has `wanted` while the view is at the earlier revision `reached`. Returns the time until the
  // lag is no longer tolerated, or 0.
  io::Duration time_to_wait(Revision wanted, Revision reached, io::MonotonicTime now);

 private:
  struct Missing {
    Revision revision = 0;
    io::MonotonicTime since;
  };
  std::deque<Missing> missing_;  // Ascending in both fields.
};

class Ledger {
 public:
  // Adds a reader or replaces its record. Call it and remove_reader() in the order of the revisions.
  void put_reader(Reader reader);
  void remove_reader(const std::string& boot) { readers_.erase(boot); }
  const std::map<std::string, Reader>& readers() const { return readers_; }

  // Records that the view has reached `revision`, which changed a scope if `scoped`. `now` must follow its commit.
  void apply(Revision revision, bool scoped, io::MonotonicTime now);
  // Begins with a view at `revision`, and treats all changes up to it as not yet stable. Call it once, before apply().
  void restart_at(Revision revision, io::MonotonicTime now);
  void confirm(const std::string& boot, Revision revision);
  // Records that another node has found `revision` stable.
  void accept_stable(Revision revision);

  // Returns the revision up to which all changes are stable.
  Revision stable(io::MonotonicTime now);
  // Returns the readers that keep a change up to `revision` from being stable.
  std::vector<Reader> blockers(Revision revision, io::MonotonicTime now) const;
  bool blocks(const Reader& reader, Revision revision, io::MonotonicTime now) const;
  // Returns the revision that the readers must confirm so that `revision` becomes stable, or 0 if it is stable.
  Revision to_confirm(Revision revision) const;
  // Returns the time after which `revision` is stable even if no reader confirms it.
  io::Duration time_left(Revision revision, io::MonotonicTime now) const;

 private:
  struct Unstable {
    Revision first = 0;  // The entry stands for all changes from `first` to `revision`.
    Revision revision = 0;
    io::MonotonicTime seen;
  };
  // Returns how long `reader` may still answer without `change`. Not positive if it cannot.
  static io::Duration time_left(const Reader& reader, const Unstable& change, io::MonotonicTime now);
  const Unstable* newest_up_to(Revision revision) const;

  std::map<std::string, Reader> readers_;  // By boot nonce.
  std::deque<Unstable> unstable_;          // Ascending. It spans at most the longest lease.
  Revision applied_ = 0;
};

}  // namespace hansa::read_lease
