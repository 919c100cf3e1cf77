#include "tests/three_sites/images.h"

#include <fmt/core.h>

#include "host/node/testing/fixture.h"
#include "registry/maintenance/retention/site_pulls.h"

namespace hansa::three_sites {
namespace {

Request deletion_of(const Json& what) {
  return {"POST", "/v2/_hansa/deletions", format_json(what), {{"Content-Type", "application/json"}}};
}

}  // namespace

std::optional<std::string> Images::any_tag(SiteId site, const std::string& repository) {
  std::vector<std::string> tags;
  for (const auto& [tag, image] : images_) {
    if (image.repository == repository && image.stored_at.contains(site)) tags.push_back(tag);
  }
  return tags.empty() ? std::nullopt : std::optional(sim::drawn_from(tags, sites_.random));
}

void Images::push(SiteId site, const std::string& login, const std::string& repository) {
  std::string tag = fmt::format("v{}", ++pushes_);
  const std::string config = fmt::format(R"({{"author": "{}"}})", tag);
  if (repository == "web/app" && sites_.random.one_in(3)) tag = any_tag(site, repository).value_or(tag);
  // Any user may push to a name that no namespace protects, and any other may then read it.
  if (!sites_.admin(site, "GET", "namespaces/" + repository.substr(0, repository.find('/'))).ok()) return;
  const std::string path = "/v2/" + repository;
  sites_.client(site, login,
                {"POST",
                 path + "/blobs/uploads/?digest=" + node::testing::digest(config).text(),
                 config,
                 {{"Content-Type", "application/octet-stream"}}});
  const Reply reply = sites_.client(site, login,
                                    {"PUT",
                                     path + "/manifests/" + tag,
                                     node::testing::image(config, {}),
                                     {{"Content-Type", std::string(oci::media_type::image_manifest)}}});
  if (reply.ok() && repository != "lab/app") images_.try_emplace(tag, Image{repository, site, {site}});
  if (reply.ok() && repository == "web/app")
    digests_[tag].emplace_back(io::find_header(reply.headers, "Docker-Content-Digest").value());
}

void Images::pull_release(SiteId site, const std::string& login) {
  const auto tag = any_tag(site, "prod/releases");
  if (!tag || !sites_.client(site, login, {"GET", "/v2/prod/releases/manifests/" + *tag}).ok()) return;
  sites_.note(fmt::format("{}: pulled {}", name_of(site), *tag));
  Image& image = images_.at(*tag);
  image.last_pulls[site] = sites_.world.now();
  if (std::ranges::any_of(all_sites, [this](SiteId one) { return sites_[one].is_collecting(); }))
    image.unprotected_until = sites_.world.now() + maintenance::max_age_of_pulls;
}

void Images::delete_tag(SiteId site, const std::string& login) {
  const auto tag = any_tag(site, "web/app");
  if (tag && sites_.client(site, login, {"DELETE", "/v2/web/app/manifests/" + *tag}).ok())
    images_.at(*tag).origin.reset();
}

// The first value of a tag may still have it, here or at a site that is cut off.
void Images::delete_untagged(SiteId site, const std::string& login) {
  for (const auto& [tag, digests] : digests_)
    sites_.client(site, login, deletion_of({{"repository", "web/app"}, {"digest", digests[0]}, {"untagged", true}}));
}

// The images that this site has never seen must stay at theirs.
void Images::delete_repository(SiteId site, const std::string& login) {
  Json what = {{"repository", "web/app"}};
  do {
    const Reply reply = sites_.client(site, login, deletion_of(what));
    if (!reply.ok()) return;
    what["last"] = json_string(reply.json(), "next");
  } while (what["last"] != "");
  const auto left = json_strings(sites_.admin(site, "GET", "/v2/web/app/tags/list").json(), "tags");
  for (auto& [tag, image] : images_) {
    if (image.repository != "web/app" || !image.stored_at.contains(site)) continue;
    if (std::ranges::count(left, tag) > 0) throw Violation("scenario: the deleted repository still has " + tag);
    image.origin.reset();
  }
}

void Images::note_loss(SiteId site) {
  for (auto& [tag, image] : images_) {
    if (image.origin == site) image.origin.reset();
    image.stored_at.erase(site);
    image.last_pulls.erase(site);
  }
}

bool Images::is_in_use(const Image& image) const {
  const auto is_recent = [this](const auto& pull) { return sites_.world.now() - pull.second < release_time; };
  return !image.has_expired && sites_.world.now() >= image.unprotected_until &&
         std::ranges::any_of(image.last_pulls, is_recent);
}

// Lists the tags, because a request for a manifest would count as a pull.
void Images::check(SiteId site) {
  Names tags;
  for (const char* repository : {"prod/releases", "prod/builds", "web/app"}) {
    const Reply list = sites_.admin(site, "GET", fmt::format("/v2/{}/tags/list", repository));
    for (const std::string& tag : json_strings(list.json(), "tags")) tags.insert(tag);
  }
  for (auto& [tag, image] : images_) {
    if (tags.contains(tag) == image.stored_at.contains(site)) continue;
    const std::string what =
        fmt::format("{} has {} {}:{}", name_of(site), tags.contains(tag) ? "got" : "lost", image.repository, tag);
    sites_.note(what);
    if (image.stored_at.insert(site).second) continue;
    image.stored_at.erase(site);
    if (is_in_use(image)) throw Violation("pulls: " + what + ", which is in use");
    const bool has_retention = image.repository == "prod/releases" ||
                               (image.repository == "prod/builds" && site == sites_.site_with_own_retention);
    if (!has_retention && image.origin == site) throw Violation("origin: " + what + ", which was pushed there");
    image.has_expired = image.repository != "web/app";
  }
}

std::optional<std::string> Images::find_difference() {
  for (const auto& [tag, image] : images_) {
    if (image.has_expired || image.stored_at.empty()) continue;
    Names values;
    for (const SiteId site : image.stored_at) {
      values.insert(sites_.admin(site, "GET", "/v2/" + image.repository + "/manifests/" + tag).body);
    }
    if (image.stored_at.size() < site_count || values.size() > 1) return image.repository + ":" + tag;
  }
  return std::nullopt;
}

}  // namespace hansa::three_sites
