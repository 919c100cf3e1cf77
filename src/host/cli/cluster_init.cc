#include "host/cli/cluster_init.h"

#include <fmt/core.h>

#include <cstdio>

#include "base/io/asio/event_loops.h"
#include "base/io/asio/posix_disk.h"
#include "cluster/join/join_token.h"
#include "cluster/managed_etcd/recover.h"
#include "host/bootstrap/cluster_bootstrap.h"
#include "host/bootstrap/cluster_creation.h"
#include "host/bootstrap/last_contact.h"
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
std::optional<bootstrap::ViewSummary> summary_of(meta::sqlite::Replica* view, std::uint64_t since_revision) {
  if (view == nullptr) return std::nullopt;
  const auto summary = bootstrap::summarize_view(*view, since_revision);
  return summary ? std::optional(*summary) : std::nullopt;
}

std::string advice_if_paired(const std::optional<bootstrap::ViewSummary>& view) {
  return paired_site_advice(view ? std::optional(view->is_paired) : std::nullopt);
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
                        "less, and so does `hansa restore` of a newer backup.\n" +
                        advice_if_paired(view) + "To continue, add --discard-newer. " + credentials_question);
}

// Says how far the member's data reaches. `contact` is the last revision that it has recorded outside its view, or 0.
std::string describe_survivor(const std::optional<managed_etcd::RaftPosition>& log,
                              const std::optional<bootstrap::ViewSummary>& view, std::uint64_t contact) {
  std::string text = log ? fmt::format("This voter's log ends at term {}, entry {}.", log->term, log->index)
                         : "An interrupted recovery has saved this member's data, and must be finished.";
  if (view) text += fmt::format(" Its view has the metadata up to revision {}", view->revision);
  if (view && view->last_push_ms != 0)
    text += ", and its newest tag is from " +
            cloud::format_rfc3339(io::WallTime(std::chrono::milliseconds(view->last_push_ms)));
  if (view) text += ". A recovery keeps everything in the log and in the view.";
  if (log && !view) text += " Its view is missing or damaged.";
  if (log && log->ignored_bytes != 0) {
    text += fmt::format(
        " Warning: the log has {} further bytes that cannot be read. After a crash they are usually one write that was "
        "never acknowledged. If the disk is damaged, they may be acknowledged changes, which would be lost.",
        log->ignored_bytes);
  }
  if (log && contact > (view ? view->revision : 0)) {
    text += fmt::format(
        " This member had seen revision {}, which its view no longer has. The changes up to that revision would be "
        "lost unless the log has them.",
        contact);
  }
  return text;
}

// A member without usable data of etcd may still have the newest state of all survivors.
Error with_advice_on_view(Error refusal, Tools& tools, const std::string& root) {
  if (refusal.code != ErrorCode::precondition) return refusal;
  if (const auto view = bootstrap::open_stopped_view(*tools.disk, *tools.clock, *tools.log, root)) {
    refusal.message += fmt::format(
        ".\nThis member's view has the metadata up to revision {}. If no surviving voter has reached that revision, "
        "save the view with `hansa backup --from-view DESTINATION CONFIG`, and restore that backup",
        view->position().revision);
  }
  return refusal;
}

bool is_outdated(Tools& tools, const Place& place) {
  const auto marker = managed_etcd::read_marker(*tools.disk, place.etcd.data_dir).value_or(std::nullopt);
  return (marker && marker->disk != place.place.disk) ||
         managed_etcd::EtcdProcess(*tools.disk, *tools.clock, place.etcd).is_retired();
}

Error recovery_needs_consent(const std::string& survivor) {
  return make_error(
      ErrorCode::precondition,
      fmt::format(
          "nothing was changed.\n{}\nWhatever the other voters acknowledged without this one would be lost. If "
          "they are only stopped, start them instead. If they then wait, for example because the machines were "
          "restored from copies of different ages, `hansa cluster status` names the voter with the newest data. "
          "Or run this command on each "
          "surviving voter, and choose the one with the highest term, and among those the highest entry. If the "
          "current disks of a majority have survived, that voter has every acknowledged change. If not, run it on the "
          "other "
          "members too, whose views may be newer.\nTo continue, add --discard-newer. {}",
          survivor, credentials_question));
}

void print_recovery_step(const std::string& line) {
  std::fprintf(stderr, "%s\n", line.c_str());
}

// Returns the instructions that are the same for both sources.
Result<std::vector<std::string>> run_recovery(Tools& tools, const Place& place, managed_etcd::RecoverySource source,
                                              std::function<Result<void>()> on_install) {
  io::asio::EventLoops loops(1);
  meta::etcd::GrpcRuntime runtime;
  managed_etcd::RecoverPorts ports{.disk = *tools.disk,
                                   .clock = *tools.clock,
                                   .random = *tools.random,
                                   .channels = runtime.channels(),
                                   .maintenance = runtime.maintenance(),
                                   .progress = print_recovery_step,
                                   .on_install = std::move(on_install)};
  HANSA_RETURN_IF_ERROR(server::wait_for_result(
      loops.executor(0), managed_etcd::recover(std::move(ports), place.place, place.etcd, std::move(source))));
  return std::vector<std::string>{
      "This machine is now the only voter of a new cluster. Start it with `hansa serve CONFIG`.",
      "Make sure that no other voter of the old cluster starts again unchanged. This includes its etcd, which keeps "
      "running without hansa. Two old voters would continue as the old cluster, and the writes that they acknowledge "
      "would be missing from this one.",
      "On each other member, stop hansa and its etcd (the process id is the first number in etcd.pid in the etcd "
      "directory), move <root>/cluster and the etcd directory away, and start it with a new join URL, or with "
      "cluster.discovery. Run `hansa cluster forget` for those that will not return.",
      "A member that has seen changes which the new cluster lacks raises the alarm `rewound`, and lists them in "
      "<root>/lost-changes-N.txt. Repeat them, and run `hansa cluster clear-alarm`."};
}

}  // namespace

Result<std::vector<std::string>> restore_cluster(const config::Config& config, const std::string& file,
                                                 Consent consent) {
  const std::string& root = config.storage.root;
  Tools tools;
  HANSA_TRY(auto place, place_of(tools, config));
  HANSA_RETURN_IF_ERROR(server::check_no_local_images(*tools.disk, *tools.clock, *tools.log, root));
  HANSA_TRY(const auto snapshot,
            managed_etcd::check_snapshot_source(*tools.disk, *tools.clock, root, place.etcd, file));
  if (!consent.discard_newer || !consent.suspend_credentials) {
    const auto view = bootstrap::open_stopped_view(*tools.disk, *tools.clock, *tools.log, root);
    return snapshot_needs_consent(snapshot, summary_of(view.get(), snapshot.revision));
  }
  const node::Identity before = place.identity;
  take_identity(place, config, new_member(*tools.random));
  const auto on_install = [&]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(bootstrap::note_restored_logins(*tools.disk, root, *consent.suspend_credentials));
    return node::write_identity(*tools.disk, root, place.identity);
  };
  HANSA_TRY(auto notes, run_recovery(tools, place, {.snapshot = file}, on_install));
  notes.insert(
      notes.begin(),
      {fmt::format("Restored the metadata at revision {} of cluster {}; changes that were acknowledged later are lost.",
                   snapshot.revision, snapshot.cluster),
       "A snapshot does not contain blobs. Copy the blobs directory of a former member to this node, or let "
       "former members join with theirs. With a number of replicas, each has only a share of the blobs, so "
       "keep the directories of all of them."});
  if (*consent.suspend_credentials) notes.front().insert(0, paired_site_advice(std::nullopt));
  if (!before.boot.empty()) {
    notes.push_back("This machine has the new member id " + place.identity.node + "; it was " + before.node +
                    ". Pushes wait for the old id as long as `hansa cluster status` lists it. Remove it with "
                    "`hansa cluster forget " +
                    before.node + "`.");
  }
  return notes;
}

Result<std::vector<std::string>> recover_cluster(const config::Config& config, Consent consent) {
  const std::string& root = config.storage.root;
  Tools tools;
  HANSA_TRY(auto place, place_of(tools, config));
  const auto checked = managed_etcd::check_voter_source(*tools.disk, *tools.clock, place.place, place.etcd);
  if (!checked) return with_advice_on_view(checked.error(), tools, root);
  const std::optional<managed_etcd::RaftPosition>& log = *checked;
  auto view = bootstrap::open_stopped_view(*tools.disk, *tools.clock, *tools.log, root);
  const auto summary = summary_of(view.get(), 0);
  const bool needs_choice = !consent.suspend_credentials && (!summary || summary->grants_access);
  const auto contact = bootstrap::read_last_contact(*tools.disk, root);
  std::string survivor = advice_if_paired(summary) + describe_survivor(log, summary, contact ? contact->revision : 0);
  if (log && is_outdated(tools, place)) {
    survivor +=
        " Warning: this voter's data is known to be outdated, so it does not vote. Use it only if no newer data is "
        "left.";
  }
  if (!consent.discard_newer || needs_choice) return recovery_needs_consent(survivor);
  print_recovery_step(survivor);
  managed_etcd::RecoverySource source;
  if (summary) {
    source.view_origin = view->position().origin;
    source.view = [&view]() -> Result<std::unique_ptr<meta::Snapshot>> {
      HANSA_TRY(auto snapshot, view->read());
      return std::unique_ptr<meta::Snapshot>(std::move(snapshot));
    };
  }
  const bool suspend = consent.suspend_credentials.value_or(true);  // etcd may have a grant that the view lacks.
  const auto on_install = [&]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(bootstrap::note_restored_logins(*tools.disk, root, suspend));
    // The new cluster has all commits of the view, which would raise a false alarm because of its old cluster id.
    view.reset();
    return bootstrap::remove_view(*tools.disk, root);
  };
  HANSA_TRY(auto notes, run_recovery(tools, place, std::move(source), on_install));
  notes.push_back("The former data of etcd is in " + place.etcd.data_dir +
                  "/member.old-N; remove it once the cluster works.");
  if (consent.suspend_credentials) notes.push_back(restored_access_note(suspend));
  return notes;
}

std::string paired_site_advice(std::optional<bool> is_paired) {
  if (is_paired == false) return {};
  return fmt::format(
      "{}, its standbys copy the effect of --credentials suspend when it starts, and then refuse logins and pulls "
      "until "
      "you resume the access. To keep them serving, run `hansa sites promote --force` at a standby before you start "
      "this site. That fences this site, and `hansa sites rejoin` replaces its access, so --credentials keep is then "
      "enough.\n",
      is_paired ? "This site is paired. If it is the primary" : "If this registry is the primary of paired sites");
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
