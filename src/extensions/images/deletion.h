// Deletes an image, a repository, or the repositories of a namespace. Each manifest goes by an ordinary delete, and
// before its platforms and attachments, so no image is ever incomplete and the history restores it whole.
//
// The functions ask the rules about every manifest before they delete the first. They fail like
// registry::Registry::delete_manifest(), and with wrong_state if a client pushes to what they are about to delete.
//
// Thread safety: see Agent.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "extensions/images/agent.h"

namespace hansa::images {

inline constexpr std::size_t max_previewed_names = 20;
// A step ends when it has reached either of these.
inline constexpr std::size_t max_records_per_step = 1000;
inline constexpr io::Duration max_step_time = std::chrono::seconds(2);

// What one call has deleted, or would delete. answers::Deletion describes the fields.
struct Deleted {
  std::uint64_t repositories = 0;
  std::uint64_t manifests = 0;
  std::uint64_t tags = 0;
  std::uint64_t bytes = 0;
  std::vector<std::string> names = {};
  std::string next = {};  // Empty after the last step.
};

struct ImageDeletion {
  oci::RepositoryName repository;
  oci::Reference reference;  // A tag must be the only one of its image.
  bool untagged = false;     // The image must have no tag.
  bool dry_run = false;
};
// Also deletes the parts that no other image needs. If it is interrupted, garbage collection removes the rest of them.
io::Task<Result<Deleted>> delete_image(const Agent& agent, const ImageDeletion& request);

struct RepositoryDeletion {
  oci::RepositoryName name;
  bool is_namespace = false;  // It covers all repositories below `name` too, and keeps their descriptions.
  bool dry_run = false;
  std::string last = {};  // Deleted::next of the previous step. A deletion can also begin again without it.
};
// Takes one step. The server keeps no state between the steps, so any node can take the next.
io::Task<Result<Deleted>> delete_repositories(const Agent& agent, const RepositoryDeletion& request);

}  // namespace hansa::images
