// EtcdProcess manages the process and the files of the etcd that Hansa runs on this machine.
//
//   <data_dir>/member/      etcd's own data directory
//   <data_dir>/member/retired  an empty file that forbids a start with that data (H3)
//   <data_dir>/marker.json  the owner of that data: etcd member id, disk nonce and cluster nonce (H3)
//   <data_dir>/version      the version of the oldest etcd in the cluster, as this node last saw it
//   <data_dir>/etcd.pid     the process id and start time of the most recently started etcd
//   <data_dir>/etcd.log     etcd's output, rotated to etcd.log.1; each is limited to `max_log` bytes
//
// etcd runs in its own session and outlives Hansa. A restarted Hansa adopts the running etcd. The default ports are not
// 2379 and 2380, so a system-wide etcd is not disturbed.
//
// Thread safety: all calls block, so make them on a pool thread, one at a time.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/io/clock.h"
#include "base/io/disk.h"
#include "base/result.h"

namespace hansa::managed_etcd {

inline constexpr std::uint64_t rotate_log_size = 16 * MiB;  // start() rotates a log that is larger than this.
inline constexpr std::uint64_t max_log = 32 * MiB;          // bound_log() truncates a log that is larger than this.

// A voter syncs its vote before it sends it, so no election ends if an fsync takes longer than the election timeout.
// etcd gets the longer timeout if three fsyncs in a row have taken `slow_election_fsync` before its start.
inline constexpr io::Duration election_timeout = std::chrono::seconds(1);
inline constexpr io::Duration slow_election_timeout = std::chrono::seconds(5);
inline constexpr io::Duration slow_election_fsync = std::chrono::milliseconds(600);

struct EtcdSettings {
  std::string binary = "/usr/bin/etcd";
  std::string data_dir;  // An absolute path.
  std::string name;      // The etcd member name, which is the node id.
  std::string host;      // The host name at which other members reach this machine.
  std::string listen;    // The address to listen on; empty means `host`.
  std::uint16_t client_port = 5379;
  std::uint16_t peer_port = 5380;
  std::string ca;  // This and the next two fields are paths of PEM files.
  std::string certificate;
  std::string key;
  std::uint64_t quota = 8ULL * 1024 * 1024 * 1024;  // The size limit of the database in bytes.
  std::size_t cores = 0;  // The number of cores that etcd may use, or 0 for all. Go before 1.25 ignores CPU quotas.
};
std::string client_url(const EtcdSettings& settings);  // Return URLs of the form https://host:port.
std::string peer_url(const EtcdSettings& settings);
std::string wal_directory(const EtcdSettings& settings);  // Returns the directory of the Raft log.

// The content of marker.json, which records whose data the directory holds.
struct EtcdMarker {
  std::string member;   // etcd's member id in hexadecimal; empty during bootstrap, when it is not known yet.
  std::string disk;     // The nonce of the disk on which the data was created.
  std::string cluster;  // The nonce of the cluster.
  bool operator==(const EtcdMarker&) const = default;
};
// Returns std::nullopt if there is no marker. Fails with ErrorCode::corrupt if it cannot be parsed.
Result<std::optional<EtcdMarker>> read_marker(io::Disk& disk, const std::string& data_dir);
Result<void> write_marker(io::Disk& disk, const std::string& data_dir, const EtcdMarker& marker);

enum class EtcdStart : std::uint8_t {
  bootstrap,     // Start as the first voter of a new cluster.
  join,          // Start without data, as a member that has just been added.
  restart,       // Start with the existing data.
  private_copy,  // Start alone and without fsyncs on a copy of the data, which is discarded afterwards (recover.h).
};

// Returns etcd's command line. `members` has the form "name=url,..." and is used for bootstrap and join. `minor` is the
// minor version of etcd 3.x, which determines the flag names.
std::vector<std::string> etcd_arguments(const EtcdSettings& settings, EtcdStart start, const std::string& members,
                                        unsigned minor, io::Duration election = election_timeout);

// Returns true if `log` ends with the panic that etcd 3.4 to 3.6 raises when the leader reports a commit index beyond
// the member's own Raft log. A panic that is followed by further log entries came from an earlier etcd process and is
// ignored.
bool log_shows_lost_entries(std::string_view log);

class EtcdProcess {
 public:
  EtcdProcess(io::Disk& disk, io::Clock& clock, EtcdSettings settings);

  const EtcdSettings& settings() const { return settings_; }
  // Returns the version, such as "3.4.23". Fails with ErrorCode::not_found if the binary is not a working etcd.
  Result<std::string> version();
  // Like version(), but also fails with ErrorCode::unsupported if that version may not run in this cluster
  // (versions.h). start() makes this check. Call it first if a start needs etcd stopped or its data moved.
  Result<std::string> check_version();
  // Records the version of the cluster's oldest etcd for check_version(). Writes nothing if it is unchanged.
  Result<void> record_cluster_version(const std::string& oldest);
  // Returns the process id of this directory's etcd if it is running. A reused process id is not mistaken for it.
  std::optional<int> running();
  // Returns how the last etcd that this object saw end did so, such as "etcd exited with status 1".
  const std::string& last_exit() const { return last_exit_; }
  // Returns true if the running etcd has the configured addresses and quota, and no longer election timeout than its
  // disk needs. It may predate a configuration change.
  bool matches_settings();
  // Returns true if etcd runs with slow_election_timeout.
  bool has_slow_elections();
  // Returns true if the disk needs slow_election_timeout, and false if it is faster or cannot be written.
  bool has_slow_disk();
  // Returns true if etcd has a write-ahead log. Files that etcd creates before it has contacted its cluster do not
  // count.
  Result<bool> has_data();
  // Starts etcd. This may rotate the log, so call lost_raft_entries() first. Fails with ErrorCode::exists if etcd is
  // already running, with ErrorCode::unavailable and the end of the log if it exits at once, and with a disk error if
  // its process id cannot be saved. A failed call leaves no new process running.
  // A restart with retired data fails with ErrorCode::wrong_state.
  // Without `election`, the speed of the disk selects the election timeout.
  Result<void> start(EtcdStart start, const std::string& members, std::optional<io::Duration> election = std::nullopt);
  // Sends SIGTERM, sends SIGKILL after `timeout`, and waits for etcd to exit.
  Result<void> stop(io::Duration timeout);
  // Returns true if etcd exited because its data lacks Raft entries that it had acknowledged. The data was then
  // restored from an older copy and must not be used to vote (H3).
  bool lost_raft_entries();
  // Stops etcd, and ensures that it never starts with this data again. The data stays in place, because a recovery may
  // need it. This may run concurrently with start() on another object.
  Result<void> retire();
  bool is_retired();
  // Moves the data and the log to <data_dir>/member.old-<n>, so that the node can join as a new member. Fails with
  // ErrorCode::conflict if etcd is running.
  Result<void> archive_data();
  // Truncates the log if it is larger than `max_log`. Call it only while etcd is running, because the log of an exited
  // etcd shows why it exited.
  void bound_log();
  // Returns the last lines of the log.
  std::string log_tail();
  // Returns the latency of the slowest of 50 small writes with fsync in the data directory. A slow disk gets fewer.
  Result<io::Duration> probe_disk();

 private:
  std::string end_of_log(std::uint64_t bytes);
  std::string path(const char* name) const { return settings_.data_dir + "/" + name; }

  io::Disk& disk_;
  io::Clock& clock_;
  EtcdSettings settings_;
  std::string last_exit_ = "etcd was not started by this process, so its exit status is unknown";
};

}  // namespace hansa::managed_etcd
