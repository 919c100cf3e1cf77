// Decides what a restore has to push. The functions are pure, and follow the rules of catalog::Snapshot.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "extensions/history/image_content.h"
#include "extensions/history/requests.h"

namespace hansa::history {

inline constexpr std::size_t max_steps_per_request = 100;
// A request examines at most this many names and manifests, whether or not they need a step. It exceeds the limit only
// to finish the image that it has begun.
inline constexpr std::size_t max_examined_per_request = 2000;

// One step sets a tag to its earlier value, brings back a manifest without a tag, or reports a referrer that was pushed
// after the requested time.
struct RestoreStep {
  oci::RepositoryName repository;
  std::optional<oci::Tag> tag;
  std::optional<oci::Digest> current;  // The tag's present value, or without a tag the newer referrer.
  std::optional<oci::Digest> target;   // The value to restore. It is unset if there was none at that time.
  bool has_wrong_time = false;         // A change is in the future or out of order, so `target` may be wrong.
  Moment moment = {};                  // The attachments of this moment return.
  catalog::PushOrder order = {};       // The place among the pushes that the tag gets back.
};

struct RestoreSteps {
  std::vector<RestoreStep> steps;
  std::vector<oci::RepositoryName> denied;  // The caller may see them, but not push there. They were not examined.
  std::string next;                         // RestoreRequest::after for the remaining steps, or empty.
};

enum class RestoreRight : std::uint8_t { none, see, push };
using FindRight = std::function<RestoreRight(const oci::RepositoryName&)>;

// Returns the next steps, without those that would change nothing. A restore's own changes do not alter the value that
// a tag had at an earlier time, so it can be repeated. For one image, the tags of its attachments precede its own.
// Fails with ErrorCode::not_found if the history knows nothing of the namespace or repository, or no earlier value of
// the tag, and with ErrorCode::wrong_state if only a tag is named and its last change was a restore.
Result<RestoreSteps> restore_steps(catalog::Snapshot& view, const RestoreRequest& request, std::int64_t now_ms,
                                   const FindRight& right_in);

}  // namespace hansa::history
