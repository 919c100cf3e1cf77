// The answers that only the web UI reads. See base/answer.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"

namespace hansa::answers {

struct CallerPrivileges {
  bool account = false;
  bool status = false;
  bool admin = false;
};
void for_fields(Is<CallerPrivileges> auto& self, auto field) {
  field("account", self.account);
  field("status", self.status);
  field("admin", self.admin);
}

struct PrimarySite {
  std::string name = {};
  std::string url = {};
};
void for_fields(Is<PrimarySite> auto& self, auto field) {
  field("name", self.name);
  field("url", self.url);
}

struct Caller {
  std::string user = {};
  std::vector<std::string> groups = {};
  std::string method = {};
  CallerPrivileges privileges = {};
  std::optional<bool> local_user = {};
  std::optional<std::string> read_only = {};
  std::optional<PrimarySite> primary = {};
};
void for_fields(Is<Caller> auto& self, auto field) {
  field("user", self.user, {"Empty for an anonymous caller."});
  field("groups", self.groups);
  field("method", self.method,
        {.choices = "anonymous htpasswd local robot ldap api_key session bearer workload certificate"});
  field("privileges", self.privileges);
  field.sparse("localUser", self.local_user, {"Present with http.auth.localUsers."});
  field.sparse("readOnly", self.read_only, {"The reason. Present while the registry is read-only."});
  field.sparse("primary", self.primary, {"The site that takes changes, if that is another one. It needs a login."});
}

struct CollectionCycle {
  std::int64_t started_ms = 0;
  std::int64_t finished_ms = 0;
  std::string error = {};
};
void for_fields(Is<CollectionCycle> auto& self, auto field) {
  field("startedMs", self.started_ms);
  field("finishedMs", self.finished_ms);
  field("error", self.error);
}

struct ScrubTotals {
  std::uint64_t verified_bytes = 0;
  std::uint64_t corrupt_blobs = 0;
  std::uint64_t missing_blobs = 0;
};
void for_fields(Is<ScrubTotals> auto& self, auto field) {
  field("verifiedBytes", self.verified_bytes);
  field("corruptBlobs", self.corrupt_blobs);
  field("missingBlobs", self.missing_blobs);
}

struct CollectionStatus {
  bool enabled = false;
  bool dry_run = false;
  std::int64_t interval_ms = 0;
  std::int64_t delay_ms = 0;
  std::string window = {};
  std::optional<CollectionCycle> last_cycle = {};
  std::uint64_t removed_records = 0;
  std::uint64_t removed_blobs = 0;
  std::uint64_t expired_tags = 0;
  ScrubTotals scrub = {};
};
void for_fields(Is<CollectionStatus> auto& self, auto field) {
  field("enabled", self.enabled);
  field("dryRun", self.dry_run);
  field("intervalMs", self.interval_ms);
  field("delayMs", self.delay_ms);
  field("window", self.window);
  field("lastCycle", self.last_cycle);
  field("removedRecords", self.removed_records);
  field("removedBlobs", self.removed_blobs);
  field("expiredTags", self.expired_tags);
  field("scrub", self.scrub);
}

}  // namespace hansa::answers
