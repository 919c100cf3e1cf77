// Decides what a restore has to push. The functions are pure, and follow the rules of catalog::Snapshot.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "extensions/history/requests.h"

namespace hansa::history {

inline constexpr std::size_t max_steps_per_request = 100;
inline constexpr std::size_t max_manifests_per_image = 10'000;

// Brings one tag to its earlier value, or brings back one manifest without a tag.
struct RestoreStep {
  oci::RepositoryName repository;
  std::optional<oci::Tag> tag;
  std::optional<oci::Digest> current;  // Of the tag.
  std::optional<oci::Digest> target;   // Unset if the tag did not exist then.
  bool has_wrong_time = false;         // A change is in the future or out of order, so `target` may be wrong.
};

struct RestoreSteps {
  std::vector<RestoreStep> steps;
  std::string next;  // RestoreRequest::after for the remaining steps, or empty.
};

// Returns the next steps, without those that would change nothing. A restore's own changes do not alter the value that
// a tag had at an earlier time, so it can be repeated. For one image, the tags of its attachments precede its own.
// Fails with ErrorCode::not_found if the history knows nothing of the namespace or repository, or no earlier value of
// the tag, and with ErrorCode::exists if only a tag is named and its last change was a restore.
Result<RestoreSteps> restore_steps(catalog::Snapshot& view, const RestoreRequest& request, std::int64_t now_ms,
                                   const std::function<bool(const oci::RepositoryName&)>& is_visible);

struct ImageContent {
  bool available = false;           // The manifest is present or kept.
  std::vector<oci::Digest> absent;  // The kept manifests to push: children before their index, referrers after it.
  std::size_t lost_children = 0;    // Neither present nor kept. An index may also have been pushed without them.
  bool truncated = false;  // It has more than max_manifests_per_image parts or attachments, or they nest too deeply.
};

// With `at_ms`, only the referrers that existed at that time are included.
Result<ImageContent> content_of(catalog::Snapshot& view, const oci::RepositoryName& name, const oci::Digest& digest,
                                std::optional<std::int64_t> at_ms);

}  // namespace hansa::history
