#include "extensions/mirror/periodic/inventory.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>

#include "base/io/wait.h"
#include "base/oci/attachment.h"
#include "catalog/plan/plan_eviction.h"
#include "catalog/query/pulls.h"
#include "extensions/mirror/copier.h"
#include "extensions/mirror/name_resolution.h"
#include "extensions/mirror/periodic/rounds.h"

namespace hansa::mirror::periodic {
namespace {

constexpr std::size_t manifests_per_page = 200;
constexpr std::size_t links_per_page = 1000;

enum class EvictionReason : std::uint8_t { size_limit, short_disk };

class InventoryScan {
 public:
  InventoryScan(catalog::Catalog& catalog, const Upstreams& upstreams, LastPull last_pull, EvictionReason reason)
      : catalog_(catalog), upstreams_(upstreams), last_pull_(std::move(last_pull)), reason_(reason) {
    for (const auto& upstream : upstreams) {
      limits_[upstream->client->name()] += is_periodic(*upstream) ? 0 : upstream->settings.max_bytes;
    }
  }

  // Reads one page. Returns true after the last one.
  Result<bool> step() {
    return catalog_.read([&](catalog::Snapshot& view) -> Result<bool> {
      if (after_link_) {
        HANSA_RETURN_IF_ERROR(add_blobs(view));
        return false;
      }
      if (!after_) {
        HANSA_TRY(const auto next, view.all_repositories(repository_ ? repository_->text() : "", 1));
        if (next.names.empty()) return true;
        HANSA_TRY(repository_, oci::RepositoryName::parse(next.names.front()));
        pulls_.reset();
        HANSA_TRY(const catalog::NameState state, catalog::name_state(view, *repository_));
        const Resolution resolution = resolve_name(upstreams_, *repository_, state);
        if (resolution.kind == RepositoryKind::hosted) return false;
        rules_ = resolution.reaching();
      }
      HANSA_TRY(auto page, catalog::list_mirrored(view, *repository_, after_, manifests_per_page));
      after_ = page.next;
      if (!after_) after_link_ = 0;
      if (page.manifests.empty()) return false;
      if (!pulls_) {
        HANSA_TRY(pulls_, catalog::committed_pulls(view, *repository_));
      }
      for (catalog::MirroredManifest& manifest : page.manifests)
        HANSA_RETURN_IF_ERROR(add(view, *pulls_, std::move(manifest)));
      return false;
    });
  }

  Inventories finish() {
    for (const auto& [name, limit] : limits_) {
      Inventory& inventory = inventories_[name];
      inventory.plan = choose_victims(inventory.candidates, limit);
      inventory.plan.usage.partial = partial_.contains(name);
    }
    return std::move(inventories_);
  }

  Inventory finish_as_one() {
    Inventory all;
    for (auto& [name, one] : inventories_) std::ranges::move(one.candidates, std::back_inserter(all.candidates));
    all.plan = choose_victims(all.candidates, 1);
    return all;
  }

 private:
  // Returns the name of the rule to which content from this address belongs, or empty text.
  std::string rule_name_of(const std::string& address) const {
    if (limits_.contains(address)) return address;
    const auto rule = std::ranges::find_if(upstreams_, [&](const auto& one) { return one->has_address(address); });
    return rule != upstreams_.end() ? (*rule)->client->name() : std::string();
  }

  // A copy is evicted only while a pull can fetch it again.
  bool can_fetch_again(const std::string& upstream) const {
    return std::ranges::any_of(rules_, [&](const RuleMatch& rule) {
      return !is_periodic(*rule.upstream) && rule.upstream->has_address(upstream);
    });
  }

  Result<void> add(catalog::Snapshot& view, const catalog::PullCounts& pulls, catalog::MirroredManifest manifest) {
    const std::string name = rule_name_of(manifest.upstream);
    if (name.empty()) return {};
    std::vector<Candidate>& candidates = inventories_[name].candidates;
    if (candidates.size() == max_inventory_manifests) {
      // Without the rest of this repository, the signatures of a kept image could pass for images of their own.
      if (!partial_.insert(name).second) return {};
      for (Candidate& candidate : candidates) candidate.kept = candidate.kept || candidate.repository == *repository_;
      return {};
    }
    Candidate candidate{.repository = *repository_, .manifest = {}, .used_ms = manifest.stored_ms};
    const auto pulled = pulls.find(catalog::pull_id(manifest.digest.text()));
    if (pulled != pulls.end()) candidate.used_ms = std::max(candidate.used_ms, pulled->second.last_ms);
    if (last_pull_) candidate.used_ms = std::max(candidate.used_ms, last_pull_(manifest.digest));
    HANSA_TRY(candidate.is_child, view.is_child(*repository_, manifest.digest));
    candidate.kept = !can_fetch_again(manifest.upstream);
    candidate.manifest = std::move(manifest);
    candidates.push_back(std::move(candidate));
    return {};
  }

  // Reads one page of the repository's links.
  Result<void> add_blobs(catalog::Snapshot& view) {
    HANSA_TRY(const auto page, catalog::MirroredLinks(view).unattached(*repository_, *after_link_, links_per_page));
    after_link_ = page.next;
    for (const auto& [digest, link] : page.blobs) {
      const auto origin =
          std::ranges::find(upstreams_, link.record.upstream, [](const auto& one) { return one->client->identity(); });
      if (origin == upstreams_.end()) continue;
      const std::string& name = (*origin)->client->name();
      std::vector<Candidate>& candidates = inventories_[name].candidates;
      if (candidates.size() == max_inventory_manifests) {
        partial_.insert(name);
        continue;
      }
      HANSA_TRY(const std::int64_t age_ms, view.measured_age(link.mod));
      HANSA_TRY(const auto awaited, catalog::find_awaited_blob(view, *repository_, digest));
      Candidate candidate{.repository = *repository_, .manifest = {}, .used_ms = began_ms_ - age_ms, .is_blob = true};
      // On a short disk, an image that does not fit would otherwise keep its first blobs for a day.
      candidate.kept = !can_fetch_again(name) || (awaited && reason_ == EvictionReason::size_limit);
      candidate.manifest.digest = digest;
      candidate.manifest.size = link.record.size;
      candidate.manifest.mod = link.mod;
      candidate.manifest.upstream = name;
      candidates.push_back(std::move(candidate));
    }
    return {};
  }

  catalog::Catalog& catalog_;
  const std::int64_t began_ms_ = io::unix_ms(catalog_.wall_time());
  const Upstreams& upstreams_;
  const LastPull last_pull_;
  const EvictionReason reason_;
  std::map<std::string, std::uint64_t> limits_;
  std::optional<catalog::PullCounts> pulls_;  // Of `repository_`.
  std::vector<RuleMatch> rules_;              // Those that reach `repository_`.
  std::optional<oci::RepositoryName> repository_;
  std::optional<oci::Digest> after_;        // Unset between repositories.
  std::optional<std::int64_t> after_link_;  // Set while the links are read, which follow a repository's manifests.
  std::set<std::string> partial_;
  Inventories inventories_;
};

}  // namespace

io::Task<Result<Inventory>> list_cached_copies(catalog::Catalog& catalog, const Upstreams& upstreams,
                                               LastPull last_pull) {
  InventoryScan scan(catalog, upstreams, std::move(last_pull), EvictionReason::short_disk);
  // Writers are waiting, so this must not queue behind a scrub.
  HANSA_CO_RETURN_IF_ERROR(co_await io::until_done(io::Pool::metadata, [&scan] { return scan.step(); }));
  co_return co_await io::blocking(io::Pool::metadata, [&scan] { return scan.finish_as_one(); });
}

io::Task<Result<Inventories>> take_inventory(catalog::Catalog& catalog, const Upstreams& upstreams,
                                             LastPull last_pull) {
  InventoryScan scan(catalog, upstreams, std::move(last_pull), EvictionReason::size_limit);
  auto step = [&scan] { return scan.step(); };
  HANSA_CO_RETURN_IF_ERROR(co_await io::until_done(io::Pool::maintenance, std::move(step)));
  auto finish = [&scan] { return scan.finish(); };
  co_return co_await io::blocking(io::Pool::maintenance, std::move(finish));
}

}  // namespace hansa::mirror::periodic
