// Restorer carries out one request of a restore. It pushes through the registry like a client, so today's permissions,
// rules and quotas apply, events are sent, and the history records each change.
//
// Thread safety: it serves one request. Everything that it refers to must outlive it.
#pragma once

#include <string>

#include "extensions/history/caller.h"
#include "extensions/history/restore_plan.h"
#include "registry/plane/blob_plane.h"
#include "registry/registry.h"

namespace hansa::history {

class Restorer {
 public:
  struct Ports {
    catalog::Catalog& catalog;
    registry::BlobPlane& plane;
    registry::Registry& registry;
  };
  Restorer(Ports ports, const Manager& manager, const Caller& caller, const RestoreRequest& request)
      : ports_(ports), manager_(manager), caller_(caller), request_(request) {}

  // Takes the next steps, and returns their outcomes in the JSON form of docs/reference/openapi.yaml. A step that fails
  // does not fail the request. A tag that a client changes meanwhile is not overwritten. A dry run checks content and
  // permissions, but not the rules that a push meets. Fails like require_history() and restore_steps().
  io::Task<Result<Json>> run();

 private:
  io::Task<Result<void>> restore(const RestoreStep& step, Json& outcome);
  io::Task<Result<void>> check_limit(const RestoreStep& step);
  io::Task<Result<void>> remove(const RestoreStep& step);
  io::Task<Result<ImageContent>> content(const RestoreStep& step);
  io::Task<Result<void>> push(auth::Access who, const RestoreStep& step, const oci::Digest& digest, bool with_tag);
  io::Task<Result<void>> push_parts(const RestoreStep& step, const ImageContent& parts);
  io::Task<Result<auth::Access>> access_for(const char* method, std::string reference);

  const Ports ports_;
  const Manager& manager_;
  const Caller& caller_;
  const RestoreRequest& request_;
};

}  // namespace hansa::history
