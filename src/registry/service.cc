#include "registry/service.h"

#include <algorithm>

#include "registry/blob_service.h"
#include "registry/list_service.h"
#include "registry/manifest_service.h"
#include "registry/upload/staging_space.h"
#include "registry/upload/upload_router.h"

namespace hansa::registry {
namespace {

using OptionalCluster = std::optional<ClusterDependencies>;

SessionOptions session_options(const RegistryOptions& options, const OptionalCluster& cluster,
                               const UploadRelaying* relaying) {
  SessionOptions sessions{.secret = options.secret,
                          .node = {},
                          .max_open = options.max_uploads,
                          .max_open_per_client = options.max_uploads_per_client,
                          .max_bytes = options.max_upload_bytes,
                          .max_bytes_per_client = options.max_upload_bytes_per_client,
                          .idle_ticks = options.upload_idle_ticks,
                          .in_use = {}};
  if (cluster) sessions.node = cluster->members.self().value();
  if (relaying != nullptr) {
    sessions.in_use = [relaying](const std::string& id) {
      return relaying->replication.is_staging(id) || relaying->relays.is_staging(id);
    };
  }
  return sessions;
}

// The components that let another node continue an upload session.
struct SessionFailover {
  SessionFailover(const ClusterDependencies& cluster, const UploadRelaying& relaying, catalog::Catalog& catalog,
                  UploadSessions& sessions, Logger& log)
      : relays(relaying.relays),
        search({.peers = cluster.peers,
                .members = cluster.members,
                .heartbeats = cluster.heartbeats,
                .relays = relaying.relays,
                .blobs = relaying.blobs,
                .sessions = sessions,
                .boot_time = [&catalog] { return catalog.boot_time(); },
                .log = log}),
        handover({.peers = cluster.peers,
                  .members = cluster.members,
                  .heartbeats = cluster.heartbeats,
                  .relays = relaying.relays,
                  .blobs = relaying.blobs,
                  .sessions = sessions,
                  .search = search,
                  .log = log}) {}

  cluster::Relays& relays;
  SessionSearch search;
  SessionHandover handover;
};

std::optional<UploadRouter::Cluster> router_cluster(const OptionalCluster& cluster, catalog::Catalog& catalog) {
  if (!cluster) return std::nullopt;
  return UploadRouter::Cluster{
      .catalog = catalog, .peers = cluster->peers, .members = cluster->members, .heartbeats = cluster->heartbeats};
}

std::optional<UploadRouter::Failover> router_failover(SessionFailover* failover) {
  if (failover == nullptr) return std::nullopt;
  return UploadRouter::Failover{.relays = failover->relays, .search = failover->search, .handover = failover->handover};
}

// Owns the services and delegates to them. No method is a coroutine, so delegation allocates no frame.
class RegistryFacade final : public RegistryService {
 public:
  RegistryFacade(catalog::Catalog& catalog, BlobPlane& plane, io::Random& random, Logger& log,
                 const RegistryOptions& options, const OptionalCluster& cluster)
      : traits_(plane.traits()),
        reader_(catalog, options.max_staleness),
        loader_(plane, options.manifest_cache),
        deleter_(catalog, plane, loader_, log),
        pushes_(catalog),
        peer_lookup_(cluster ? std::make_unique<PeerManifestLookup>(catalog, reader_, cluster->peers, cluster->members)
                             : nullptr),
        manifests_({.catalog = catalog,
                    .plane = plane,
                    .reader = reader_,
                    .loader = loader_,
                    .deleter = deleter_,
                    .peer_lookup = peer_lookup_.get(),
                    .pulls = options.pulls,
                    .recent_pulls = options.recent_pulls,
                    .hooks = options.hooks}),
        blobs_({.catalog = catalog,
                .plane = plane,
                .reader = reader_,
                .deleter = deleter_,
                .pushes = pushes_,
                .random = random,
                .log = log,
                .hooks = options.hooks,
                .ticks_per_lease = options.ticks_per_lease},
               options.secret),
        lists_(catalog, reader_, loader_, /*cache_tag_pages=*/!reader_.is_remote()),
        sessions_({.catalog = catalog,
                   .plane = plane,
                   .relaying = traits_.relaying,
                   .space = space_,
                   .pushes = pushes_,
                   .hooks = options.hooks,
                   .random = random,
                   .log = log},
                  session_options(options, cluster, traits_.relaying)),
        space_(catalog, plane, sessions_, log),
        failover_(traits_.relaying != nullptr
                      ? std::make_unique<SessionFailover>(*cluster, *traits_.relaying, catalog, sessions_, log)
                      : nullptr),
        uploads_({.catalog = catalog,
                  .sessions = sessions_,
                  .plane = plane,
                  .search = failover_ ? &failover_->search : nullptr,
                  .writer = failover_ ? &traits_.relaying->replication.writer() : nullptr,
                  .log = log}),
        router_(uploads_, sessions_, router_cluster(cluster, catalog), router_failover(failover_.get())) {}

  io::Task<Result<ManifestHead>> head_manifest(auth::Access who, oci::RepositoryName repository,
                                               oci::Reference reference) override {
    return manifests_.head(std::move(who), std::move(repository), std::move(reference));
  }
  io::Task<Result<ManifestContent>> get_manifest(auth::Access who, oci::RepositoryName repository,
                                                 oci::Reference reference) override {
    return manifests_.get(std::move(who), std::move(repository), std::move(reference));
  }
  io::Task<Result<ManifestPushed>> put_manifest(auth::Access who, oci::RepositoryName repository,
                                                ManifestPush push) override {
    return manifests_.put(std::move(who), std::move(repository), std::move(push));
  }
  io::Task<Result<void>> delete_manifest(auth::Access who, oci::RepositoryName repository,
                                         oci::Reference reference) override {
    return manifests_.remove(std::move(who), std::move(repository), std::move(reference));
  }

  io::Task<Result<BlobHead>> head_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest) override {
    return blobs_.head(std::move(who), std::move(repository), std::move(digest));
  }
  io::Task<Result<BlobContent>> get_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                         BlobPull pull) override {
    return blobs_.get(std::move(who), std::move(repository), std::move(digest), std::move(pull));
  }
  io::Task<Result<void>> delete_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest) override {
    return blobs_.remove(std::move(who), std::move(repository), std::move(digest));
  }
  io::Task<Result<bool>> mount_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                    std::optional<oci::RepositoryName> from) override {
    return blobs_.mount(std::move(who), std::move(repository), std::move(digest), std::move(from));
  }
  io::Task<Result<void>> adopt_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                    std::string file) override {
    return blobs_.adopt(std::move(who), std::move(repository), std::move(digest), std::move(file));
  }

  io::Task<Result<UploadStatus>> begin_upload(auth::Access who, oci::RepositoryName repository,
                                              oci::Algorithm algorithm) override {
    return router_.begin(std::move(who), std::move(repository), algorithm);
  }
  io::Task<Result<void>> push_blob(auth::Access who, oci::RepositoryName repository, oci::Digest digest,
                                   io::ByteSource& body) override {
    return router_.push(std::move(who), std::move(repository), std::move(digest), body);
  }
  io::Task<Result<UploadStatus>> upload_status(auth::Access who, oci::RepositoryName repository,
                                               std::string session) override {
    return router_.status(std::move(who), std::move(repository), std::move(session));
  }
  io::Task<Result<UploadStatus>> append_upload(auth::Access who, oci::RepositoryName repository, std::string session,
                                               std::optional<ChunkRange> range, io::ByteSource& body) override {
    return router_.append(std::move(who), std::move(repository), std::move(session), range, body);
  }
  io::Task<Result<void>> finish_upload(auth::Access who, oci::RepositoryName repository, std::string session,
                                       std::optional<ChunkRange> range, io::ByteSource& body,
                                       oci::Digest digest) override {
    return router_.finish(std::move(who), std::move(repository), std::move(session), range, body, std::move(digest));
  }
  io::Task<Result<void>> cancel_upload(auth::Access who, oci::RepositoryName repository, std::string session) override {
    return router_.cancel(std::move(who), std::move(repository), std::move(session));
  }

  io::Task<Result<NameList>> list_tags(auth::Access who, oci::RepositoryName repository, Page page) override {
    return lists_.tags(std::move(who), std::move(repository), std::move(page));
  }
  io::Task<Result<NameList>> list_repositories(auth::Access who, Page page) override {
    return lists_.repositories(std::move(who), std::move(page));
  }
  io::Task<Result<ReferrerList>> list_referrers(auth::Access who, oci::RepositoryName repository, oci::Digest subject,
                                                std::vector<std::string> types, Page page) override {
    return lists_.referrers(std::move(who), std::move(repository), std::move(subject), std::move(types),
                            std::move(page));
  }

  io::Task<Result<std::size_t>> expire_uploads() override { return sessions_.expire(); }
  io::Task<Result<void>> commit_running_pushes() override { return pushes_.commit(); }
  io::Task<Result<void>> reclaim_uploads(bool disk_is_short) override { return space_.reclaim(disk_is_short); }
  io::Task<void> await_uploads(io::Duration limit) override {
    return sessions_.await_none_open(traits_.staging_survives_restart ? io::Duration::zero() : limit);
  }
  io::Task<Result<void>> close_uploads() override {
    return traits_.staging_survives_restart ? sessions_.persist() : sessions_.discard_all();
  }
  io::Task<std::set<std::string>> hand_over_uploads() override {
    HANSA_ASSERT(failover_ != nullptr, "hand_over_uploads() requires a plane that relays uploads");
    return failover_->handover.move_all();
  }
  std::size_t open_uploads() const override { return sessions_.open_count(); }
  UploadBytes upload_bytes() const override { return space_.bytes(); }
  UploadRefusals refused_uploads() const override { return sessions_.refusals(); }
  std::uint64_t stale_answers() const override { return reader_.stale_reads(); }
  void serve(cluster::PeerDispatch& dispatch) override {
    HANSA_ASSERT(peer_lookup_ != nullptr, "serve() requires a cluster");
    peer_lookup_->serve(dispatch);
    router_.serve(dispatch);
  }

 private:
  const PlaneTraits traits_;
  ConsistentReader reader_;
  ManifestLoader loader_;
  Deleter deleter_;
  catalog::RunningPushes pushes_;
  std::unique_ptr<PeerManifestLookup> peer_lookup_;  // Null without other nodes.
  ManifestService manifests_;
  BlobService blobs_;
  ListService lists_;
  UploadSessions sessions_;
  StagingSpace space_;
  std::unique_ptr<SessionFailover> failover_;  // Null unless the plane relays uploads.
  UploadService uploads_;
  UploadRouter router_;
};

}  // namespace

std::uint64_t upload_idle_ticks_for(io::Duration tick) {
  const auto ticks = static_cast<std::uint64_t>(std::chrono::hours(2) / tick);
  return std::clamp<std::uint64_t>(ticks, 2, max_upload_idle_ticks);
}

std::unique_ptr<RegistryService> make_registry(catalog::Catalog& catalog, BlobPlane& plane, io::Random& random,
                                               Logger& log, RegistryOptions options,
                                               std::optional<ClusterDependencies> cluster) {
  HANSA_ASSERT(cluster || plane.traits().relaying == nullptr, "a plane that relays uploads requires a cluster");
  return std::make_unique<RegistryFacade>(catalog, plane, random, log, options, cluster);
}

}  // namespace hansa::registry
