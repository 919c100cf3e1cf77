#include "host/node/disk_node.h"

#include <algorithm>

#include "base/io/wait.h"
#include "catalog/plan/format_plan.h"
#include "catalog/records/member_records.h"
#include "cluster/placement/placement_service.h"
#include "host/node/health_checks.h"
#include "host/node/view_exchange.h"
#include "registry/plane/local_disk.h"
#include "store/blob/disk/write_space.h"

namespace hansa::node {
namespace {

constexpr io::Duration alive_ttl = std::chrono::seconds(2);

// etcd defragments its database by writing a copy of it.
std::function<std::uint64_t()> defragmentation_space(const Options& options, meta::etcd::Store* store) {
  if (!options.cluster || !options.cluster->voters) return nullptr;
  return [store] { return store->health().db_size; };
}

}  // namespace

Result<void> DiskNode::open_root() {
  HANSA_RETURN_IF_ERROR(directory_.lock());
  HANSA_TRY(auto known, read_identity(ports_.disk, options_.root));
  has_identity_ = known.has_value();
  identity_ = known ? std::move(*known) : make_identity(ports_.random);
  return {};
}

Result<void> DiskNode::open_metadata() {
  if (options_.cluster) return open_etcd_store();
  meta::sqlite::StoreOptions options;
  options.database.path = options_.root + "/hansa.db";
  options.on_own_thread = options_.on_metadata_thread;
  options.own_thread = options_.own_metadata_thread;
  options.history_bytes = options_.history_bytes;
  HANSA_TRY(sqlite_store_, meta::sqlite::Store::open(directory_.metadata_disk(), ports_.clock, ports_.log,
                                                     std::move(options), {&view_}));
  HANSA_TRY(catalog_, catalog::Catalog::open(*sqlite_store_, view_, ports_.clock, ports_.random, ports_.log));
  return check_metadata_format();
}

// Only opens the view. await_metadata() opens the catalog once the store is ready.
Result<void> DiskNode::open_etcd_store() {
  ViewExchange::remove_leftovers(ports_.disk, options_.root);
  HANSA_ASSERT(ports_.peers != nullptr, "a cluster member needs a peer network");
  meta::etcd::StoreOptions options = etcd_options();
  options.members = [this] { return members_known_.load(); };
  view_fetch_ = std::make_unique<ViewFetch>(ports_.disk, ports_.log, *ports_.peers, ports_.peer_directory,
                                            identity_.node, options_.root);
  options.peer_view = [fetch = view_fetch_.get()](std::unique_ptr<meta::sqlite::ReadTransaction> stale) {
    return fetch->fetch(std::move(stale));
  };
  HANSA_TRY(etcd_store_, meta::etcd::Store::open(directory_.metadata_disk(), ports_.clock, ports_.random, ports_.log,
                                                 ports_.executor, ports_.channels, std::move(options), {&view_}));
  return {};
}

io::Task<Result<void>> DiskNode::await_metadata() {
  if (!etcd_store_) co_return {};
  HANSA_CO_RETURN_IF_ERROR(co_await open_catalog(*etcd_store_));
  HANSA_CO_RETURN_IF_ERROR(co_await await_writable_store());
  if (options_.cluster->admit) HANSA_CO_RETURN_IF_ERROR(co_await options_.cluster->admit());
  co_return {};
}

catalog::NodeRecord DiskNode::self() const {
  catalog::NodeRecord record = node_record();
  record.disk = identity_.disk;
  record.boot = identity_.next;
  return record;
}

// Checks that the data directory and the catalog belong together, and sets identity_ to what this start will register.
Result<void> DiskNode::check_identity() {
  HANSA_TRY(auto view, catalog_->snapshot());
  HANSA_TRY(const auto on_bucket, view.mod_of(catalog::bucket_cluster_key));
  if (on_bucket != 0) {
    return make_error(ErrorCode::invalid, Subject::config,
                      "the metadata belongs to a cluster that stores its blobs in a bucket; add its "
                      "storage.storageDriver, or use another cluster.metadata.etcd.prefix");
  }
  HANSA_TRY(const auto layout, view.layout());
  // A new catalog would reference none of the existing blobs, so garbage collection would delete them all.
  if (!layout && !identity_.boot.empty()) {
    return etcd_store_ ? lost_metadata(options_.cluster->prefix) : lost_database(options_.root);
  }
  if (!layout) HANSA_RETURN_IF_ERROR(directory_.check_new());
  if (layout && !has_identity_ && !etcd_store_) {
    if (layout->record.members.size() != 1) {
      return make_error(
          ErrorCode::corrupt, Subject::file,
          options_.root +
              "/disk.json is missing, and it is the only record of which member this is; restore it from a backup");
    }
    identity_.node = layout->record.members.front();
  }
  HANSA_TRY(const auto before, view.node(identity_.node));
  HANSA_TRY(const auto watermark, view.watermark(identity_.node));
  if (before && !is_same_disk(identity_, before->record, watermark ? &watermark->record : nullptr)) {
    ports_.log.warn(
        "the data directory differs from the one this node last used, probably because it was restored or copied; "
        "verifying all blobs",
        {{"path", options_.root}});
    identity_.disk = ports_.random.hex(16);
    identity_.unchecked = true;
  }
  check_files_ = identity_.unchecked;
  const bool is_new =
      !before || before->record.disk != identity_.disk || before->record.state == catalog::NodeState::gone;
  identity_.filling = etcd_store_ && options_.check_health && (identity_.filling || is_new);
  if (before && before->record.disk == identity_.disk) identity_.boot = before->record.boot;
  if (!cluster_) identity_.next = ports_.random.hex(16);  // A start without a quorum checks twice.
  return {};
}

io::Task<Result<void>> DiskNode::store_identity(std::int64_t measured_ms) {
  auto check_directory = [this] { return directory_.check(); };
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::sync, std::move(check_directory)));
  // With the registry's format in disk.json, an older version stops before it opens a database or starts etcd.
  if (auto view = catalog_->snapshot()) {
    identity_.format = std::max(identity_.format, catalog::format_of(*view).value_or(catalog::first_format));
  }
  Identity stored = identity_;
  stored.measured_ms = measured_ms;
  co_return co_await identity_file_.write(std::move(stored));
}

// Persists the sequence number before the watermark is published. A restored copy of the disk then has a lower number
// than the cluster, which reveals it.
io::Task<Result<std::uint64_t>> DiskNode::next_watermark_number() {
  ++identity_.marks;
  HANSA_CO_RETURN_IF_ERROR(co_await store_identity(0));
  co_return identity_.marks;
}

// Creates the catalog on the first start, and registers this start and this disk (H4). The node issues receipts only
// afterwards.
io::Task<Result<void>> DiskNode::commit_registration() {
  // Resets the stored GC tick progress, so that it is not counted again after a crash.
  HANSA_CO_RETURN_IF_ERROR(co_await store_identity(0));
  HANSA_CO_RETURN_IF_ERROR(co_await submit_start());
  identity_.boot = identity_.next;
  HANSA_CO_TRY(const auto registered, catalog_->read(&catalog::Snapshot::node, identity_.node));
  if (registered) identity_.at = registered->mod;
  // The file already identifies this start by `next`, as it would after a crash at this point.
  const auto stored = co_await store_identity(0);
  co_return !stored && stored.error().code == ErrorCode::out_of_space ? Result<void>() : stored;
}

Result<void> DiskNode::open_cluster_runtime() {
  HANSA_TRY(cluster_, ClusterRuntime::open({.ports = ports_,
                                            .options = options_,
                                            .store = *etcd_store_,
                                            .catalog = *catalog_,
                                            .identity = identity_,
                                            .next_watermark_number = [this] { return next_watermark_number(); },
                                            .files_verified = [this] { return !check_files_; },
                                            .may_delete = [this] { return may_delete_blobs(); },
                                            .members_known = members_known_}));
  return {};
}

io::Task<Result<void>> DiskNode::submit_start() {
  const io::Duration length = maintenance::tick_length(maintenance_options());
  const std::uint64_t replicas = options_.cluster ? options_.cluster->replicas : catalog::all_replicas;
  const Result<void> may_create = options_.cluster ? options_.cluster->may_create : Result<void>();
  catalog::Planner bootstrap = [id = identity_.node, record = self(), length, replicas,
                                may_create](const catalog::Planning& planning) -> Result<catalog::Plan> {
    HANSA_TRY(catalog::Plan plan, plan_bootstrap(planning, id, record, length, replicas));
    HANSA_RETURN_IF_ERROR(may_create);
    return plan;
  };
  auto bootstrapped = co_await catalog_->submit(std::move(bootstrap));
  if (!bootstrapped && bootstrapped.error().code != ErrorCode::exists) co_return bootstrapped.error();
  if (bootstrapped) ports_.log.info("created a new registry", {{"path", options_.root}});
  if (etcd_store_) {
    if (!cluster_) HANSA_CO_RETURN_IF_ERROR(open_cluster_runtime());
    co_return co_await cluster_->register_node(self());
  }
  HANSA_CO_TRY(alive_, co_await store().lease(alive_ttl));
  catalog::Planner start = [id = identity_.node, record = self(),
                            lease = alive_->id()](const catalog::Planning& planning) {
    return plan_node_start(planning, id, record, lease);
  };
  HANSA_CO_RETURN_IF_ERROR(co_await catalog_->submit(std::move(start)));
  co_return {};
}

std::uint64_t DiskNode::headroom() const {
  return cluster_ && options_.cluster->voters ? managed_etcd_headroom : blob::disk::DiskStoreOptions().headroom;
}

Result<registry::DiskLevel> DiskNode::disk_level() const {
  HANSA_TRY(const io::DiskSpace space, ports_.disk.space(options_.root));
  const blob::disk::Headroom kept(ports_.disk, options_.root, headroom(),
                                  defragmentation_space(options_, etcd_store_.get()));
  const std::uint64_t reserved = kept.reserved(space.total);
  std::uint64_t min_free = cluster::effective_min_free(space, options_.cluster ? options_.cluster->min_free_space : 0);
  if (cluster_)
    min_free += min_free / 4;  // A member that was full counts as full up to here (cluster::is_disk_full()).
  return registry::DiskLevel{.total = space.total,
                             .available = space.available,
                             .reserved = reserved,
                             .min_free = std::max(min_free, reserved + blob::disk::write_margin)};
}

Result<void> DiskNode::open_blobs() {
  blob::disk::DiskStoreOptions options;
  options.root = options_.root;
  options.node = identity_.node;
  options.disk = identity_.disk;
  options.verify_every = options_.verify_every;
  options.open_blobs = options_.open_blobs;
  options.unchecked = check_files_;
  options.current_tick = [catalog = catalog_.get()] { return catalog->newest_tick(); };
  if (cluster_) options.max_quarantined = max_quarantined_in_cluster;
  options.headroom = headroom();
  options.further_headroom = defragmentation_space(options_, etcd_store_.get());
  options.on_corrupt = [this](const oci::Digest& digest) {
    ++corrupt_;
    cluster_ ? cluster_->note_lost(digest) : lost_.add(digest);
  };
  options.on_receipt = [this](const oci::Digest& digest) {
    if (evicted_files_) evicted_files_->note_receipt(digest);
    cluster_ ? cluster_->note_receipt(digest) : lost_.remove(digest);
  };
  options.request_space = std::bind_front(&registry::SpaceRequests::request, &space_);
  HANSA_TRY(blobs_,
            blob::disk::DiskBlobStore::open(ports_.disk, ports_.clock, ports_.random, ports_.log, std::move(options)));
  std::optional<registry::ClusterDependencies> cluster;
  if (cluster_) {
    cluster_->attach_blobs(*blobs_, *blobs_, scope_);
    cluster.emplace(cluster_->registry_parts());
    plane_ = cluster_->make_plane(*catalog_, *blobs_);
  } else {
    plane_ = std::make_unique<registry::LocalDisk>(*catalog_, *blobs_, std::bind_front(&LostBlobs::add, &lost_));
  }
  HANSA_RETURN_IF_ERROR(open_read_leases(identity_.node, identity_.next, cluster));
  open_registry(identity_.node, identity_.next, std::move(cluster));
  components_->space = &space_;
  components_->evicted_files = &evicted_files_.emplace(registry::EvictedFiles::Dependencies{
      *catalog_, *blobs_, static_cast<registry::LocalDisk&>(*plane_), [this] { return may_delete_blobs(); }});
  return {};
}

bool DiskNode::may_delete_blobs() {
  return directory_.in_place() && (etcd_store_ == nullptr || etcd_store_->health().alarm.empty());
}

void DiskNode::create_maintenance() {
  maintenance::Ports ports{.catalog = *catalog_,
                           .storage = maintenance::DiskPorts{*blobs_, *blobs_},
                           .recent_pulls = recent_pulls_,
                           .clock = ports_.clock,
                           .log = ports_.log,
                           .expire_uploads = [registry = registry_.get()] { return registry->expire_uploads(); },
                           .may_sweep = [this] { return may_delete_blobs(); }};
  if (cluster_) cluster_->attach_maintenance(ports, *plane_);
  maintenance::Options options = maintenance_options();
  // In a cluster, other members advance the GC clock while this one is down.
  if (!cluster_) options.measured = std::chrono::milliseconds(identity_.measured_ms);
  ports.counters = counters_.get();
  maintenance_ = std::make_unique<maintenance::Maintenance>(std::move(ports), std::move(options));
  if (cluster_ && !options_.restoring) cluster_->run_for_pulls(scope_);
}

void DiskNode::run_jobs() {
  if (read_leases_) read_leases_->start();
  if (check_files_) scope_.spawn("check", check_files());
  if (options_.restoring) return;
  maintenance_->run(scope_);
  counters_->run(scope_);
  if (cluster_) cluster_->run(scope_);
  if (cluster_ || ports_.traffic == nullptr) return;
  traffic_ = std::make_unique<TrafficWatch>(ports_.clock, *ports_.traffic,
                                            TrafficWatch::Self{.id = identity_.node, .boot = identity_.boot}, nullptr);
  traffic_->run(scope_);
}

void DiskNode::start_health_checks() {
  watches_.emplace_back(ports_.log, problems::named("disk_full"), [this]() -> std::string {
    const auto level = disk_level();
    if (!level || level->total == 0) return "";
    const io::DiskSpace space{.total = level->total, .available = level->available};
    const bool is_full = cluster_ ? cluster_->repair().full : cluster::is_disk_full(space, 0, /*was_full=*/false);
    return is_full ? full_disk_problem(space, level->reserved) : "";
  });
  watches_.emplace_back(ports_.log, problems::named("lost_blobs"), [this] { return lost_.problem(*catalog_); });
  std::vector<cluster::HealthCheck> checks{
      disk_blobs_check(ports_, options_.root, headroom(), defragmentation_space(options_, etcd_store_.get()))};
  if (!cluster_) return start_health(nullptr, {}, std::move(checks));
  std::function<void()> on_filled;
  if (identity_.filling) on_filled = [this] { scope_.spawn("note the filled disk", note_filled()); };
  MemberHealth& member = cluster_->open_health(std::move(on_filled));
  member.add_checks(checks);
  start_health(etcd_store_.get(), member.peers(), std::move(checks));
}

io::Task<void> DiskNode::note_filled() {
  identity_.filling = false;
  const auto stored = co_await store_identity(0);
  if (!stored) ports_.log.warn("failed to write disk.json", {{"error", stored.error().message}});
}

// Verifies all blobs of an unrecognized disk. Until this is done the node claims no replicas, and a restart starts
// over.
io::Task<void> DiskNode::check_files() {
  constexpr std::uint64_t rate = 200 * MiB;
  constexpr io::Duration pause = std::chrono::seconds(10);
  // Used when a scrub has finished but could not list some directories.
  constexpr io::Duration long_pause = std::chrono::hours(1);
  while (check_files_) {
    auto report = co_await maintenance_->scrubber().scrub(nullptr, rate);
    if (report && report->unlisted == 0) {
      ports_.log.info(
          "verified all blobs in the data directory",
          {{"blobs", report->checked}, {"corrupt", report->corrupt.size()}, {"unreadable", report->unreadable.size()}});
      identity_.unchecked = false;
      blobs_->mark_all_verified();
      check_files_ = false;
      auto stored = co_await store_identity(0);
      if (!stored) ports_.log.warn("failed to write disk.json", {{"error", stored.error().message}});
      co_return;
    }
    if (!report && report.error().code == ErrorCode::cancelled) co_return;
    ports_.log.warn("failed to verify all blobs in the data directory; retrying",
                    {{"error", report ? "some blob directories could not be listed" : report.error().message}});
    const io::Duration delay = report ? long_pause : pause;
    auto slept = co_await io::sleep_for(delay);
    if (!slept) co_return;
  }
}

io::Task<Result<void>> DiskNode::open() {
  auto open_files = [this]() -> Result<void> {
    HANSA_RETURN_IF_ERROR(open_root());
    return open_metadata();
  };
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::metadata, std::move(open_files)));
  bool resumed = false;
  const StartStep read_metadata = [&]() -> io::Task<Result<void>> {
    HANSA_CO_TRY(resumed, co_await resume_without_writes());
    if (resumed) co_return {};
    HANSA_CO_RETURN_IF_ERROR(co_await await_metadata());
    HANSA_CO_RETURN_IF_ERROR(check_no_restore());
    co_return check_identity();
  };
  HANSA_CO_RETURN_IF_ERROR(co_await run_start_step(read_metadata));
  if (!resumed) {
    if (auto registered = co_await run_start_step([this] { return commit_registration(); }); !registered) {
      HANSA_CO_RETURN_IF_ERROR(defer_registration(std::move(registered).error()));
      resumed = true;
    }
  }
  auto open_stores = [this] { return open_blobs(); };
  HANSA_CO_RETURN_IF_ERROR(co_await io::blocking(io::Pool::metadata, std::move(open_stores)));
  make_parts();
  if (cluster_) cluster_->serve(*registry_, peer_verbs());
  create_maintenance();
  if (resumed) {
    scope_.spawn("register after the outage", register_after_outage());
  } else {
    run_jobs();
  }
  if (options_.reserve > 0 || options_.displaced) scope_.spawn("watch data directory", directory_.watch());
  HANSA_CO_RETURN_IF_ERROR(co_await start_parts());
  start_health_checks();
  running_ = true;
  co_return {};
}

io::Task<void> DiskNode::stop() {
  running_ = false;
  // A clean shutdown writes and removes files by path. If the directory was replaced, the server exits here.
  auto check_directory = [this] { return directory_.in_place(); };
  co_await io::blocking(io::Pool::metadata, std::move(check_directory));
  if (read_leases_) co_await read_leases_->stop();
  if (cluster_) cluster_->end();
  co_await end_work();
  if (maintenance_) {
    const auto measured =
        std::chrono::duration_cast<std::chrono::milliseconds>(maintenance_->gc_clock().elapsed_in_tick());
    auto written = co_await store_identity(measured.count());
    if (!written) ports_.log.warn("failed to write disk.json", {{"error", written.error().message}});
  }
  auto close = [this] {
    // Task leaderships and the liveness lease must be released while the store is still open.
    close_registry();
    alive_.reset();
    cluster_.reset();
    blobs_.reset();
    catalog_.reset();
    if (!sqlite_store_) return;
    sqlite_store_->close();
    sqlite_store_.reset();
    directory_.leave_empty_log();
  };
  co_await io::blocking(io::Pool::metadata, std::move(close));
  if (etcd_store_) co_await etcd_store_->close();
  etcd_store_.reset();
  co_await close_parts();
  directory_.unlock();
}

io::Task<Result<std::string>> DiskNode::cluster_operation(Operation operation) {
  if (operation.kind == Operation::Kind::raise_format) co_return co_await raise_format();
  if (operation.kind == Operation::Kind::checkpoint) {
    co_return make_error(ErrorCode::unsupported, Subject::request,
                         "this command applies only to nodes on a bucket, whose metadata is a commit log");
  }
  if (cluster_) co_return co_await cluster_->operate(std::move(operation));
  co_return not_in_a_cluster();
}

}  // namespace hansa::node
