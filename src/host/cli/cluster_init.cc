#include "host/cli/cluster_init.h"

#include <fmt/core.h>

#include <cstdio>

#include "base/io/asio/event_loops.h"
#include "base/io/asio/posix_disk.h"
#include "cluster/join/join_token.h"
#include "cluster/managed_etcd/backup.h"
#include "cluster/managed_etcd/process.h"
#include "host/bootstrap/cluster_bootstrap.h"
#include "host/bootstrap/cluster_creation.h"
#include "host/bootstrap/metadata_restore.h"
#include "host/cli/command_parts.h"
#include "host/server/data_directory.h"
#include "host/server/main_thread.h"
#include "net/cloud/timestamp.h"
#include "net/pki/authority.h"
#include "net/pki/files.h"

namespace hansa::cli {
namespace {

struct Tools {
  std::unique_ptr<io::Clock> clock = io::asio::real_clock();
  std::unique_ptr<io::Random> random = io::asio::real_random();
  std::unique_ptr<io::Disk> disk = io::asio::posix_disk();
  std::unique_ptr<server::ServerLog> log;
};

}  // namespace

Result<InitResult> init_cluster(const config::Config& config) {
  if (config.cluster.etcd) {
    return make_error(ErrorCode::unsupported, Subject::config,
                      "cluster.metadata.etcd names an external etcd, which needs no init; run hansa serve CONFIG, and "
                      "the first member creates the cluster");
  }
  if (config.cluster.peer.empty()) {
    return make_error(ErrorCode::invalid, Subject::config,
                      "http.address does not tell other members how to reach this machine; set cluster.node.url");
  }
  const std::string& root = config.storage.root;
  HANSA_RETURN_IF_ERROR(server::check_not_root(root));
  HANSA_RETURN_IF_ERROR(server::check_reserved_names(root));
  Tools tools;
  HANSA_TRY(tools.log, quiet_log(*tools.clock));
  HANSA_RETURN_IF_ERROR(tools.disk->make_directories(root));
  auto lock = tools.disk->lock(root);
  if (!lock && lock.error().code == ErrorCode::conflict) {
    return std::move(lock).error().with_context("stop the server that uses this directory first");
  }
  if (!lock) return std::move(lock).error();
  HANSA_TRY(const auto before, pki::read_cluster_directory(*tools.disk, root));
  if (before) {
    return make_error(ErrorCode::exists, "this machine is already a member of a cluster (" + root +
                                             "/cluster); hansa cluster token prints a join URL");
  }
  HANSA_RETURN_IF_ERROR(server::check_never_member(*tools.disk, root));
  HANSA_RETURN_IF_ERROR(server::check_cluster_section(config));
  HANSA_TRY(const auto identity, node::prepare_identity(*tools.disk, *tools.random, root));
  const bootstrap::CreationPorts ports{*tools.disk, *tools.clock, *tools.random, *tools.log};
  HANSA_TRY(const auto created, bootstrap::create_cluster(ports, config, identity));
  InitResult out{.join_url = {}, .records = created.records};
  const auto paths = pki::cluster_paths(root);
  HANSA_TRY(const auto ca, pki::read_file(*tools.disk, paths.ca));
  HANSA_TRY(const auto fingerprint, pki::ca_fingerprint(ca));
  out.join_url = cluster::join_url(
      config.cluster.peer, cluster::make_join_token(created.directory.secret, fingerprint, bootstrap::token_generation,
                                                    tools.clock->wall() + cluster::join_token_lifetime));
  return out;
}

namespace {

struct Place {
  std::unique_ptr<io::DirectoryLock> lock;
  node::Identity identity;
  managed_etcd::ClusterPlace place;
  managed_etcd::EtcdSettings etcd;
};

void take_identity(Place& out, const config::Config& config, node::Identity identity) {
  out.place = {
      .root = config.storage.root, .node = identity.node, .disk = identity.disk, .hosts = bootstrap::hosts_of(config)};
  out.etcd = bootstrap::etcd_settings(config, identity.node);
  out.identity = std::move(identity);
}

Result<Place> place_of(Tools& tools, const config::Config& config) {
  HANSA_RETURN_IF_ERROR(server::check_not_root(config.storage.root));
  HANSA_TRY(tools.log, quiet_log(*tools.clock));
  HANSA_RETURN_IF_ERROR(tools.disk->make_directories(config.storage.root));
  Place out;
  auto lock = tools.disk->lock(config.storage.root);
  if (!lock) return std::move(lock).error().with_context("stop the server that uses this directory first");
  out.lock = std::move(*lock);
  HANSA_RETURN_IF_ERROR(server::check_cluster_section(config));
  HANSA_TRY(auto identity, node::prepare_identity(*tools.disk, *tools.random, config.storage.root));
  take_identity(out, config, std::move(identity));
  return out;
}

// The backup may describe an older state of this disk, including blobs that have been deleted since. The machine
// therefore gets a new identity, and its blob files count as unverified until they are hashed.
node::Identity new_member(io::Random& random) {
  node::Identity fresh = node::make_identity(random);
  fresh.unchecked = true;
  return fresh;
}

// The command goes on without the summary, because a damaged view must not prevent a recovery.
std::optional<bootstrap::ViewSummary> view_of(Tools& tools, const config::Config& config,
                                              std::uint64_t since_revision) {
  return bootstrap::summarize_view(*tools.disk, *tools.clock, *tools.log, config.storage.root, since_revision)
      .value_or(std::nullopt);
}

Error snapshot_needs_consent(const managed_etcd::BackupInfo& snapshot,
                             const std::optional<bootstrap::ViewSummary>& view) {
  std::string text = fmt::format(
      "nothing was changed. The snapshot is from {} (revision {}). Everything that was acknowledged later would be "
      "lost",
      cloud::format_rfc3339(io::WallTime(std::chrono::milliseconds(snapshot.wall_ms))), snapshot.revision);
  if (view && view->revision > snapshot.revision) {
    text += "; this machine alone has seen " + format_count(view->newer_tags, "tag", "tags") + " pushed since";
  }
  return make_error(ErrorCode::precondition,
                    text +
                        ".\nIf the etcd data of a voter has survived, `hansa cluster recover` on that machine loses "
                        "less, and so does `hansa restore` of a newer backup.\nTo go on, add --discard-newer. " +
                        credentials_question);
}

Error recovery_needs_consent(const std::optional<bootstrap::ViewSummary>& view) {
  std::string text = "nothing was changed. Whatever the other voters acknowledged without this one would be lost";
  if (view) text += fmt::format(". This member has seen the metadata up to revision {}", view->revision);
  if (view && view->last_push_ms != 0)
    text += ", and its newest tag is from " +
            cloud::format_rfc3339(io::WallTime(std::chrono::milliseconds(view->last_push_ms)));
  return make_error(
      ErrorCode::precondition,
      text +
          ".\nIf enough voters can be started to form a quorum, do that instead, which loses nothing. "
          "Otherwise use the surviving voter with the highest revision.\nTo go on, add --discard-newer. " +
          credentials_question);
}

}  // namespace

Result<std::vector<std::string>> restore_cluster(const config::Config& config, const std::string& file,
                                                 Consent consent) {
  Tools tools;
  HANSA_TRY(auto place, place_of(tools, config));
  HANSA_RETURN_IF_ERROR(server::check_no_local_images(*tools.disk, *tools.clock, *tools.log, config.storage.root));
  HANSA_TRY(const auto snapshot,
            managed_etcd::check_restore(*tools.disk, *tools.clock, config.storage.root, place.etcd, file));
  if (!consent.discard_newer || !consent.suspend_credentials) {
    return snapshot_needs_consent(snapshot, view_of(tools, config, snapshot.revision));
  }
  const node::Identity before = place.identity;
  const node::Identity fresh = new_member(*tools.random);
  take_identity(place, config, fresh);
  const auto begin = [&]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(
        bootstrap::note_restored_logins(*tools.disk, config.storage.root, *consent.suspend_credentials));
    return node::write_identity(*tools.disk, config.storage.root, fresh);
  };
  // The restore tool is next to the etcd binary. It is etcdutl since etcd 3.5 and etcdctl before.
  const auto slash = place.etcd.binary.rfind('/');
  const std::string directory = slash == std::string::npos ? "" : place.etcd.binary.substr(0, slash + 1);
  const bool newer = tools.disk->info(directory + "etcdutl").has_value();
  auto restored =
      managed_etcd::restore(*tools.disk, *tools.clock, *tools.random, std::move(place.place), std::move(place.etcd),
                            directory + (newer ? "etcdutl" : "etcdctl"), file, begin);
  if (!restored) {
    // Restore the previous identity, so that the operator can retry or return to the old cluster.
    HANSA_RETURN_IF_ERROR(node::write_identity(*tools.disk, config.storage.root, before));
    return std::move(restored).error();
  }
  auto made = *std::move(restored);
  if (!before.boot.empty()) {
    made.notes.push_back("This machine has the new member id " + place.identity.node + "; it was " + before.node +
                         ". Pushes wait for the old id as long as `hansa cluster status` lists it. Remove it with "
                         "`hansa cluster forget " +
                         before.node + "`.");
  }
  return std::move(made.notes);
}

Result<std::vector<std::string>> recover_cluster(const config::Config& config, Consent consent) {
  Tools tools;
  HANSA_TRY(auto place, place_of(tools, config));
  const auto view = view_of(tools, config, 0);
  const bool needs_choice = !consent.suspend_credentials && (!view || view->grants_access);
  if (!consent.discard_newer || needs_choice) return recovery_needs_consent(view);
  // The etcd data may have a grant that the view lacks.
  const bool suspend = consent.suspend_credentials.value_or(true);
  const auto cluster_id = [&] {
    const auto directory = pki::read_cluster_directory(*tools.disk, config.storage.root);
    return directory && *directory ? (*directory)->cluster : std::string();
  };
  const std::string old_cluster = cluster_id();
  // A failure leaves the note of an earlier restore or recovery in place, and shows that there is one.
  const auto leave_note = [](bool) -> Result<void> { return make_error(ErrorCode::exists, "the note is pending"); };
  const bool was_noted = !bootstrap::end_logins_of_restore(*tools.disk, config.storage.root, leave_note);
  HANSA_RETURN_IF_ERROR(bootstrap::note_restored_logins(*tools.disk, config.storage.root, suspend));
  io::asio::EventLoops loops(1);
  Result<managed_etcd::NewCluster> made = make_error(ErrorCode::internal, "the recovery did not run");
  {
    meta::etcd::GrpcRuntime runtime;
    managed_etcd::RecoverPorts ports{
        .disk = *tools.disk,
        .clock = *tools.clock,
        .random = *tools.random,
        .channels = runtime.maintenance(),
        .progress = [](const std::string& line) { std::fprintf(stderr, "%s\n", line.c_str()); }};
    made = server::wait_for_result(
        loops.executor(0), managed_etcd::recover(std::move(ports), std::move(place.place), std::move(place.etcd)));
  }
  loops.stop();
  if (!made) {
    if (was_noted || cluster_id() != old_cluster) return std::move(made).error();
    // This member may return to the old cluster, whose access must stay as it is.
    HANSA_RETURN_IF_ERROR(
        bootstrap::end_logins_of_restore(*tools.disk, config.storage.root, [](bool) { return Result<void>{}; }));
    return std::move(made).error();
  }
  if (consent.suspend_credentials) made->notes.push_back(restored_access_note(suspend));
  return made->notes;
}

std::string restored_access_note(bool suspended) {
  return std::string(
             "Users must log in again. Local users, roles, public namespaces, robots, API keys, cache nodes and "
             "trusted keys ") +
         (suspended ? "are suspended. Once a node runs, review them with `hansa suspended list CONFIG`, repeat the "
                      "later revocations, and run `hansa suspended resume --all CONFIG`, or resume them in parts."
                    : "that were revoked since are valid again, and so are old passwords.") +
         " Namespaces, rules and releases of names that were made since are lost; repeat them before clients connect.";
}

}  // namespace hansa::cli
