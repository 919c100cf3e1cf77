// The HTTP routes of the history (docs/reference/openapi.yaml), and the same operations for the admin socket.
//
// Thread safety: all methods may be called concurrently. The ports must outlive the object, and the object its routes.
#pragma once

#include <string>
#include <vector>

#include "extensions/history/caller.h"
#include "extensions/history/restorer.h"
#include "host/api/route.h"

namespace hansa::history {

// An operation is named by its path.
inline constexpr const char* activity_operation = "/v2/_hansa/activity";
inline constexpr const char* untagged_operation = "/v2/_hansa/untagged";
inline constexpr const char* restore_operation = "/v2/_hansa/restores";
inline constexpr const char* purge_operation = "/v2/_hansa/purges";

class Operations {
 public:
  Operations(Manager& manager, Restorer::Ports ports) : manager_(manager), ports_(ports) {}

  // `fields` has the query or the body. `caller` must outlive the task.
  io::Task<Result<Json>> run(std::string operation, const Caller& caller, Json fields);
  std::vector<api::Route> routes();

 private:
  io::Task<Result<Json>> purge_and_name_copies(const Caller& caller, const Json& fields);
  io::Task<Result<http::Response>> answer(const char* operation, api::Call& call);

  Manager& manager_;
  const Restorer::Ports ports_;
};

}  // namespace hansa::history
