// The requests of host/admin/operations.h. See base/request.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/oci/name.h"
#include "base/request.h"
#include "catalog/plan/read_only.h"

namespace hansa::requests {

struct GarbageCollection {
  bool dry_run = false;
};
void for_fields(Is<GarbageCollection> auto& self, auto field) {
  field.sparse("dryRun", self.dry_run);
}

struct CollectionUndo {
  std::optional<oci::RepositoryName> repository = {};
  bool dry_run = false;
};
void for_fields(Is<CollectionUndo> auto& self, auto field) {
  field.sparse("repository", self.repository, {.about = "The default is all repositories."});
  field.sparse("dryRun", self.dry_run, {.about = "Only lists the tags that retention would remove again."});
}

struct Scrub {
  std::uint64_t bytes_per_second = 0;
};
void for_fields(Is<Scrub> auto& self, auto field) {
  field.sparse("bytesPerSecond", self.bytes_per_second, {.about = "0 means no limit."});
}

struct MemberToStop {
  std::string member = {};
};
void for_fields(Is<MemberToStop> auto& self, auto field) {
  field.sparse("member", self.member,
               {.about = "A name or id. The default is this node.", .format = FieldFormat::text});
}

struct ClusterOperation {
  std::string operation = {};
  std::optional<std::string> count = {};
  std::optional<std::string> member = {};
};
void for_fields(Is<ClusterOperation> auto& self, auto field) {
  field("operation", self.operation, {.choices = "drain undrain forget clear-alarm checkpoint raise-format replicas"});
  field.sparse("count", self.count,
               {.about = "A number from 2 to 16, or all. replicas needs it.", .format = FieldFormat::text});
  field.sparse("member", self.member,
               {.about = "A name or id. drain, undrain and forget need it.", .format = FieldFormat::text});
}

struct ReadOnlyReason {
  std::string reason = {};
};
void for_fields(Is<ReadOnlyReason> auto& self, auto field) {
  field("reason", self.reason,
        {.about = "One line that clients see.", .format = FieldFormat::line, .max = catalog::max_read_only_reason});
}

struct RecordKey {
  std::string key = {};
};
void for_fields(Is<RecordKey> auto& self, auto field) {
  field("key", self.key);
}

}  // namespace hansa::requests
