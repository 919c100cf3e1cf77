#include "cli/cluster_init.h"

#include <cstdio>

#include "cli/command_parts.h"
#include "io/asio/event_loops.h"
#include "io/asio/posix_disk.h"
#include "io/wait.h"
#include "managed_etcd/backup.h"
#include "managed_etcd/bootstrap.h"
#include "managed_etcd/process.h"
#include "meta/sqlite/store.h"
#include "pki/authority.h"
#include "pki/files.h"
#include "pki/join_token.h"
#include "server/cluster_bootstrap.h"
#include "server/data_directory.h"

namespace hansa::cli {
namespace {

constexpr std::size_t nonce_bytes = 16;
constexpr std::size_t secret_bytes = 32;
constexpr io::Duration etcd_start_timeout = std::chrono::seconds(15);
constexpr std::string_view prefix = "hansa/";

struct Tools {
  std::unique_ptr<io::Clock> clock = io::asio::real_clock();
  std::unique_ptr<io::Random> random = io::asio::real_random();
  std::unique_ptr<io::Disk> disk = io::asio::posix_disk();
  std::unique_ptr<server::ServerLog> log;
};

Result<void> write_certificates(Tools& tools, const config::Config& config, const std::string& node) {
  const auto paths = pki::cluster_paths(config.storage.root);
  HANSA_CHECK(tools.disk->make_directories(paths.directory));
  const io::WallTime now = tools.clock->wall();
  HANSA_TRY(const auto authority, pki::create_ca(now));
  HANSA_TRY(const std::string key, pki::make_key());
  HANSA_TRY(const std::string public_key, pki::public_key_of(key));
  HANSA_TRY(const auto chain,
            pki::issue_certificate(authority, {.node = node, .hosts = server::hosts_of(config)}, public_key, now));
  HANSA_CHECK(pki::replace_file(*tools.disk, paths.ca, authority.certificate, io::OpenMode::create));
  HANSA_CHECK(pki::replace_file(*tools.disk, paths.ca_key, authority.key, io::OpenMode::create_private));
  HANSA_CHECK(pki::replace_file(*tools.disk, paths.certificate, chain, io::OpenMode::create));
  return pki::replace_file(*tools.disk, paths.key, key, io::OpenMode::create_private);
}

// Data from an interrupted init is moved aside, because nothing refers to it.
Result<void> start_etcd(Tools& tools, managed_etcd::EtcdProcess& process, const node::Identity& identity,
                        const std::string& cluster) {
  HANSA_CHECK(process.stop(std::chrono::seconds(5)));
  HANSA_CHECK(tools.disk->make_directories(process.settings().data_dir));
  HANSA_CHECK(process.archive_data());
  HANSA_CHECK(managed_etcd::write_marker(*tools.disk, process.settings().data_dir,
                                         {.member = "", .disk = identity.disk, .cluster = cluster}));
  return process.start(managed_etcd::EtcdStart::bootstrap,
                       process.settings().name + "=" + managed_etcd::peer_url(process.settings()));
}

io::Task<void> await_etcd(meta::etcd::Channel* channel, io::Clock* clock, Result<void>* out) {
  const io::MonotonicTime began = clock->monotonic();
  while (true) {
    auto read = co_await channel->range({.key = std::string(prefix), .end = {}}, std::chrono::seconds(1));
    if (read) {
      *out = Result<void>{};
      co_return;
    }
    *out = std::move(read).error();
    if (clock->monotonic() - began > etcd_start_timeout) co_return;
    auto slept = co_await io::sleep_for(std::chrono::milliseconds(100));
    if (!slept) co_return;
  }
}

io::Task<void> copy(meta::MetadataStore* from, meta::etcd::Channel* to, Result<std::uint64_t>* out) {
  *out = co_await managed_etcd::copy_records(*from, *to, std::string(prefix));
}

Result<std::uint64_t> migrate_records(Tools& tools, const config::Config& config,
                                      const managed_etcd::EtcdSettings& etcd) {
  io::asio::EventLoops loops(1);
  Result<std::uint64_t> copied = std::uint64_t{0};
  {
    meta::etcd::GrpcRuntime runtime;
    meta::etcd::ChannelSettings settings;
    settings.endpoint = managed_etcd::client_url(etcd);
    settings.tls = meta::etcd::ClientTls{.ca = etcd.ca, .certificate = etcd.certificate, .key = etcd.key};
    HANSA_TRY(const auto channel, runtime.channels()(settings));
    Result<void> up;
    io::asio::run_and_wait(loops.executor(0), await_etcd(channel.get(), tools.clock.get(), &up));
    const std::string database = config.storage.root + "/hansa.db";
    const bool has_data = tools.disk->info(database).has_value();
    if (!up) {
      copied = std::move(up).error().with_context("etcd started but does not respond");
    } else if (has_data) {
      meta::sqlite::StoreOptions options;
      options.database.path = database;
      auto store = meta::sqlite::Store::open(*tools.disk, *tools.clock, *tools.log, std::move(options), {});
      if (store) {
        io::asio::run_and_wait(loops.executor(0), copy(store->get(), channel.get(), &copied));
        (*store)->close();
      } else {
        copied = std::move(store).error();
      }
    }
  }
  loops.stop();
  return copied;
}

Result<void> rename_database(io::Disk& disk, const std::string& root) {
  for (const char* end : {"-wal", "-shm", ""}) {
    const std::string path = root + "/hansa.db" + end;
    if (!disk.info(path)) continue;
    HANSA_CHECK(disk.rename(path, path + ".before-cluster"));
  }
  return disk.sync_directory(root);
}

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
  HANSA_CHECK(server::check_not_root(root));
  HANSA_CHECK(server::check_reserved_names(root));
  Tools tools;
  HANSA_TRY(tools.log, quiet_log(*tools.clock));
  HANSA_CHECK(tools.disk->make_directories(root));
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
  HANSA_TRY(const auto identity, node::prepare_identity(*tools.disk, *tools.random, root));
  const managed_etcd::EtcdSettings etcd = server::etcd_settings(config, identity.node);
  pki::ClusterDirectory directory;
  directory.cluster = tools.random->hex(nonce_bytes);
  directory.secret = tools.random->hex(secret_bytes);
  directory.managed = true;
  directory.endpoints = {managed_etcd::client_url(etcd)};
  directory.peers = {config.cluster.peer};
  HANSA_CHECK(write_certificates(tools, config, identity.node));
  managed_etcd::EtcdProcess process(*tools.disk, *tools.clock, etcd);
  HANSA_CHECK(start_etcd(tools, process, identity, directory.cluster));
  InitResult out;
  auto records = migrate_records(tools, config, etcd);
  if (!records) {
    static_cast<void>(process.stop(std::chrono::seconds(5)).has_value());
    return std::move(records).error().with_context("failed to create the cluster");
  }
  out.records = *records;
  HANSA_CHECK(pki::write_cluster_directory(*tools.disk, root, directory));
  HANSA_CHECK(rename_database(*tools.disk, root));
  const auto paths = pki::cluster_paths(root);
  HANSA_TRY(const auto ca, pki::read_file(*tools.disk, paths.ca));
  HANSA_TRY(const auto fingerprint, pki::ca_fingerprint(ca));
  out.join_url =
      pki::join_url(config.cluster.peer, pki::make_join_token(directory.secret, fingerprint, server::token_generation,
                                                              tools.clock->wall() + pki::join_token_lifetime));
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
      .root = config.storage.root, .node = identity.node, .disk = identity.disk, .hosts = server::hosts_of(config)};
  out.etcd = server::etcd_settings(config, identity.node);
  out.identity = std::move(identity);
}

Result<Place> place_of(Tools& tools, const config::Config& config) {
  HANSA_CHECK(server::check_not_root(config.storage.root));
  HANSA_TRY(tools.log, quiet_log(*tools.clock));
  HANSA_CHECK(tools.disk->make_directories(config.storage.root));
  Place out;
  auto lock = tools.disk->lock(config.storage.root);
  if (!lock) return std::move(lock).error().with_context("stop the server that uses this directory first");
  out.lock = std::move(*lock);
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

io::Task<void> recover_into(managed_etcd::RecoverPorts ports, managed_etcd::ClusterPlace place,
                            managed_etcd::EtcdSettings settings, Result<managed_etcd::NewCluster>* out) {
  *out = co_await managed_etcd::recover(std::move(ports), std::move(place), std::move(settings));
}

}  // namespace

Result<std::vector<std::string>> restore_cluster(const config::Config& config, const std::string& file) {
  Tools tools;
  HANSA_TRY(auto place, place_of(tools, config));
  HANSA_CHECK(server::check_no_local_images(*tools.disk, *tools.clock, *tools.log, config.storage.root));
  HANSA_CHECK(managed_etcd::check_restore(*tools.disk, *tools.clock, config.storage.root, place.etcd, file));
  const node::Identity before = place.identity;
  const node::Identity fresh = new_member(*tools.random);
  take_identity(place, config, fresh);
  const auto begin = [&] { return node::write_identity(*tools.disk, config.storage.root, fresh); };
  // The restore tool is next to the etcd binary. It is etcdutl since etcd 3.5 and etcdctl before.
  const auto slash = place.etcd.binary.rfind('/');
  const std::string directory = slash == std::string::npos ? "" : place.etcd.binary.substr(0, slash + 1);
  const bool newer = tools.disk->info(directory + "etcdutl").has_value();
  auto restored =
      managed_etcd::restore(*tools.disk, *tools.clock, *tools.random, std::move(place.place), std::move(place.etcd),
                            directory + (newer ? "etcdutl" : "etcdctl"), file, begin);
  if (!restored) {
    // Restore the previous identity, so that the operator can retry or return to the old cluster.
    HANSA_CHECK(node::write_identity(*tools.disk, config.storage.root, before));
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

Result<std::vector<std::string>> recover_cluster(const config::Config& config) {
  Tools tools;
  HANSA_TRY(auto place, place_of(tools, config));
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
    io::asio::run_and_wait(loops.executor(0),
                           recover_into(std::move(ports), std::move(place.place), std::move(place.etcd), &made));
  }
  loops.stop();
  if (!made) return std::move(made).error();
  return made->notes;
}

}  // namespace hansa::cli
