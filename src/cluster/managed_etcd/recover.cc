#include <array>
#include <charconv>
#include <nlohmann/json.hpp>

#include "base/io/wait.h"
#include "base/json_fields.h"
#include "cluster/managed_etcd/backup.h"
#include "net/pki/cluster_directory.h"
#include "net/pki/files.h"

namespace hansa::managed_etcd {
namespace {

constexpr io::Duration recover_call_deadline = std::chrono::seconds(15);
constexpr io::Duration recover_poll_interval = std::chrono::milliseconds(100);
constexpr io::Duration recover_stop_timeout = std::chrono::seconds(10);

std::string intent_path(const EtcdSettings& settings) {
  return settings.data_dir + "/recover.json";
}

// The cluster nonces before and after a recovery. They are saved so that an interrupted recovery can resume, and are
// empty if none was started.
struct RecoveryIntent {
  std::string from;
  std::string to;
  bool changed = false;  // Whether the new CA exists. If so, etcd may already have been forced into a new cluster.
};

void for_fields(Is<RecoveryIntent> auto& intent, auto field) {
  field("from", intent.from);
  field("to", intent.to);
}

Result<RecoveryIntent> read_intent(io::Disk& disk, const EtcdSettings& settings) {
  const auto text = pki::read_file(disk, intent_path(settings));
  if (!text && text.error().code == ErrorCode::not_found) return RecoveryIntent{};
  if (!text) return text.error();
  auto intent = decode_fields<RecoveryIntent>(*text, Strictness::complete);
  if (intent) return intent;
  return make_error(ErrorCode::corrupt, Subject::file,
                    intent_path(settings) + " cannot be parsed; remove it to start the recovery again");
}

// Chooses the nonce of the new cluster and makes the intent durable before anything else is changed.
Result<RecoveryIntent> begin_recovery(io::Disk& disk, io::Random& random, const ClusterPlace& place,
                                      EtcdProcess& process) {
  const EtcdSettings& settings = process.settings();
  const auto refuse = [](const std::string& detail) {
    return make_error(ErrorCode::precondition, "this machine cannot recover the cluster: " + detail +
                                                   "; run it on the voter with the newest data, or restore a backup");
  };
  HANSA_TRY(const auto directory, pki::read_cluster_directory(disk, place.root));
  if (!directory || !directory->managed) return refuse("it is not a member of a cluster with managed etcd");
  HANSA_TRY(const auto marker, read_marker(disk, settings.data_dir));
  HANSA_TRY(const bool data, process.has_data());
  if (!marker || !data) return refuse("it has no etcd data");
  if (marker->disk != place.disk) return refuse("its etcd data was created on another disk");
  HANSA_TRY(RecoveryIntent intent, read_intent(disk, settings));
  if (intent.to.empty()) {
    if (marker->cluster != directory->cluster) return refuse("its etcd data belongs to another cluster");
    intent = {.from = directory->cluster, .to = random.hex(nonce_bytes), .changed = false};
    HANSA_RETURN_IF_ERROR(
        pki::replace_file(disk, intent_path(settings), encode_fields(intent) + "\n", io::OpenMode::create));
  }
  for (const auto& nonce : {marker->cluster, directory->cluster}) {
    if (nonce != intent.from && nonce != intent.to) return refuse("its etcd data belongs to another cluster");
  }
  intent.changed = directory->cluster == intent.to;
  return intent;
}

// Waits until etcd reports itself as the leader and only member.
io::Task<Result<meta::etcd::Member>> wait_until_single_member(EtcdProcess& process, io::Clock& clock,
                                                              meta::etcd::MaintenanceFactory channels,
                                                              meta::etcd::ChannelSettings settings) {
  const io::MonotonicTime began = clock.monotonic();
  std::string last_error = "no response";
  while (clock.monotonic() - began < recover_timeout) {
    HANSA_CO_TRY(auto channel, channels(settings));
    const auto status = co_await channel->status(recover_call_deadline);
    if (!status) {
      last_error = status.error().message;
      if (!co_await io::blocking(io::Pool::sync, [&process] { return process.running(); })) break;
    } else if (status->leader != 0 && status->leader == status->header.member) {
      HANSA_CO_TRY(auto members, co_await channel->member_list(recover_call_deadline));
      if (members.members.size() == 1) co_return members.members.front();
      last_error = "it still has other members";
    }
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(recover_poll_interval));
  }
  co_return make_error(ErrorCode::unavailable, "etcd did not come up as a single-member cluster (" + last_error +
                                                   "); check its log and try again");
}

}  // namespace

io::Task<Result<NewCluster>> recover(RecoverPorts ports, ClusterPlace place, EtcdSettings settings) {
  EtcdProcess process(ports.disk, ports.clock, settings);
  HANSA_CO_TRY(const RecoveryIntent intent, begin_recovery(ports.disk, ports.random, place, process));
  ports.progress("Stopping etcd. Its data is not changed.");
  HANSA_CO_RETURN_IF_ERROR(
      co_await io::blocking(io::Pool::sync, [&process] { return process.stop(recover_stop_timeout); }));
  std::string copy = "a directory member.copy-N";  // An earlier attempt may have made the copy.
  if (!intent.changed) {
    ports.progress(
        "Copying etcd's data, because etcd discards uncommitted entries when it is forced into a new cluster.");
    HANSA_CO_TRY(copy, co_await io::blocking(io::Pool::sync, [&process] { return process.copy_data(); }));
  }
  ports.progress(
      "Creating a new certificate authority and secret. Members of the old cluster are rejected from now on.");
  const auto renew = [&]() -> Result<void> {
    return write_new_cluster(ports.disk, ports.clock, ports.random, place, settings, intent.to);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::sync, renew));
  ports.progress("Starting etcd as the only member, with the data of this machine.");
  const auto start = [&process](EtcdStart mode) { return process.start(mode, {}); };
  HANSA_CO_RETURN_IF_ERROR(
      co_await io::blocking(io::Pool::sync, [&start] { return start(EtcdStart::force_new_cluster); }));
  const auto paths = pki::cluster_paths(place.root);
  const meta::etcd::ChannelSettings self{
      .endpoint = client_url(settings),
      .tls = meta::etcd::ClientTls{.ca = paths.ca, .certificate = paths.certificate, .key = paths.key},
      .user = {},
      .password = {}};
  HANSA_CO_TRY(const auto member, co_await wait_until_single_member(process, ports.clock, ports.channels, self));
  // With --force-new-cluster still set, etcd would drop newly joined members at its next start.
  ports.progress("Restarting etcd as an ordinary member.");
  HANSA_CO_RETURN_IF_ERROR(
      co_await io::blocking(io::Pool::sync, [&process] { return process.stop(recover_stop_timeout); }));
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::sync, [&start] { return start(EtcdStart::restart); }));
  HANSA_CO_RETURN_IF_ERROR(co_await wait_until_single_member(process, ports.clock, ports.channels, self));
  std::array<char, 17> id{};
  const auto end = std::to_chars(id.data(), id.data() + id.size(), member.id, 16).ptr;
  const EtcdMarker marker{.member = std::string(id.data(), end), .disk = place.disk, .cluster = intent.to};
  HANSA_CO_RETURN_IF_ERROR(write_marker(ports.disk, settings.data_dir, marker));
  HANSA_CO_RETURN_IF_ERROR(ports.disk.remove(intent_path(settings)));
  HANSA_CO_RETURN_IF_ERROR(ports.disk.sync_directory(settings.data_dir));
  co_return NewCluster{
      .cluster = intent.to,
      .notes = {"The cluster now has one voter, with the data of this machine. Changes that only the lost voters had "
                "are missing, and the most recent pushes may be too. The original etcd data is in " +
                    copy + "; remove it once the cluster works.",
                "Make sure that no other voter of the old cluster starts again unchanged. This includes its etcd, "
                "which keeps running without hansa. Two old voters would continue as the old cluster, and the writes "
                "that they acknowledge would be missing from this one.",
                "Members of the old cluster are now rejected. On each of them, stop hansa and its etcd (the process id "
                "is the first number in etcd.pid in the etcd directory), move <root>/cluster and the etcd directory "
                "away, and join with a new token. Run `hansa cluster forget` for those that will not return."}};
}

}  // namespace hansa::managed_etcd
