// What must hold once everything works again.
#include <algorithm>
#include <utility>

#include "sim/workloads/cluster_push_pull.h"
#include "sim/workloads/stored.h"

namespace hansa::sim {
void ClusterPushPull::check_all() {
  constexpr io::Duration settle = std::chrono::seconds(10);  // late proposals, breaks and retries are over
  world_.run_for(settle);
  run(world_, executor_, check_images(clients_.back()));
  check_histories();
  for (const auto& difference : cluster_.compare_views()) violation(difference);
  check_health();
  check_marks(true);
  check_collected();
}

// What nothing names is gone from every disk within the bound of P7: a manifest, what only it held, and the files, each
// after a grace time of its own. Looked at where that takes seconds.
void ClusterPushPull::check_collected() {
  constexpr int graces = 10;
  if (grace_ > std::chrono::seconds(4) || !of_blobs_.one_in(3)) return;
  world_.run_for(graces * grace_);
  constexpr int looks = 200;
  constexpr io::Duration look_again = std::chrono::milliseconds(50);
  auto view = newest_view();
  for (int i = 0; i < looks && !view; ++i) {
    world_.run_for(look_again);
    view = newest_view();
  }
  if (!view) violation("no view is as new as etcd, long after all was mended");
  for (std::size_t i = 0; view && i < cluster_.size(); ++i) {
    for (const auto& file : stored_files(cluster_.disk(i))) {
      const auto digest = oci::Digest::parse("sha256:" + file.substr(0, digits_of_stored));
      const auto named = digest ? view->named_anywhere(*digest) : Result<bool>(false);
      if (named && !*named) violation("node-" + std::to_string(i + 1) + " never collected " + file);
    }
  }
}

// The first view that knows all that etcd does; an older one may name what was collected since.
std::optional<catalog::Snapshot> ClusterPushPull::newest_view() {
  for (std::size_t member = 0; member < cluster_.size(); ++member) {
    if (!cluster_.ready(member)) continue;
    auto view = cluster_.node(member)->catalog().snapshot();
    if (!view || view->revision() != cluster_.etcd().state().revision) continue;
    // One that has lost an event, and will know it at the next, shows an older head.
    const auto records = cluster_.node(member)->metadata().snapshot();
    const auto head = records ? (*records)->get(meta::head_key) : Result<std::unique_ptr<meta::KeyValue>>(nullptr);
    const auto truth = cluster_.etcd().state().keys.find("hansa/" + std::string(meta::head_key));
    const bool known = head && *head != nullptr && truth != cluster_.etcd().state().keys.end();
    if (known && (*head)->mod == truth->second.mod) return std::move(*view);
  }
  return std::nullopt;
}

std::set<oci::Digest> ClusterPushPull::ever_pushed() const {
  std::set<oci::Digest> pushed = passed();
  for (const auto& [digest, image] : images_) {
    pushed.insert(digest);
    for (const auto& [blob, content] : image.blobs) pushed.insert(blob);
  }
  return pushed;
}

void ClusterPushPull::check_marks(bool last_look) {
  auto view = newest_view();
  if (view) check_marks_by(*view, last_look);
}

void ClusterPushPull::check_marks_by(catalog::Snapshot& view, bool last_look) {
  const auto layout = view.layout();
  const auto nodes = view.nodes();
  if (!layout || !*layout || !nodes) return;
  const auto pushed = ever_pushed();
  for (const catalog::Member& node : *nodes) {
    const auto place = cluster_.place_of(node.id);
    const auto mark = view.holds(node.id);
    // Nobody knows yet that what runs there has an older disk.
    const bool unknown = place && was_set_back(*place) && !cluster_.ready(*place);
    if (!place || !mark || !*mark || unknown) continue;
    for (const oci::Digest& digest : pushed) {
      const auto since = view.since_of(digest);
      if (!since || cluster_.has_file(*place, digest)) continue;
      // A copy that rots makes a mark false by itself; what counts is that it is taken back.
      if (!last_look && rotten_.contains(digest)) continue;
      if (!holds_digest(node.id, node.record, (*mark)->record, (*layout)->record, digest, *since)) continue;
      violation("node-" + std::to_string(*place + 1) + " is said to hold " + digest.text() + ", which it lacks");
    }
  }
}

// Whether a client could ask for it. What only the tombstone of a deleted manifest names is on its way out.
bool ClusterPushPull::is_present(catalog::Snapshot& view, const oci::Digest& digest) const {
  const auto shows = [&](const oci::RepositoryName& repository) {
    const auto blob = view.blob(repository, digest);
    const auto manifest = view.manifest(repository, digest);
    return !blob || *blob || !manifest || *manifest;
  };
  return shows(mounts()) || std::ranges::any_of(repositories_, shows) || std::ranges::any_of(passing(), shows);
}

// Without the member that has left, everything that is there has as many copies as a push needs (P5).
void ClusterPushPull::check_copies_without(std::size_t member) {
  auto view = newest_view();
  if (!view) return;
  // Where it was restarted as it left, it takes part anew, and what was pushed since may count on it.
  const auto again = view->node(cluster_.id(member).value());
  const bool takes_part = again && *again && (*again)->record.state == "active";
  for (const oci::Digest& digest : ever_pushed()) {
    const auto since = view->since_of(digest);
    if (takes_part && since && *since > (*again)->mod) continue;
    if (!since || *since == 0 || rotten_.contains(digest) || !is_present(*view, digest)) continue;
    const std::size_t copies = cluster_.copies_of(digest) - (cluster_.has_file(member, digest) ? 1 : 0);
    if (copies >= catalog::durable_copies) continue;
    violation("node-" + std::to_string(member + 1) + " was let go, and " + digest.text() + " has " +
              std::to_string(copies) + " copies");
  }
}

// Through every member, every tag, and all that it reaches.
io::Task<void> ClusterPushPull::check_images(Client& client) {
  std::vector<std::string> tags;
  for (const auto& [name, history] : tags_) tags.push_back(name);
  for (std::size_t member = 0; member < cluster_.size(); ++member) {
    for (const auto& name : tags) {
      const std::size_t colon = name.find(':');
      const auto repository = *oci::RepositoryName::parse(name.substr(0, colon));
      const std::size_t before = tags_.at(name).operations().size();
      const auto shown = co_await read_tag(client, member, repository, name.substr(colon + 1));
      if (tags_.at(name).operations().size() == before) {
        violation(client.who(member) + ": the tag " + name + " cannot be read");
      }
      if (!shown) continue;
      const bool found = co_await read_manifest(client, member, repository, *shown);
      if (!found) violation(client.who(member) + ": the manifest of " + name + " is not there by its digest");
      co_await read_blobs(client, member, repository, *shown, true);
    }
    for (const auto& repository : repositories_) co_await check_lists(client, member, repository);
    co_await look_at_passed(client, member);
  }
}

void ClusterPushPull::check_histories() {
  for (const auto& [name, history] : tags_) {
    const auto why = history.check();
    if (!why.empty()) violation("the tag " + name + " has no linearizable history: " + why);
  }
  for (const auto& [name, history] : manifests_) {
    const auto why = history.check();
    if (!why.empty()) violation("the manifest " + name + " has no linearizable history: " + why);
  }
  for (const auto& [name, history] : blobs_) {
    const auto why = history.check();
    if (!why.empty()) violation("the blob " + name + " has no linearizable history: " + why);
  }
}

void ClusterPushPull::check_health() {
  // Also what no manifest ever named: a scrub reads it all.
  std::set<oci::Digest> brought = ever_pushed();
  for (const auto& one : offered_) brought.insert(*oci::Digest::parse(one.substr(one.find('@') + 1)));
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    const std::string name = "node-" + std::to_string(i + 1);
    if (!cluster_.ready(i)) {
      violation(name + " is not ready in the end");
      continue;
    }
    if (!was_set_back(i) && cluster_.disk_shown(i) != cluster_.first_disk(i))
      violation(name + " took its own disk for an old copy");
    const auto status = cluster_.node(i)->status();
    if (!status.metadata->reachable || status.metadata->loading) violation(name + " is not up to date in the end");
    if (!status.metadata->alarm.empty()) violation(name + " raised the alarm: " + status.metadata->alarm);
    if (status.view_differences != 0) violation(name + " found its view to differ from another's");
    // One that a fault kept from being read counts as damaged too.
    const auto unreadable = std::ranges::count_if(brought, [&](const oci::Digest& digest) {
      return cluster_.disk(i).was_unreadable(SimCluster::file_of(digest));
    });
    if (std::cmp_greater(status.corrupt_blobs, unreadable) && rotten_.empty()) {
      violation(name + " found damaged blobs");
    }
  }
}

}  // namespace hansa::sim
