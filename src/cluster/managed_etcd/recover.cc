#include "cluster/managed_etcd/recover.h"

#include <fmt/core.h>

#include "base/io/directory_tree.h"
#include "base/io/wait.h"
#include "base/size_text.h"
#include "cluster/managed_etcd/versions.h"
#include "cluster/managed_etcd/voter_registration.h"
#include "net/pki/authority.h"
#include "net/pki/cluster_directory.h"
#include "net/pki/files.h"
#include "store/meta/etcd/rules.h"

namespace hansa::managed_etcd {
namespace {

constexpr io::Duration recover_call_deadline = std::chrono::seconds(15);
constexpr io::Duration recover_poll_interval = std::chrono::milliseconds(100);
constexpr io::Duration recover_stop_timeout = std::chrono::seconds(10);
constexpr std::uint64_t recovery_headroom = 256 * MiB;  // Each etcd directory gets two log files of 64 MB.
constexpr std::size_t nonce_bytes = 16;
constexpr std::size_t secret_bytes = 32;
constexpr std::string_view voter_command = "hansa cluster recover";
constexpr std::string_view snapshot_command = "hansa metadata restore-snapshot";

struct RecoveryPaths {
  explicit RecoveryPaths(const EtcdSettings& settings) : directory(settings.data_dir + "/recovery") {}
  std::string directory;
  std::string private_root = directory + "/private";
  std::string snapshot = directory + "/state.snapshot";
  std::string new_data = directory + "/member";
  std::string installing = directory + "/installing";  // Exists during step 4, and names the command.
};

// The private etcd has a CA of its own, so it can exchange no message with a member of the old cluster.
EtcdSettings private_settings(EtcdSettings settings) {
  const std::string root = RecoveryPaths(settings).private_root;
  const auto files = pki::cluster_paths(root);
  settings.data_dir = root + "/etcd";
  settings.host = settings.listen = "127.0.0.1";
  settings.ca = files.ca;
  settings.certificate = files.certificate;
  settings.key = files.key;
  settings.quota *= 2;  // The old data may have filled the quota.
  return settings;
}

// Returns the command that was interrupted in step 4, or an empty string.
Result<std::string> interrupted_command(io::Disk& disk, const EtcdSettings& settings) {
  auto command = pki::read_file(disk, RecoveryPaths(settings).installing);
  if (!command && command.error().code == ErrorCode::not_found) return std::string();
  return command;
}

Error interrupted_recovery(const std::string& command) {
  return make_error(ErrorCode::wrong_state, Subject::file,
                    "`" + command + "` was interrupted while it changed this data directory; run that command again");
}

Result<void> remove_private_etcd(io::Disk& disk, io::Clock& clock, const EtcdSettings& settings) {
  HANSA_RETURN_IF_ERROR(EtcdProcess(disk, clock, private_settings(settings)).stop(io::Duration::zero()));
  return io::remove_tree(disk, RecoveryPaths(settings).private_root);
}

// Step 1.
Result<void> start_private_etcd(const RecoverPorts& ports, const EtcdSettings& own, const RecoverySource& source,
                                EtcdProcess& process) {
  io::Disk& disk = ports.disk;
  const EtcdSettings& settings = process.settings();
  const std::string from = source.snapshot.empty() ? own.data_dir + "/member" : source.snapshot;
  HANSA_RETURN_IF_ERROR(remove_private_etcd(disk, ports.clock, own));
  HANSA_RETURN_IF_ERROR(disk.make_directories(settings.data_dir));
  HANSA_TRY(const std::uint64_t size, io::size_of_tree(disk, from));
  HANSA_TRY(const auto space, disk.space(own.data_dir));
  // The snapshot exists first beside the private copy, and then beside the new data.
  if (const std::uint64_t needed = 2 * size + recovery_headroom; space.available < needed) {
    return make_error(ErrorCode::out_of_space,
                      fmt::format("the copies of etcd's data need {} MiB in {}; free some space and try again",
                                  needed / MiB, own.data_dir));
  }
  ports.progress(fmt::format("Starting a private etcd on a copy of {} ({} MiB).", from, size / MiB));
  const ClusterPlace place{.root = RecoveryPaths(own).private_root, .node = own.name, .disk = {}, .hosts = {}};
  const std::string nonce = ports.random.hex(nonce_bytes);
  HANSA_RETURN_IF_ERROR(write_new_cluster(disk, ports.clock, ports.random, place, settings, nonce));
  if (source.snapshot.empty()) {
    HANSA_RETURN_IF_ERROR(io::copy_tree(disk, from, settings.data_dir + "/member"));
    HANSA_RETURN_IF_ERROR(commit_all_entries(disk, wal_directory(settings)));
  } else {
    HANSA_RETURN_IF_ERROR(unpack_snapshot(disk, process, from, nonce, settings.data_dir + "/member"));
  }
  return process.start(EtcdStart::private_copy, {}, election_timeout);
}

// Returns etcd's alarms. etcd answers no client before it has applied its log.
io::Task<Result<std::vector<meta::etcd::Alarm>>> await_private_etcd(EtcdProcess& process, io::Clock& clock,
                                                                    meta::etcd::MaintenanceChannel& channel) {
  for (const io::MonotonicTime began = clock.monotonic();;) {
    auto alarms = co_await channel.alarms(recover_call_deadline);
    if (alarms) co_return alarms;
    if (!process.running() || clock.monotonic() - began > recover_timeout) {
      co_return make_error(ErrorCode::unavailable, "etcd failed to read the data (" + alarms.error().message +
                                                       "); use another voter or snapshot. Its log ends with:\n" +
                                                       process.log_tail());
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(recover_poll_interval));
  }
}

// Returns true if the last commit of the view is in etcd's history.
io::Task<Result<bool>> contains_view(const BackupSource& etcd, const ViewReader& read) {
  std::unique_ptr<meta::KeyValue> last;
  {
    HANSA_CO_TRY(const auto view, read());
    HANSA_CO_TRY(last, view->get(meta::head_key));
  }
  if (last == nullptr) co_return true;
  meta::etcd::RangeRequest head{.key = etcd.prefix + std::string(meta::head_key), .end = {}};
  HANSA_CO_TRY(const auto now, co_await etcd.channel->range(head, recover_call_deadline));
  if (now.values.empty() || now.values.front().mod < last->mod) co_return false;
  // The log may end with entries that a later leader has replaced by the commits of the view.
  head.revision = last->mod;
  const auto then = co_await etcd.channel->range(head, recover_call_deadline);
  if (!then && then.error().code == ErrorCode::range) co_return true;  // The view is older than the last compaction.
  if (!then) co_return then.error();
  co_return !then->values.empty() && then->values.front().value == last->value;
}

// With its old registration, the first voter would count as replaced. With an old lease, a member that is down would
// count as alive and could be made a learner.
io::Task<Result<void>> delete_voters_and_leases(const BackupSource& etcd) {
  std::vector<std::string> keys;
  for (const std::string& kind : {registration_key(""), catalog::keys::alive(""), catalog::keys::task("")}) {
    const std::string first = etcd.prefix + kind;
    const meta::etcd::RangeRequest all{.key = first, .end = meta::etcd::prefix_end(first), .keys_only = true};
    HANSA_CO_TRY(const auto found, co_await etcd.channel->range(all, recover_call_deadline));
    for (const auto& record : found.values) keys.push_back(record.key.substr(etcd.prefix.size()));
  }
  co_return co_await delete_records(*etcd.channel, etcd.prefix, std::move(keys));
}

// Steps 1 and 2, and the snapshot of step 3.
io::Task<Result<void>> save_state(const RecoverPorts& ports, const EtcdSettings& own, const RecoverySource& source) {
  EtcdProcess process(ports.disk, ports.clock, private_settings(own));
  HANSA_CO_RETURN_IF_ERROR(start_private_etcd(ports, own, source, process));
  const EtcdSettings& settings = process.settings();
  meta::etcd::ChannelSettings endpoint;
  endpoint.endpoint = client_url(settings);
  endpoint.tls = meta::etcd::ClientTls{.ca = settings.ca, .certificate = settings.certificate, .key = settings.key};
  BackupSource etcd;
  HANSA_CO_TRY(etcd.maintenance, ports.maintenance(endpoint));
  HANSA_CO_TRY(const auto alarms, co_await await_private_etcd(process, ports.clock, *etcd.maintenance));
  for (const auto& alarm : alarms) {  // They name members of the old cluster, and would refuse the writes below.
    ports.progress("Clearing etcd's alarm " + alarm.kind + ".");
    HANSA_CO_RETURN_IF_ERROR(co_await etcd.maintenance->disarm(alarm, recover_call_deadline));
  }
  HANSA_CO_TRY(etcd.channel, ports.channels(endpoint));
  bool is_complete = true;
  HANSA_CO_TRY(const auto status, co_await etcd.channel->status(recover_call_deadline));
  if (source.view && source.view_origin == std::to_string(status.header.cluster)) {
    HANSA_CO_TRY(is_complete, co_await contains_view(etcd, source.view));
  }
  if (!is_complete) {
    ports.progress("This member's view has changes that its etcd lacks.");
    HANSA_CO_TRY(const auto count, co_await carry_over_view(source.view, *etcd.channel, etcd.prefix, ports.progress));
    ports.progress("Carried over " + format_count(count, "record", "records") + " from the view.");
  }
  HANSA_CO_RETURN_IF_ERROR(co_await delete_voters_and_leases(etcd));
  ports.progress("Taking a snapshot of the private etcd.");
  HANSA_CO_RETURN_IF_ERROR(co_await backup(ports.disk, ports.clock, etcd, RecoveryPaths(own).snapshot));
  co_return remove_private_etcd(ports.disk, ports.clock, own);
}

// The restore of step 3, and step 4.
Result<void> install_state(const RecoverPorts& ports, const ClusterPlace& place, EtcdProcess& process,
                           std::string_view command) {
  io::Disk& disk = ports.disk;
  const EtcdSettings& settings = process.settings();
  const RecoveryPaths paths(settings);
  const std::string nonce = ports.random.hex(nonce_bytes);
  ports.progress("Restoring that snapshot into a new Raft log.");
  HANSA_TRY(const std::string version, process.version());
  HANSA_RETURN_IF_ERROR(io::remove_tree(disk, paths.new_data));
  HANSA_RETURN_IF_ERROR(unpack_snapshot(disk, process, paths.snapshot, nonce, paths.new_data));
  HANSA_RETURN_IF_ERROR(io::sync_tree(disk, paths.new_data));

  ports.progress("Creating a new certificate authority and secret, which exclude the members of the old cluster.");
  HANSA_RETURN_IF_ERROR(pki::replace_file(disk, paths.installing, command, io::OpenMode::create));
  HANSA_RETURN_IF_ERROR(ports.on_install());
  HANSA_RETURN_IF_ERROR(process.archive_data());
  // An etcd that tried to join and never did leaves a directory without a log.
  const std::string data = settings.data_dir + "/member";
  if (disk.info(data)) HANSA_RETURN_IF_ERROR(disk.rename(data, data + ".before-" + nonce));
  HANSA_RETURN_IF_ERROR(disk.rename(paths.new_data, data));
  HANSA_RETURN_IF_ERROR(write_marker(disk, settings.data_dir, {.member = {}, .disk = place.disk, .cluster = nonce}));
  HANSA_RETURN_IF_ERROR(process.record_cluster_version(version));
  HANSA_RETURN_IF_ERROR(write_new_cluster(disk, ports.clock, ports.random, place, settings, nonce));
  HANSA_RETURN_IF_ERROR(disk.remove(paths.installing));
  return disk.sync_directory(paths.directory);
}

}  // namespace

Result<std::optional<RaftPosition>> check_voter_source(io::Disk& disk, io::Clock& clock, const ClusterPlace& place,
                                                       const EtcdSettings& settings) {
  HANSA_TRY(const std::string interrupted, interrupted_command(disk, settings));
  if (interrupted == voter_command) return std::nullopt;
  if (!interrupted.empty()) return interrupted_recovery(interrupted);
  const auto refuse = [](const std::string& detail) {
    return make_error(ErrorCode::precondition, "this machine cannot recover the cluster: " + detail +
                                                   "; use another voter, or restore a snapshot or a backup");
  };
  HANSA_TRY(const auto directory, pki::read_cluster_directory(disk, place.root));
  if (!directory || !directory->managed) return refuse("it is not a member of a cluster with managed etcd");
  EtcdProcess process(disk, clock, settings);
  HANSA_TRY(const auto marker, read_marker(disk, settings.data_dir));
  HANSA_TRY(const bool data, process.has_data());
  if (!marker || !data) return refuse("it has no etcd data");
  // The marker's disk is not compared. A restored disk has a new nonce, and may have the newest data that is left.
  if (marker->cluster != directory->cluster) return refuse("its etcd data belongs to another cluster");
  HANSA_RETURN_IF_ERROR(process.check_version());
  HANSA_RETURN_IF_ERROR(find_snapshot_tool(disk, settings));
  const auto last = read_last_entry(disk, wal_directory(settings));
  if (!last) return refuse(last.error().message);
  return std::optional(*last);
}

Result<BackupInfo> check_snapshot_source(io::Disk& disk, io::Clock& clock, const std::string& root,
                                         const EtcdSettings& settings, const std::string& file) {
  HANSA_TRY(const std::string interrupted, interrupted_command(disk, settings));
  if (interrupted == voter_command) return interrupted_recovery(interrupted);
  HANSA_TRY(const auto directory, pki::read_cluster_directory(disk, root));
  EtcdProcess process(disk, clock, settings);
  HANSA_TRY(const bool data, process.has_data());
  if (interrupted.empty() && (directory || data || process.running())) {
    return make_error(ErrorCode::exists, Subject::file,
                      (directory ? root + "/cluster" : settings.data_dir) +
                          " already belongs to a cluster; restore onto an empty machine, or move the directory away");
  }
  HANSA_TRY(const std::string text, pki::read_file(disk, file + ".json"));
  HANSA_TRY(BackupInfo info, decode_backup(text));
  HANSA_TRY(const std::string version, process.version());
  HANSA_RETURN_IF_ERROR(check_data_version(info.version, version));
  HANSA_RETURN_IF_ERROR(find_snapshot_tool(disk, settings));
  HANSA_RETURN_IF_ERROR(check_snapshot(disk, file));
  return info;
}

io::Task<Result<void>> recover(RecoverPorts ports, ClusterPlace place, EtcdSettings settings, RecoverySource source) {
  EtcdProcess process(ports.disk, ports.clock, settings);
  HANSA_CO_RETURN_IF_ERROR(process.stop(recover_stop_timeout));
  HANSA_CO_TRY(const std::string interrupted, interrupted_command(ports.disk, settings));
  Result<void> done;
  // The voter's data and the view may be gone after an interrupted installation, but the saved state has both.
  if (interrupted != voter_command) done = co_await save_state(ports, settings, source);
  if (done) done = install_state(ports, place, process, source.snapshot.empty() ? voter_command : snapshot_command);
  const auto discarded = discard_unfinished_recovery(ports.disk, ports.clock, settings);
  if (done) co_return discarded;
  co_return std::move(done).error().with_context(discarded ? "the data is unchanged" : discarded.error().message);
}

Result<void> discard_unfinished_recovery(io::Disk& disk, io::Clock& clock, const EtcdSettings& settings) {
  const RecoveryPaths paths(settings);
  if (!disk.info(paths.directory)) return {};
  HANSA_RETURN_IF_ERROR(remove_private_etcd(disk, clock, settings));
  HANSA_TRY(const std::string interrupted, interrupted_command(disk, settings));
  if (!interrupted.empty()) return interrupted_recovery(interrupted);
  return io::remove_tree(disk, paths.directory);
}

Result<void> write_new_cluster(io::Disk& disk, io::Clock& clock, io::Random& random, const ClusterPlace& place,
                               const EtcdSettings& settings, const std::string& nonce) {
  const io::WallTime now = clock.wall();
  HANSA_TRY(const auto ca, pki::create_ca(now));
  HANSA_TRY(const auto key, pki::make_key());
  HANSA_TRY(const auto public_key, pki::public_key_of(key));
  pki::CertificateSubject subject{.node = place.node, .hosts = place.hosts};
  subject.hosts.push_back(settings.host);
  HANSA_TRY(const auto certificate, pki::issue_certificate(ca, subject, public_key, now));
  const auto paths = pki::cluster_paths(place.root);
  HANSA_RETURN_IF_ERROR(disk.make_directories(paths.directory));
  HANSA_RETURN_IF_ERROR(pki::replace_file(disk, paths.ca, ca.certificate, io::OpenMode::create));
  HANSA_RETURN_IF_ERROR(pki::replace_file(disk, paths.ca_key, ca.key, io::OpenMode::create_private));
  HANSA_RETURN_IF_ERROR(pki::replace_file(disk, paths.key, key, io::OpenMode::create_private));
  HANSA_RETURN_IF_ERROR(pki::replace_file(disk, paths.certificate, certificate, io::OpenMode::create));
  return pki::write_cluster_directory(disk, place.root,
                                      {.cluster = nonce,
                                       .secret = random.hex(secret_bytes),
                                       .managed = true,
                                       .endpoints = {client_url(settings)},
                                       .peers = {}});
}

}  // namespace hansa::managed_etcd
