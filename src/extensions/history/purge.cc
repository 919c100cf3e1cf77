#include "extensions/history/purge.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "base/json_fields.h"

namespace hansa::history {
namespace {

constexpr std::size_t max_traced_digests = 1000;
constexpr std::size_t max_named_tags = 10;  // Of one image.

// Returns the digest and, for a manifest, everything below it.
Result<std::vector<oci::Digest>> content_below(catalog::Snapshot& view, const oci::RepositoryName& name,
                                               const oci::Digest& digest) {
  std::vector<oci::Digest> found{digest};
  for (std::size_t i = 0; i < found.size(); ++i) {
    HANSA_TRY(const auto references, view.references(name, found[i]));
    if (!references) continue;
    for (const auto* digests : {&references->children, &references->blobs}) {
      for (const oci::Digest& one : *digests) {
        if (found.size() < max_traced_digests && !std::ranges::count(found, one)) found.push_back(one);
      }
    }
  }
  return found;
}

// Finds the images that have some of the purged content, and that garbage collection will not simply remove.
class Remains {
 public:
  Remains(catalog::Snapshot& view, const Caller& caller, const PurgeRequest& request, const catalog::PurgeSet& purged)
      : view_(view), caller_(caller), request_(request), purged_(purged) {}

  Result<void> add_to(Json& answer) {
    HANSA_TRY(const auto digests, content_below(view_, request_.repository, *request_.digest));
    // A base layer is in many images and says little, so the content with the fewest users comes first.
    std::multimap<std::size_t, std::pair<oci::Digest, std::vector<catalog::ParentName>>> by_rarity;
    for (const oci::Digest& digest : digests) {
      HANSA_TRY(const auto blob, view_.blob(request_.repository, digest));
      if (blob && !blob->referenced && !blob->manifest) answer["blobs"].push_back(digest.text());
      HANSA_TRY(auto users, catalog::History(view_).users_of(digest, nullptr, 2 * max_named_images));
      if (users.size() == 2 * max_named_images) answer["truncated"] = true;
      const std::size_t rank = digest == *request_.digest ? 0 : users.size();
      by_rarity.emplace(rank, std::pair(digest, std::move(users)));
    }
    for (const oci::Digest& part : purged_.spared) HANSA_CHECK(add_image({request_.repository, part}, part, answer));
    for (const auto& [rank, shared] : by_rarity) {
      for (const catalog::ParentName& user : shared.second) HANSA_CHECK(add_image(user, shared.first, answer));
    }
    return {};
  }

 private:
  Result<void> add_image(const catalog::ParentName& image, const oci::Digest& shared, Json& answer) {
    if (!seen_.emplace(image.repository.text(), image.digest).second) return {};
    HANSA_TRY(const auto present, view_.manifest(image.repository, image.digest));
    HANSA_TRY(const bool kept, catalog::History(view_).keeps_tombstone(image.repository, image.digest));
    const bool released = image.repository == request_.repository &&
                          (purged_.images.contains(image.digest) || purged_.parts.contains(image.digest));
    if (!present && (!kept || released)) return {};
    const bool visible = sees_history(caller_, image.repository);
    if (!visible || answer["images"].size() == max_named_images) {
      answer[visible ? "truncated" : "hiddenImages"] = true;
      return {};
    }
    HANSA_TRY(const auto tags, view_.tags_of(image.repository, image.digest, max_named_tags));
    answer["images"].push_back({{"repository", image.repository.text()},
                                {"digest", image.digest.text()},
                                {"tags", json_of(tags)},
                                {"pullable", present.has_value()},
                                {"shares", shared.text()}});
    return {};
  }

  catalog::Snapshot& view_;
  const Caller& caller_;
  const PurgeRequest& request_;
  const catalog::PurgeSet& purged_;
  std::set<std::pair<std::string, oci::Digest>> seen_;
};

Result<catalog::PurgeSet> checked_purge_set(const Manager& manager, catalog::Snapshot& view, const Caller& caller,
                                            const PurgeRequest& request) {
  const std::string& name = request.repository.text();
  HANSA_TRY(const bool allowed, manages(manager, view, caller, name));
  if (!allowed) {
    return make_error(ErrorCode::denied, Subject::repository,
                      "only an owner or an administrator may purge the history of " + name);
  }
  if (!request.digest) return catalog::PurgeSet{};
  HANSA_TRY(auto set, catalog::purge_set(view, request.repository, *request.digest));
  if (!set.images.empty()) return set;
  return make_error(ErrorCode::not_found, Subject::manifest,
                    "no present or kept image of " + name + " has " + request.digest->text());
}

}  // namespace

io::Task<Result<Json>> purge(const Manager& manager, const Caller& caller, const PurgeRequest& request) {
  catalog::Catalog& catalog = manager.catalog();
  auto find = [&](catalog::Snapshot& view) { return checked_purge_set(manager, view, caller, request); };
  HANSA_CO_TRY(const catalog::PurgeSet set, co_await read_current(catalog, std::move(find)));
  Json answer = {{"dryRun", request.dry_run}, {"manifests", json_of(set.images)}, {"parts", json_of(set.parts)},
                 {"blobs", Json::array()},    {"images", Json::array()},          {"hiddenImages", false},
                 {"truncated", false}};
  // Garbage collection may remove the tombstones, and with them the list of layers, as soon as the holds have ended.
  auto trace = [&](catalog::Snapshot& view) { return Remains(view, caller, request, set).add_to(answer); };
  if (request.digest) HANSA_CO_CHECK(co_await read_view(catalog, std::move(trace)));
  const catalog::Activity activity{.author = author_of(caller.access.identity(), caller.access.client()),
                                   .action = "purge",
                                   .scope = request.repository.text(),
                                   .object = request.digest ? request.digest->text() : "all"};
  for (bool first = true, more = !request.dry_run; more; first = false) {
    catalog::Planner planner = [&](const catalog::Planning& planning) -> Result<catalog::Plan> {
      HANSA_TRY(catalog::Plan plan, plan_purge(planning, request.repository, request.digest ? &set : nullptr));
      if (first) add_activity(planning, activity, plan);
      return plan;
    };
    HANSA_CO_TRY(const catalog::Submitted done, co_await catalog.submit(std::move(planner), catalog::Weight::heavy));
    more = done.changed;
    if (more) HANSA_CO_CHECK(co_await catalog.barrier());
  }
  co_return answer;
}

}  // namespace hansa::history
