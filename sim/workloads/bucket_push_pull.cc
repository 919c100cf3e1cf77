#include "sim/workloads/bucket_push_pull.h"

#include <algorithm>
#include <utility>

#include "bucket/object.h"
#include "catalog/query/objects.h"
#include "sim/workloads/busy_writers.h"
#include "sim/workloads/fault_loop.h"

namespace hansa::sim {
namespace {

using Problems = std::vector<std::string>;
using Stores = std::map<std::string, BucketModel*>;

constexpr io::Duration short_grace = std::chrono::seconds(4);

// Only a view that is newer than a deletion must not name the deleted object, so the barrier comes after the count.
io::Task<Result<Problems>> audit_objects(catalog::Catalog& catalog, Stores stores, std::set<std::string> contents) {
  std::map<std::string, std::uint64_t> deletions;
  for (const auto& [name, store] : stores) deletions[name] = store->deletions();
  HANSA_CO_RETURN_IF_ERROR(co_await catalog.barrier());
  HANSA_CO_TRY(auto view, catalog.snapshot());
  Problems problems;
  for (const std::string& content : contents) {
    const std::size_t at = content.find('@');
    HANSA_CO_TRY(const auto repository, oci::RepositoryName::parse(content.substr(0, at)));
    HANSA_CO_TRY(const auto digest, oci::Digest::parse(content.substr(at + 1)));
    HANSA_CO_TRY(const auto present, view.blob(repository, digest));
    if (!present) continue;
    HANSA_CO_TRY(const auto entry, catalog::find_object(view, catalog::default_store, digest));
    if (!entry) {
      problems.push_back("P1 violated: " + content + " exists but has no object record");
    } else if (stores.at(entry->store)->was_deleted(entry->record.object.key, deletions.at(entry->store))) {
      problems.push_back("P5 violated: the object of " + content + " was deleted: " + entry->record.object.key);
    } else if (entry->record.damaged) {
      problems.push_back("the object of " + content + " is marked as damaged although none was damaged");
    }
  }
  co_return problems;
}

io::Task<Result<void>> push_whole_blob(registry::Registry& registry, oci::RepositoryName repository,
                                       std::string content) {
  io::MemorySource bytes(as_bytes(content));
  co_return co_await registry.push_blob(client(), std::move(repository), sha256(content), bytes);
}

}  // namespace

BucketPushPull::BucketPushPull(World& world, BucketCluster& cluster, BucketPushPullOptions options)
    : ClusterClients(world, cluster, cluster.options().grace, options.clients + 1, options.operations),
      cluster_(cluster),
      options_(options),
      faults_(world, cluster, options.faults, crashes_) {
  cuts_off_readers_ = options.faults.network;
  if (!cluster.options().sub_path) return;
  repositories_.resize(1);
  repositories_.push_back(*oci::RepositoryName::parse(std::string(sim_route.substr(1)) + "/lib"));
}

bool BucketPushPull::expect_none(const Problems& problems) {
  for (const std::string& problem : problems) violation(problem);
  return problems.empty();
}

void BucketPushPull::check_durable(Client& client, const oci::Digest& digest, io::Duration began, bool) {
  if (world_.now() - began >= grace_) return;
  const std::string prefix = bucket::objects_prefix(sim_cluster_id);
  for (const auto& [name, store] : cluster_.stores()) {
    const auto& objects = store->objects();
    for (auto next = objects.lower_bound(prefix); next != objects.end() && next->first.starts_with(prefix); ++next) {
      const auto [known, is_new] = digests_.try_emplace(next->first);
      if (is_new) known->second = sha256(*next->second);
      if (known->second == digest) return;
    }
  }
  violation("P1 violated: client " + std::to_string(client.number) + ": no bucket has the acknowledged " +
            digest.text());
}

// The pause after the delete is about as long as the time between two collections, so that the next push often overlaps
// the removal of the object record.
io::Task<void> BucketPushPull::push_collected_blobs(Client& client) {
  constexpr std::uint64_t longest_pause_ms = 600;
  const auto repository = *oci::RepositoryName::parse("team/again");
  const std::string content = "pushed while it is collected";
  const std::set<std::string> contents = {repository.text() + "@" + sha256(content).text()};
  const Request<void> push = [=](registry::Registry& registry) {
    return push_whole_blob(registry, repository, content);
  };
  const Request<void> remove = [=](registry::Registry& registry) {
    return registry.delete_blob(sim::client(), repository, sha256(content));
  };
  for (std::size_t i = 0; i < operations_; ++i) {
    const auto began = world_.now();
    if (succeeded(co_await cluster_.call<Result<void>>(draw_member(client), push))) {
      check_durable(client, sha256(content), began, false);
      co_await audit(draw_member(client), contents);
      co_await cluster_.call<Result<void>>(draw_member(client), remove);
    }
    if (!co_await io::sleep_for(std::chrono::milliseconds(client.random.below(longest_pause_ms)))) co_return;
  }
}

io::Task<void> BucketPushPull::audit(std::size_t member, std::set<std::string> contents) {
  const std::function<io::Task<Result<Problems>>(node::Node&)> check = [this, &contents](node::Node& node) {
    return audit_objects(node.catalog(), cluster_.stores(), contents);
  };
  const auto problems = co_await cluster_.call_node<Result<Problems>>(member, check);
  if (succeeded(problems)) expect_none(**problems);
}

io::Task<void> BucketPushPull::audit_loop(Client& client) {
  while (violations_.empty()) {
    if (!co_await io::sleep_for(short_grace)) co_return;
    co_await audit(draw_member(client), offered_);
  }
}

Problems BucketPushPull::find_garbage() {
  constexpr std::size_t max_records = 100'000;
  auto view = cluster_.node(0)->catalog().snapshot();
  const auto records = view ? catalog::list_objects(*view, "", max_records) : view.error();
  if (!records) return {"the object records cannot be read: " + describe(records.error())};
  std::set<std::string, std::less<>> needed;
  for (const catalog::ObjectEntry& entry : *records) {
    if (view->is_referenced(entry.digest).value_or(false)) needed.insert(entry.record.object.key);
  }
  Problems garbage;
  for (const auto& [name, store] : cluster_.stores()) {
    for (const auto& [key, bytes] : store->objects()) {
      if (!key.starts_with(bucket::objects_prefix(sim_cluster_id)) || needed.contains(bucket::content_key(key)))
        continue;
      garbage.push_back("P7 violated: the unreferenced object " + key + " was never collected");
    }
    for (const auto& [id, upload] : store->uploads()) {
      garbage.push_back("P7 violated: the multipart upload of " + upload.key + " was never aborted");
    }
  }
  return garbage;
}

// A manifest, the blobs that only it referenced, and their objects each take a grace period. A late write may add an
// object at any time before that. Only runs with a short grace period are checked.
void BucketPushPull::check_collected() {
  constexpr int min_graces = 6;
  constexpr int max_graces = 15;
  if (grace_ > short_grace || !blob_random_.one_in(3)) return;
  world_.run_for(min_graces * grace_);
  for (int graces = min_graces; graces < max_graces && !find_garbage().empty(); ++graces) world_.run_for(grace_);
  expect_none(find_garbage());
  run(world_, executor_, audit(0, offered_));
}

void BucketPushPull::check_all() {
  if (!expect_none(faults_.recover())) return;
  run(world_, executor_, check_images(clients_.back()));
  run(world_, executor_, check_leases_resume(clients_.back()));
  // Checkpoints are expensive, and without faults nothing is learned from more of them.
  cluster_.options().checkpoint_entries = meta::log::Timings().checkpoint_entries;
  run(world_, executor_, history_.check());
  if (!expect_none(faults_.replace_all(1))) return;
  run(world_, executor_, check_images(clients_.back()));
  run(world_, executor_, audit(0, offered_));
  check_histories();
  check_collected();
  expect_none(cluster_.stops());
}

void BucketPushPull::run_all() {
  cluster_.start_all();
  if (!cluster_.wait_until_joined(std::chrono::minutes(1))) {
    violation("the cluster did not form before any fault was injected: " + cluster_.start_error(0));
    return;
  }
  run(world_, executor_, history_.prepare());
  run(world_, executor_, begin_with_leases(clients_.back()));
  io::TaskScope scope(executor_);
  io::TaskScope auditing(executor_);
  auditing.spawn("audit", audit_loop(clients_.back()));
  for (std::size_t i = 0; i < options_.clients; ++i) scope.spawn("client", client_loop(clients_[i]));
  scope.spawn("client", push_collected_blobs(clients_[options_.clients]));
  scope.spawn("history", history_.run());
  const auto report = [this](const std::string& what) { violation(what); };
  if (cluster_.is_busy()) scope.spawn("busy", run_busy_writers(world_, cluster_, grace_, report));
  run_with_faults(world_, scope, random_, [this] { faults_.inject(); });
  run(world_, executor_, auditing.close());
  check_all();
}

}  // namespace hansa::sim
