// Restorer carries out one request of a restore. It pushes through the registry like a client, so today's permissions,
// rules and quotas apply, events are sent, and the history records each change.
//
// Thread safety: it serves one request. Everything that it refers to must outlive it.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>

#include "catalog/query/usage.h"
#include "extensions/history/answers.h"
#include "extensions/history/caller.h"
#include "extensions/history/end_state.h"
#include "registry/hooks.h"
#include "registry/plane/blob_plane.h"
#include "registry/registry.h"

namespace hansa::history {

class Restorer {
 public:
  struct Ports {
    catalog::Catalog& catalog;
    registry::BlobPlane& plane;
    registry::Registry& registry;
    const registry::Hooks& hooks;
    const maintenance::Options* maintenance = nullptr;  // Without it, there is no warning about retention.
  };
  Restorer(Ports ports, const Manager& manager, const Caller& caller, const RestoreRequest& request)
      : ports_(ports), manager_(manager), caller_(caller), request_(request) {}

  // Takes the next steps, and returns their outcomes. A step that fails does not fail the request. A tag that a client
  // changes meanwhile is not overwritten. A dry run asks the same rules, each time about today's tags. Fails like
  // require_history(), registry::require_push() and restore_steps().
  io::Task<Result<answers::RestorePage>> run();

 private:
  io::Task<Result<std::vector<answers::RestoreItem>>> take_steps(const RestoreSteps& page);
  io::Task<Result<void>> take_step(const RestoreStep& step, answers::RestoreItem& item);
  io::Task<Result<void>> restore(const RestoreStep& step, answers::RestoreItem& outcome);
  // Asks the pull rules about the step's tag, and returns their warning. See registry::Hooks::before_tagging().
  io::Task<Result<std::string>> check_served(const auth::Access& who, const RestoreStep& step,
                                             const ImageContent& parts);
  io::Task<Result<void>> check_limit(const RestoreStep& step);
  io::Task<Result<void>> remove(const RestoreStep& step);
  io::Task<Result<void>> remove_one(const RestoreStep& step);
  io::Task<Result<ImageContent>> content(const RestoreStep& step);
  io::Task<Result<void>> push(auth::Access who, const RestoreStep& step, const oci::Digest& digest, bool with_tag);
  io::Task<Result<void>> submit(auth::Access who, const oci::RepositoryName& name, registry::ManifestPush push);
  io::Task<Result<void>> push_parts(const RestoreStep& step, const ImageContent& parts);
  io::Task<Result<void>> preview(auth::Access who, const oci::RepositoryName& name, registry::ManifestPush push);
  io::Task<Result<void>> ask_rules(registry::ManifestWrite write);
  io::Task<Result<auth::Access>> access_for(const char* method, std::string reference);

  const Ports ports_;
  const Manager& manager_;
  const Caller& caller_;
  const RestoreRequest& request_;
  std::optional<EndState> end_state_;  // It exists during run().
  // What the dry run of this request would have added to the namespace, and all that it would have pushed.
  std::uint64_t added_bytes_ = 0;
  catalog::Usage::Content added_;
  std::map<oci::RepositoryName, catalog::Usage::Content> previewed_;
  std::set<std::pair<oci::RepositoryName, oci::Digest>> previewed_subjects_;  // Their attachment tags would return.
  // Set if a dry run cannot tell whether the present step fits the quota. That depends on how much it shares with the
  // earlier steps.
  bool may_exceed_quota_ = false;
};

}  // namespace hansa::history
