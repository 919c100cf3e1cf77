// Recorder is how other features add their events to the outbox. Pushes and deletions need no call, because a write
// hook records them. While events are not configured, both methods do nothing. See docs/design/events.md.
//
// Thread safety: every method may be called from any executor.
#pragma once

#include <cstdint>
#include <string>

#include "base/io/task.h"
#include "registry/auth/access.h"
#include "store/meta/store.h"

namespace hansa::events {

// The request that caused an event. All fields are empty for a background task.
struct Cause {
  std::string actor;    // The user's name. It is empty for an anonymous client.
  std::string address;  // The client's address.
  std::string method;
  std::string user_agent;
  bool operator==(const Cause&) const = default;
};

// The manifest that an event is about.
struct Image {
  std::string repository;
  std::string reference;  // A tag, or the digest if there is none.
  std::string digest;
  std::string media_type;
};

// The numbers of vulnerabilities that a scan found.
struct ScanSummary {
  std::uint64_t count = 0;
  std::uint64_t fixable = 0;
  std::uint64_t unknown = 0;
  std::uint64_t low = 0;
  std::uint64_t medium = 0;
  std::uint64_t high = 0;
  std::uint64_t critical = 0;
  std::string max_severity;  // As in the GraphQL API: "NONE", "UNKNOWN", "LOW", "MEDIUM", "HIGH" or "CRITICAL".
  bool operator==(const ScanSummary&) const = default;
};

class Recorder {
 public:
  virtual ~Recorder() = default;
  // Records `image.lint_failed` in a commit of its own, because the refused push has none. `manifest` is the body. A
  // failure is logged and counted, and does not concern the caller.
  virtual io::Task<void> record_lint_failure(Image image, std::string manifest, Cause cause) = 0;
  // Adds `image.scanned` to the commit that stores the result of the scan: one put of at most 4 KiB, and no compare.
  // `commit.operation` must be set. Call it once per commit.
  virtual void add_scan(meta::Commit& commit, const Image& image, const ScanSummary& summary) = 0;
};

// Describes the request of a client as the cause of an event.
inline Cause cause_of(const auth::Access& who) {
  const auto& origin = who.options.origin;
  if (!origin) return {};
  return {.actor = who.identity().user,
          .address = origin->address,
          .method = origin->method,
          .user_agent = origin->user_agent};
}

}  // namespace hansa::events
