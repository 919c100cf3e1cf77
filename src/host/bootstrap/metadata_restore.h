// What the commands and the server need when a cluster on disks continues from older metadata, after
// `hansa metadata restore-snapshot` or `hansa cluster recover`.
//
// Thread safety: the functions block. Call them with the data directory `root` locked.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/log.h"
#include "base/result.h"

namespace hansa::bootstrap {

// Describes the copy of the metadata that a stopped member has.
struct ViewSummary {
  std::uint64_t revision = 0;
  std::uint64_t newer_tags = 0;   // The tags that were pushed or moved after a given revision.
  std::int64_t last_push_ms = 0;  // Wall-clock time of the newest tag, or 0 without tags.
  bool grants_access = false;     // It has a record of catalog::InBackup::credential, such as a user.
};
// Returns nullopt if `root` has no view.
Result<std::optional<ViewSummary>> summarize_view(io::Disk& disk, io::Clock& clock, Logger& log,
                                                  const std::string& root, std::uint64_t since_revision);

// Records in a file that the next start must end the sessions in the restored metadata and, with `suspend`, suspend its
// credentials. They may have been revoked after the snapshot was taken. The command cannot do this itself, because the
// metadata can be changed only once etcd runs.
Result<void> note_restored_logins(io::Disk& disk, const std::string& root, bool suspend);
// Calls `end` with the recorded choice and then removes the file. Does nothing without the file. If `end` fails, the
// file stays for the next start. The server calls this before it serves a request.
Result<void> end_logins_of_restore(io::Disk& disk, const std::string& root,
                                   const std::function<Result<void>(bool suspend)>& end);

}  // namespace hansa::bootstrap
