// EndState predicts the state after a whole restore, including its other pages: how many bytes are tagged, and what
// retention would remove again. A restore is judged by that state, because it may exceed a quota halfway. EndState
// reads in short steps, and only when it is asked.
//
// Thread safety: it serves one request. Everything that it refers to must outlive it.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "extensions/history/caller.h"
#include "extensions/history/restore_plan.h"
#include "registry/end_bytes.h"
#include "registry/maintenance/options.h"
#include "registry/maintenance/retention/retention_scan.h"

namespace hansa::history {

// Retention is predicted for a repository with at most this many tags, and as many in its history. Beyond that, the
// warning says that the outcome is unknown.
inline constexpr std::size_t max_forecast_tags = 10'000;
// A namespace with more tags and manifests than this is not measured. Each step of its restore must then fit the quota.
inline constexpr std::size_t max_measured_rows = 200'000;

class EndState {
 public:
  // `rules` may be null. `who` has the caller's rights, which decide the steps that can succeed.
  EndState(catalog::Catalog& catalog, const maintenance::Options* rules, const auth::Access& who,
           const RestoreRequest& request, const RestoreSteps& page)
      : catalog_(catalog), rules_(rules), who_(who), request_(request), page_(page) {}

  // Returns the bytes of the tagged images with their parts, and of what the request adds without a tag. Fails with
  // ErrorCode::too_many beyond max_measured_rows.
  io::Task<Result<registry::EndBytes>> bytes(oci::RepositoryName name);
  // Returns a sentence if retention or garbage collection would remove what the step restores, or empty text.
  io::Task<Result<std::string>> removal_warning(const RestoreStep& step);

 private:
  using Reasons = std::map<oci::Tag, std::string>;
  // Both fail with ErrorCode::too_many if they reach their limit.
  io::Task<Result<maintenance::TagEdits>> edits_of(const oci::RepositoryName& name, std::size_t& rows_left);
  io::Task<Result<Reasons>> expiring(const oci::RepositoryName& name, const maintenance::RetentionPolicy& policy);
  Result<void> add_edit(catalog::Snapshot& view, const oci::RepositoryName& name, const oci::Tag& tag,
                        const std::optional<oci::Digest>& target, maintenance::TagEdits& edits) const;
  bool is_immutable(const oci::RepositoryName& name, const oci::Tag& tag, const oci::Digest& digest) const;
  io::Task<Result<std::uint64_t>> measure(std::string name_space);

  catalog::Catalog& catalog_;
  const maintenance::Options* const rules_;
  const auth::Access& who_;
  const RestoreRequest& request_;
  const RestoreSteps& page_;
  std::optional<Result<std::uint64_t>> namespace_bytes_;
  std::map<oci::RepositoryName, std::uint64_t> repository_bytes_;
  std::map<oci::RepositoryName, Result<Reasons>> expiring_;
};

}  // namespace hansa::history
