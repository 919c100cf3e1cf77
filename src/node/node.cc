#include "node/node.h"

#include <algorithm>

#include "io/wait.h"
#include "node/backup.h"
#include "node/real_node.h"
#include "node/view_exchange.h"

namespace hansa::node {
namespace {

constexpr std::string_view software_version = "0.1.0";
constexpr io::Duration alive_ttl = std::chrono::seconds(2);

}  // namespace

Result<void> RealNode::open_root() {
  HANSA_CHECK(directory_.lock());
  HANSA_TRY(auto known, read_identity(ports_.disk, options_.root));
  has_identity_ = known.has_value();
  identity_ = known ? std::move(*known) : make_identity(ports_.random);
  return {};
}

Result<void> RealNode::open_metadata() {
  if (options_.cluster) return open_shared();
  meta::sqlite::StoreOptions options;
  options.database.path = options_.root + "/hansa.db";
  options.on_own_thread = options_.on_metadata_thread;
  options.own_thread = options_.own_metadata_thread;
  options.history_bytes = options_.history_bytes;
  HANSA_TRY(single_, meta::sqlite::Store::open(ports_.disk, ports_.clock, ports_.log, std::move(options), {&view_}));
  HANSA_TRY(catalog_, catalog::Catalog::open(*single_, view_, ports_.clock, ports_.random, ports_.log));
  return {};
}

// The view is open after it; follow() of the catalog begins once the store is ready.
Result<void> RealNode::open_shared() {
  const ClusterOptions& cluster = *options_.cluster;
  ViewExchange::remove_leftovers(ports_.disk, options_.root);
  HANSA_ASSERT(ports_.peers != nullptr && ports_.channels, "a member of a cluster has peers and a way to etcd");
  meta::etcd::StoreOptions options;
  options.endpoints = cluster.endpoints;
  options.prefix = cluster.prefix;
  options.quota_bytes = cluster.quota;
  options.view.path = options_.root + "/view.db";
  options.own_thread = options_.own_metadata_thread;
  options.history_bytes = options_.history_bytes;
  options.members = [this] { return members_known_.load(); };
  view_fetch_ = std::make_unique<ViewFetch>(ports_.disk, ports_.log, *ports_.peers, ports_.peer_directory, identity_.node,
                                            options_.root);
  options.peer_view = [fetch = view_fetch_.get()](std::unique_ptr<meta::sqlite::ReadTransaction> stale) {
    return fetch->fetch(std::move(stale));
  };
  HANSA_TRY(shared_, meta::etcd::Store::open(ports_.disk, ports_.clock, ports_.random, ports_.log, ports_.executor,
                                             ports_.channels, std::move(options), {&view_}));
  return {};
}

io::Task<Result<void>> RealNode::await_metadata() {
  if (!shared_) co_return Result<void>{};
  HANSA_CO_CHECK(co_await shared_->ready());
  catalog::Catalog::Read read = [store = shared_.get()] { return store->read(); };
  HANSA_CO_TRY(catalog_,
               catalog::Catalog::open(*shared_, std::move(read), view_, ports_.clock, ports_.random, ports_.log));
  co_return Result<void>{};
}

catalog::NodeRecord RealNode::self() const {
  catalog::NodeRecord record;
  record.disk = identity_.disk;
  record.boot = identity_.next;
  record.version = software_version;
  if (options_.cluster) {
    record.addresses = {.client = options_.cluster->url, .peer = options_.cluster->peer};
    record.settings = options_.cluster->rules;
  }
  return record;
}

maintenance::Options RealNode::upkeep_options() const {
  maintenance::Options options;
  options.collect = options_.gc;
  options.grace = options_.gc_delay;
  options.interval = options_.gc_interval;
  options.untagged_grace = options_.untagged_grace;
  options.retention = options_.retention;
  options.scrub_interval = options_.scrub_interval;
  // Other members advance the clock while this one is away.
  if (!options_.cluster) options.measured = std::chrono::milliseconds(identity_.measured_ms);
  return options;
}

// Whether directory and catalog belong together; sets identity_ to what this start registers.
Result<void> RealNode::recognise() {
  HANSA_TRY(auto view, catalog_->snapshot());
  HANSA_TRY(const auto layout, view.layout());
  // Founding anew would leave every blob without a name, and collection would remove them all.
  if (!layout && !identity_.boot.empty()) {
    return shared_ ? lost_metadata(options_.cluster->prefix) : lost_database(options_.root);
  }
  if (!layout) HANSA_CHECK(directory_.check_new());
  if (layout && !has_identity_ && !shared_) {
    if (layout->record.members.size() != 1) {
      return make_error(ErrorCode::corrupt, Subject::file,
                        options_.root + "/disk.json is missing, and it alone says which member this is; restore it");
    }
    identity_.node = layout->record.members.front();
  }
  HANSA_TRY(const auto before, view.node(identity_.node));
  HANSA_TRY(const auto mark, view.holds(identity_.node));
  if (before && !is_same_disk(identity_, before->record, mark ? &mark->record : nullptr)) {
    ports_.log.warn("this directory is not the one that ran last (restored or copied?); its bytes will be checked",
                    {{"root", options_.root}});
    identity_.disk = ports_.random.hex(16);
    identity_.unchecked = true;
  }
  check_files_ = identity_.unchecked;
  if (before && before->record.disk == identity_.disk) identity_.boot = before->record.boot;
  identity_.next = ports_.random.hex(16);
  return {};
}

io::Task<Result<void>> RealNode::store_identity(std::int64_t measured_ms) {
  auto look = [this] { return directory_.check(); };
  HANSA_CO_CHECK(co_await io::blocking(io::Pool::sync, std::move(look)));
  Identity stored = identity_;
  stored.measured_ms = measured_ms;
  co_return co_await identity_file_.write(std::move(stored));
}

// What this disk tells the cluster of itself it knows first, so that a copy of before is known by knowing less.
io::Task<Result<std::uint64_t>> RealNode::number_mark() {
  ++identity_.marks;
  HANSA_CO_CHECK(co_await store_identity(0));
  co_return identity_.marks;
}

// Founds the catalog at the first start; registers this start of this disk (H4). Only then are receipts given.
io::Task<Result<void>> RealNode::register_node() {
  HANSA_CO_CHECK(recognise());
  // What was measured is used once: a crash must not count it again.
  HANSA_CO_CHECK(co_await store_identity(0));
  HANSA_CO_CHECK(co_await submit_start());
  identity_.boot = identity_.next;
  {
    HANSA_CO_TRY(auto view, catalog_->snapshot());
    HANSA_CO_TRY(const auto registered, view.node(identity_.node));
    if (registered) identity_.at = registered->mod;
  }
  co_return co_await store_identity(0);
}

io::Task<Result<void>> RealNode::submit_start() {
  const io::Duration length = maintenance::tick_length(upkeep_options());
  catalog::Planner found = [id = identity_.node, record = self(), length](const catalog::Planning& planning) {
    return plan_first_start(planning, id, record, length);
  };
  auto founded = co_await catalog_->submit(std::move(found));
  if (!founded && founded.error().code != ErrorCode::exists) co_return founded.error();
  if (founded) ports_.log.info("a new registry begins in this directory", {{"root", options_.root}});
  if (shared_) {
    HANSA_CO_TRY(side_, ClusterRuntime::open({.ports = ports_,
                                           .options = options_,
                                           .store = *shared_,
                                           .catalog = *catalog_,
                                           .identity = identity_,
                                           .number_mark = [this] { return number_mark(); },
                                           .files_believed = [this] { return !check_files_; },
                                           .members_known = members_known_}));
    co_return co_await side_->register_node(self());
  }
  HANSA_CO_TRY(alive_, co_await store().lease(alive_ttl));
  catalog::Planner start = [id = identity_.node, record = self(),
                            lease = alive_->id()](const catalog::Planning& planning) {
    return plan_node_start(planning, id, record, lease);
  };
  HANSA_CO_CHECK(co_await catalog_->submit(std::move(start)));
  co_return Result<void>{};
}

Result<void> RealNode::open_blobs() {
  blob::disk::DiskStoreOptions options;
  options.root = options_.root;
  options.node = identity_.node;
  options.disk = identity_.disk;
  options.verify_every = options_.verify_every;
  options.open_blobs = options_.open_blobs;
  options.unchecked = check_files_;
  options.current_tick = [catalog = catalog_.get()] { return catalog->newest_tick(); };
  if (side_) options.max_quarantined = quarantined_in_a_cluster;
  if (side_ && options_.cluster->voters) options.headroom = headroom_beside_etcd;
  options.on_corrupt = [this](const oci::Digest& digest) {
    ++corrupt_;
    if (side_) side_->note_lost(digest);
  };
  HANSA_TRY(blobs_,
            blob::disk::DiskBlobStore::open(ports_.disk, ports_.clock, ports_.random, ports_.log, std::move(options)));
  counters_ = std::make_unique<maintenance::Counters>(maintenance::Counters::Ports{.store = store(),
                                                                         .catalog = *catalog_,
                                                                         .clock = ports_.clock,
                                                                         .log = ports_.log,
                                                                         .node = identity_.node,
                                                                         .boot = identity_.boot});
  registry::RegistryOptions registry_options;
  registry_options.pulls = counters_.get();
  registry_options.secret = secret();
  registry_options.upload_idle_ticks = registry::idle_ticks_of(maintenance::tick_length(upkeep_options()));
  registry_options.max_uploads = options_.max_uploads;
  registry_options.max_uploads_per_client = options_.max_uploads_per_client;
  registry_options.max_upload_bytes = options_.max_upload_bytes;
  registry_options.max_upload_bytes_per_client = options_.max_upload_bytes_per_client;
  registry_options.manifest_cache = options_.manifest_cache;
  std::optional<registry::ClusterParts> cluster;
  if (side_) {
    side_->join_blobs(*blobs_, scope_);
    registry_options.max_staleness = options_.cluster->max_staleness;
    cluster.emplace(side_->parts_of_registry());
  }
  registry_ = registry::make_registry(*catalog_, *blobs_, ports_.random, ports_.log, std::move(registry_options),
                                      std::move(cluster));
  if (side_) side_->serve(*registry_);
  return {};
}

void RealNode::start_upkeep() {
  maintenance::Ports ports{
      .store = store(),
      .catalog = *catalog_,
      .blobs = *blobs_,
      .maintenance = *blobs_,
      .clock = ports_.clock,
      .log = ports_.log,
      .expire_uploads = [registry = registry_.get()] { return registry->expire_uploads(); },
      .may_sweep = [this] { return directory_.in_place() && (shared_ == nullptr || shared_->health().alarm.empty()); }};
  if (side_) side_->help(ports);
  upkeep_ = std::make_unique<maintenance::Maintenance>(std::move(ports), upkeep_options());
  upkeep_->run(scope_);
  counters_->run(scope_);
  if (side_) side_->run(scope_);
  if (side_ || ports_.traffic == nullptr) return;
  traffic_ = std::make_unique<TrafficWatch>(ports_.clock, *ports_.traffic,
                                            TrafficWatch::Self{.id = identity_.node, .boot = identity_.boot}, nullptr);
  traffic_->run(scope_);
}

// Until it is done this node claims no blob of the disk, and a restart begins it anew.
io::Task<void> RealNode::check_files() {
  constexpr std::uint64_t rate = 200 * MiB;
  constexpr io::Duration pause = std::chrono::seconds(10);
  constexpr io::Duration long_pause = std::chrono::hours(1);  // after all that can be hashed was
  while (check_files_) {
    auto report = co_await upkeep_->scrub(nullptr, rate);
    if (report && report->unlisted == 0) {
      ports_.log.info(
          "checked the bytes of this directory",
          {{"blobs", report->checked}, {"corrupt", report->corrupt.size()}, {"unreadable", report->unreadable.size()}});
      identity_.unchecked = false;
      blobs_->believe_all();
      check_files_ = false;
      auto stored = co_await store_identity(0);
      if (!stored) ports_.log.warn("disk.json could not be written", {{"error", stored.error().message}});
      co_return;
    }
    if (!report && report.error().code == ErrorCode::cancelled) co_return;
    ports_.log.warn("the bytes of this directory were not all checked; this is tried again",
                    {{"error", report ? "the disk gives errors for some of its directories" : report.error().message}});
    auto slept = co_await io::sleep_for(report ? long_pause : pause);
    if (!slept) co_return;
  }
}

io::Task<Result<void>> RealNode::open() {
  auto open_files = [this]() -> Result<void> {
    directory_.use_reserve();
    HANSA_CHECK(open_root());
    return open_metadata();
  };
  HANSA_CO_CHECK(co_await io::blocking(io::Pool::metadata, std::move(open_files)));
  HANSA_CO_CHECK(co_await await_metadata());
  HANSA_CO_CHECK(co_await register_node());
  auto open_stores = [this] { return open_blobs(); };
  HANSA_CO_CHECK(co_await io::blocking(io::Pool::metadata, std::move(open_stores)));
  start_upkeep();
  if (check_files_) scope_.spawn("check", check_files());
  if (options_.reserve > 0 || options_.displaced) scope_.spawn("folder", directory_.watch());
  ready_ = true;
  co_return Result<void>{};
}

io::Task<void> RealNode::stop() {
  ready_ = false;
  // A clean stop writes and removes files by their paths. Where the directory is not in its place, the server ends here.
  auto look = [this] { return directory_.in_place(); };
  co_await io::blocking(io::Pool::metadata, std::move(look));
  if (side_) side_->end();
  co_await scope_.close();
  if (registry_) {
    auto kept = co_await registry_->keep_uploads();
    if (!kept) ports_.log.warn("uploads without bytes must be begun anew", {{"error", kept.error().message}});
  }
  if (counters_) {
    auto put = co_await io::with_deadline(maintenance::last_flush_limit, counters_->last_flush());
    if (!put) ports_.log.info("the last counted pulls are lost", {{"error", put.error().message}});
  }
  if (upkeep_) {
    const auto measured = std::chrono::duration_cast<std::chrono::milliseconds>(upkeep_->measured());
    auto written = co_await store_identity(measured.count());
    if (!written) ports_.log.warn("disk.json could not be written", {{"error", written.error().message}});
  }
  auto close = [this] {
    // Leaderships and the sign of life end with their leases, so before the store.
    upkeep_.reset();
    alive_.reset();
    registry_.reset();
    counters_.reset();
    side_.reset();
    blobs_.reset();
    catalog_.reset();
    if (!single_) return;
    single_->close();
    single_.reset();
    directory_.leave_empty_log();
  };
  co_await io::blocking(io::Pool::metadata, std::move(close));
  if (shared_) co_await shared_->close();
  shared_.reset();
  directory_.unlock();
}

io::Task<Result<std::uint64_t>> RealNode::back_up(std::string directory) {
  BackupParts parts{ports_.disk, ports_.log, options_.root, identity_, single_.get(), *blobs_, *upkeep_};
  co_return co_await node::back_up(parts, std::move(directory));
}

io::Task<Result<std::string>> RealNode::cluster_operation(std::string verb, std::string id) {
  if (side_) co_return co_await side_->operation(std::move(verb), std::move(id));
  co_return make_error(ErrorCode::unsupported, Subject::request,
                       "this node is in no cluster; hansa cluster init makes it the first member of one");
}

io::Task<Result<std::unique_ptr<Node>>> Node::start(Ports ports, Options options) {
  auto node = std::make_unique<RealNode>(ports, std::move(options));
  if (auto opened = co_await node->open(); !opened) {
    co_await node->stop();
    co_return opened.error();
  }
  co_return std::unique_ptr<Node>(std::move(node));
}

}  // namespace hansa::node
