#include "extensions/mirror/periodic/eviction_plan.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <unordered_map>
#include <utility>

#include "base/oci/attachment.h"
#include "extensions/mirror/copier.h"

namespace hansa::mirror::periodic {
namespace {

// An edge leads from a manifest to a part of it: a child, a referrer or a signature.
class PartGraph {
 public:
  explicit PartGraph(const std::vector<Candidate>& candidates) : nodes_(candidates.size()) {
    std::map<std::pair<std::string_view, oci::Digest>, std::size_t> index;
    for (std::size_t i = 0; i < candidates.size(); ++i) {
      index[{candidates[i].repository.text(), candidates[i].manifest.digest}] = i;
    }
    for (std::size_t i = 0; i < candidates.size(); ++i) {
      const catalog::MirroredManifest& manifest = candidates[i].manifest;
      const auto find = [&](const std::optional<oci::Digest>& digest) -> std::optional<std::size_t> {
        const auto found = digest ? index.find({candidates[i].repository.text(), *digest}) : index.end();
        return found == index.end() || found->second == i ? std::nullopt : std::optional(found->second);
      };
      for (const oci::Digest& digest : manifest.children) {
        if (const auto child = find(digest)) add_edge(i, *child, true);
      }
      if (const auto subject = find(manifest.subject)) add_edge(*subject, i, false);
      for (const oci::Tag& tag : manifest.tags) {
        if (const auto subject = find(oci::subject_of(tag.text(), manifest.digest))) add_edge(*subject, i, false);
      }
    }
    break_cycles();
  }

  struct Edge {
    std::size_t to = 0;
    bool child = false;
  };
  struct Node {
    std::vector<Edge> parts;
    std::size_t owners = 0;  // Incoming edges.
    bool listed = false;     // One of them is from an index.
  };
  const std::vector<Node>& nodes() const { return nodes_; }

  // Returns the nodes with each one before its parts. Nodes in or behind a cycle are omitted.
  std::vector<std::size_t> order() const {
    std::vector<std::size_t> order;
    std::vector<std::size_t> seen(nodes_.size());
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      if (nodes_[i].owners == 0) order.push_back(i);
    }
    for (std::size_t at = 0; at < order.size(); ++at) {
      for (const Edge& edge : nodes_[order[at]].parts) {
        if (++seen[edge.to] == nodes_[edge.to].owners) order.push_back(edge.to);
      }
    }
    return order;
  }

 private:
  void add_edge(std::size_t from, std::size_t to, bool child) {
    nodes_[from].parts.push_back({to, child});
    ++nodes_[to].owners;
    nodes_[to].listed = nodes_[to].listed || child;
  }

  // An index may list its own subject. Edges to children alone cannot form a cycle, because they are hashes.
  void break_cycles() {
    std::vector<bool> ordered(nodes_.size());
    for (const std::size_t i : order()) ordered[i] = true;
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
      if (ordered[i]) continue;
      std::erase_if(nodes_[i].parts, [&](const Edge& edge) {
        if (!edge.child) --nodes_[edge.to].owners;
        return !edge.child;
      });
    }
  }

  std::vector<Node> nodes_;
};

// Counts the bytes of a set of manifests, with each digest once.
class SharedBytes {
 public:
  std::uint64_t total() const { return total_; }
  void add(const catalog::MirroredManifest& manifest) {
    add(manifest.digest, manifest.size);
    for (const auto& blob : manifest.blobs) add(blob.digest, blob.size);
  }
  void remove(const catalog::MirroredManifest& manifest) {
    remove(manifest.digest);
    for (const auto& blob : manifest.blobs) remove(blob.digest);
  }

 private:
  struct Use {
    std::uint64_t size = 0;
    std::size_t count = 0;
  };
  void add(const oci::Digest& digest, std::uint64_t size) {
    Use& use = uses_.try_emplace(digest, Use{.size = size}).first->second;
    if (use.count++ == 0) total_ += use.size;
  }
  void remove(const oci::Digest& digest) {
    Use& use = uses_[digest];
    if (--use.count == 0) total_ -= use.size;
  }

  std::unordered_map<oci::Digest, Use> uses_;
  std::uint64_t total_ = 0;
};

}  // namespace

EvictionPlan choose_victims(const std::vector<Candidate>& candidates, std::uint64_t limit) {
  const PartGraph graph(candidates);
  const auto& nodes = graph.nodes();
  const std::vector<std::size_t> order = graph.order();
  std::vector<bool> kept(candidates.size());
  SharedBytes bytes;
  SharedBytes kept_bytes;
  for (const std::size_t i : order) {
    kept[i] = kept[i] || candidates[i].kept || (candidates[i].is_child && !nodes[i].listed);
    bytes.add(candidates[i].manifest);
    if (!kept[i]) continue;
    kept_bytes.add(candidates[i].manifest);
    for (const auto& edge : nodes[i].parts) kept[edge.to] = true;
  }
  const auto manifests = static_cast<std::uint64_t>(std::ranges::count(candidates, false, &Candidate::is_blob));
  EvictionPlan plan;
  plan.usage = {.bytes = bytes.total(), .manifests = manifests, .limit = limit, .kept_bytes = kept_bytes.total()};
  if (limit == 0) return plan;

  std::vector<std::int64_t> used(candidates.size());
  std::vector<std::tuple<std::int64_t, meta::Revision, std::size_t>> images;  // Revisions order the blobs of one tick.
  for (auto at = order.rbegin(); at != order.rend(); ++at) {
    used[*at] = candidates[*at].used_ms;
    for (const auto& edge : nodes[*at].parts) used[*at] = std::max(used[*at], used[edge.to]);
    if (nodes[*at].owners == 0 && !kept[*at]) images.emplace_back(used[*at], candidates[*at].manifest.mod, *at);
  }
  std::ranges::sort(images);

  std::vector<std::size_t> lost_owners(candidates.size());
  for (const auto& [used_ms, mod, root] : images) {
    if (bytes.total() <= limit) break;
    plan.victims.push_back({.index = root, .begins_image = true, .used_ms = used_ms});
    for (std::size_t at = plan.victims.size() - 1; at < plan.victims.size(); ++at) {
      const std::size_t i = plan.victims[at].index;
      const std::uint64_t before = bytes.total();
      bytes.remove(candidates[i].manifest);
      plan.victims[at].freed_bytes = before - bytes.total();
      for (const auto& edge : nodes[i].parts) {
        if (++lost_owners[edge.to] == nodes[edge.to].owners && !kept[edge.to])
          plan.victims.push_back({.index = edge.to, .used_ms = used_ms});
      }
    }
  }
  return plan;
}

}  // namespace hansa::mirror::periodic
