// What the commands and the server need when a cluster on disks continues from older metadata, after
// `hansa metadata restore-snapshot` or `hansa cluster recover`.
//
// Thread safety: the functions block. Call them with the data directory `root` locked.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/log.h"
#include "base/result.h"
#include "host/bootstrap/member_bootstrap.h"
#include "store/meta/etcd/channel.h"
#include "store/meta/sqlite/replica.h"

namespace hansa::bootstrap {

// Opens the view of a stopped member. Returns null if the view is missing, damaged or only partly loaded.
std::unique_ptr<meta::sqlite::Replica> open_stopped_view(io::Disk& disk, io::Clock& clock, Logger& log,
                                                         const std::string& root);
// Removes the view durably, so that the next start loads it from etcd. The view must be closed.
Result<void> remove_view(io::Disk& disk, const std::string& root);

// Removes the view of a former member that has just joined, if the cluster at `endpoints` has all commits of that view.
// Any other view stays, and raises the alarm `rewound` because it stems from another etcd cluster. After a recovery,
// the alarm therefore shows that commits were lost. Waits for etcd, and fails with ErrorCode::cancelled once `stop` is
// true.
Result<void> drop_recovered_view(const ClusterEnvironment& environment, const std::string& root,
                                 meta::etcd::ChannelFactory channels,
                                 std::vector<meta::etcd::ChannelSettings> endpoints, const std::function<bool()>& stop);

// Describes the copy of the metadata that a stopped member has.
struct ViewSummary {
  std::uint64_t revision = 0;
  std::uint64_t newer_tags = 0;   // The tags that were pushed or moved after a given revision.
  std::int64_t last_push_ms = 0;  // Wall-clock time of the newest tag, or 0 without tags.
  bool grants_access = false;     // It has a record of catalog::InBackup::credential, such as a user.
  bool is_paired = false;         // The registry is one of several paired sites.
};
Result<ViewSummary> summarize_view(meta::sqlite::Replica& replica, std::uint64_t since_revision);

// Records in a file that the next start must end the sessions in the restored metadata and, with `suspend`, suspend its
// credentials. They may have been revoked after the snapshot was taken. The command cannot do this itself, because the
// metadata can be changed only once etcd runs.
Result<void> note_restored_logins(io::Disk& disk, const std::string& root, bool suspend);
// Calls `end` with the recorded choice and then removes the file. Does nothing without the file. If `end` fails, the
// file stays for the next start. The server calls this before it serves a request.
Result<void> end_logins_of_restore(io::Disk& disk, const std::string& root,
                                   const std::function<Result<void>(bool suspend)>& end);

}  // namespace hansa::bootstrap
