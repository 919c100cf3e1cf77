// LastPulls tells retention when the tags and manifests of one repository were last pulled, and what is unknown about
// that. All ages are lower bounds.
//
// Thread safety: the methods block, and pass on the errors of catalog::Snapshot. Any later snapshot may be used.
#pragma once

#include <string>

#include "catalog/query/snapshot.h"
#include "registry/maintenance/retention/retention.h"

namespace hansa::maintenance {

class LastPulls {
 public:
  // A default object knows no pulls. It serves rules that do not depend on them.
  LastPulls() = default;
  static Result<LastPulls> read(catalog::Snapshot& view, const oci::RepositoryName& name);

  // Returns true if pulls have been counted for long enough that their absence is meaningful.
  bool is_complete() const { return complete_; }
  // Sets the pull fields of the candidate for a manifest, or for its `tag` unless that is null.
  Result<void> describe(catalog::Snapshot& view, const oci::Digest& digest, const oci::Tag* tag,
                        Candidate& candidate) const;

 private:
  io::Duration age_of(const catalog::PullCount& pull) const;
  void take_if_later(const std::string& reference, Candidate& candidate) const;

  oci::RepositoryName name_;
  catalog::PullCounts pulls_;  // By catalog::pull_id().
  std::int64_t now_ms_ = 0;    // On the GC clock.
  bool complete_ = false;
  bool has_site_pulls_ = false;
};

}  // namespace hansa::maintenance
