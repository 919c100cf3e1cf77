// The invariant checks of ClusterPushPull. Most run after all faults have been healed.
#include <algorithm>
#include <utility>

#include "sim/workloads/cluster_push_pull.h"
#include "sim/workloads/stored.h"

namespace hansa::sim {
void ClusterPushPull::check_all() {
  constexpr io::Duration settle = std::chrono::seconds(10);  // Lets delayed transactions and retries finish.
  world_.run_for(settle);
  run(world_, executor_, check_images(clients_.back()));
  run(world_, executor_, check_leases_resume(clients_.back()));
  run(world_, executor_, history_.check());
  check_histories();
  for (const auto& difference : cluster_.compare_views()) violation(difference);
  check_health();
  check_watermarks(true);
  check_collected();
}

// Checks that unreferenced content is deleted from every disk within the bound of P7. A manifest, the blobs that only
// it referenced, and their files each take a grace period. Only runs with a short grace period are checked.
void ClusterPushPull::check_collected() {
  constexpr int graces = 10;
  if (grace_ > std::chrono::seconds(4) || !blob_random_.one_in(3)) return;
  world_.run_for(graces * grace_);
  constexpr int max_attempts = 200;
  constexpr io::Duration poll_interval = std::chrono::milliseconds(50);
  auto view = newest_view();
  for (int i = 0; i < max_attempts && !view; ++i) {
    world_.run_for(poll_interval);
    view = newest_view();
  }
  if (!view) violation("no view caught up with etcd after all faults were healed");
  for (std::size_t i = 0; view && i < cluster_.size(); ++i) {
    for (const auto& file : stored_files(cluster_.disk(i))) {
      const auto digest = oci::Digest::parse("sha256:" + file.substr(0, sha256_hex_digits));
      const auto referenced = digest ? view->is_referenced(*digest) : Result<bool>(false);
      if (!referenced || *referenced) continue;
      violation("P7 violated: node-" + std::to_string(i + 1) + " never collected the unreferenced file " + file);
    }
  }
}

// Returns the first view that is fully up to date. An older view may reference content that has since been collected.
std::optional<catalog::Snapshot> ClusterPushPull::newest_view() {
  for (std::size_t member = 0; member < cluster_.size(); ++member) {
    if (!cluster_.ready(member)) continue;
    auto view = cluster_.node(member)->catalog().snapshot();
    if (!view || view->revision() != cluster_.etcd().state().revision) continue;
    // A view that lost an event and has not yet detected it has an older head.
    const auto records = cluster_.node(member)->metadata().snapshot();
    const auto head = records ? (*records)->get(meta::head_key) : Result<std::unique_ptr<meta::KeyValue>>(nullptr);
    const auto truth = cluster_.etcd().state().keys.find("hansa/" + std::string(meta::head_key));
    const bool known = head && *head != nullptr && truth != cluster_.etcd().state().keys.end();
    if (known && (*head)->mod == truth->second.mod) return std::move(*view);
  }
  return std::nullopt;
}

std::set<oci::Digest> ClusterPushPull::ever_pushed() const {
  std::set<oci::Digest> pushed = loose_blob_digests();
  for (const auto& [digest, image] : images_) {
    pushed.insert(digest);
    for (const auto& [blob, content] : image.blobs) pushed.insert(blob);
  }
  return pushed;
}

void ClusterPushPull::check_watermarks(bool final_check) {
  auto view = newest_view();
  if (view) check_watermarks_in(*view, final_check);
}

void ClusterPushPull::check_watermarks_in(catalog::Snapshot& view, bool final_check) {
  const auto layout = view.layout();
  const auto nodes = view.nodes();
  if (!layout || !*layout || !nodes) return;
  const auto pushed = ever_pushed();
  for (const catalog::Member& node : *nodes) {
    const auto place = cluster_.index_of(node.id);
    const auto watermark = view.watermark(node.id);
    // The cluster cannot detect a rolled-back disk until its member has started.
    const bool unknown = place && was_rolled_back(*place) && !cluster_.ready(*place);
    if (!place || !watermark || !*watermark || unknown) continue;
    for (const oci::Digest& digest : pushed) {
      const auto since = view.referenced_since(digest);
      if (!since || cluster_.has_file(*place, digest)) continue;
      // Corruption makes a watermark wrong through no fault of the member. It only has to be corrected by the end of
      // the run.
      if (!final_check && corrupted_.contains(digest)) continue;
      if (!watermark_covers(node.id, node.record, (*watermark)->record, (*layout)->record, digest, *since)) continue;
      violation("P5 violated: the watermark of node-" + std::to_string(*place + 1) + " covers " + digest.text() +
                ", which is not on its disk");
    }
  }
}

// Returns true if a client could request the digest. Content that only a tombstone references is about to be collected.
bool ClusterPushPull::is_present(catalog::Snapshot& view, const oci::Digest& digest) const {
  const auto shows = [&](const oci::RepositoryName& repository) {
    const auto blob = view.blob(repository, digest);
    const auto manifest = view.manifest(repository, digest);
    return (blob && *blob) || (manifest && *manifest);  // An injected disk fault may fail these reads too.
  };
  return shows(mounts()) || std::ranges::any_of(repositories_, shows) ||
         std::ranges::any_of(loose_blob_repositories(), shows);
}

// Checks that all content still has as many replicas as a push needs without the member that has left (P5).
void ClusterPushPull::check_replicas_without(std::size_t member) {
  auto view = newest_view();
  if (!view) return;
  // A member that restarted while leaving has registered again, and later pushes may have placed replicas on it.
  const auto record = view->node(cluster_.id(member).value());
  const bool rejoined = record && *record && (*record)->record.state == catalog::NodeState::active;
  for (const oci::Digest& digest : ever_pushed()) {
    const auto since = view->referenced_since(digest);
    if (rejoined && since && *since > (*record)->mod) continue;
    if (!since || *since == 0 || corrupted_.contains(digest) || !is_present(*view, digest)) continue;
    const std::size_t copies = cluster_.replica_count(digest) - (cluster_.has_file(member, digest) ? 1 : 0);
    if (copies >= catalog::durable_copies) continue;
    violation("P5 violated: the drain of node-" + std::to_string(member + 1) + " finished, but " + digest.text() +
              " has only " + std::to_string(copies) + " replicas on other members");
  }
}

void ClusterPushPull::check_health() {
  for (std::size_t i = 0; i < cluster_.size(); ++i) {
    const std::string name = "node-" + std::to_string(i + 1);
    if (!cluster_.ready(i)) {
      violation(name + " is not ready after all faults were healed");
      continue;
    }
    if (!was_rolled_back(i) && cluster_.registered_disk(i) != cluster_.initial_disk(i))
      violation(name + " mistook its current disk for a rolled-back one");
    const auto status = cluster_.node(i)->status();
    if (!status.metadata->reachable || status.metadata->loading)
      violation(name + " has an outdated view after all faults were healed");
    if (!status.metadata->alarm.empty()) violation(name + " raised an unexpected alarm: " + status.metadata->alarm);
    if (status.view_differences != 0) violation(name + " found that its view differs from another member's");
    // A node also counts a blob as corrupt if an injected fault made it unreadable.
    const auto unreadable = std::ranges::count_if(cluster_.disk(i).unreadable_files(), [](const std::string& path) {
      return path.starts_with("/data/blobs/") && path.size() - path.rfind('/') - 1 == sha256_hex_digits;
    });
    if (std::cmp_greater(status.corrupt_blobs, unreadable) && corrupted_.empty()) {
      violation(name + " reported corrupt blobs although none was corrupted");
    }
  }
}

}  // namespace hansa::sim
