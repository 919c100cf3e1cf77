#include "tests/simulated/three_sites/checker.h"

#include <fmt/core.h>

#include "base/strings.h"

namespace hansa::three_sites {
namespace {

// A transfer that a primary has begun may go on for this long after the site has lost its role.
constexpr io::Duration time_to_stop_mirror = std::chrono::milliseconds(500);

Facts tag_names_in(const Facts& facts) {
  Facts names;
  for (const std::string& fact : facts) {
    if (fact.starts_with("tag/")) names.insert(fact.substr(0, fact.find(' ')));
  }
  return names;
}

Facts without(Facts facts, const Facts& others) {
  std::erase_if(facts, [&](const std::string& fact) { return others.contains(fact); });
  return facts;
}

}  // namespace

Checker::Checker(Deployment& sites) : sites_(sites) {
  sites_.on_mirror_request = std::bind_front(&Checker::note_mirror_request, this);
}

void Checker::record(SiteId site, const std::function<void()>& action) {
  const bool was_primary = sites_.is_primary(site);
  const Facts before = sites_[site].images();
  action();
  if (!was_primary && !sites_.is_primary(site)) return;
  const Facts after = sites_[site].images();
  acknowledged_ = without(std::move(acknowledged_), without(before, after));
  removed_tags_.merge(without(tag_names_in(before), tag_names_in(after)));
  if (was_primary != sites_.is_primary(site)) return;
  acknowledged_.merge(without(after, before));
  allowed_reads_.merge(new_reads(site));
}

void Checker::excuse(const std::function<void()>& loss) {
  check_pushes(all_sites);
  loss();
  acknowledged_ = without(acknowledged_, missing(all_sites));
}

Facts Checker::missing(std::span<const SiteId> at) {
  Facts rest = without(acknowledged_, exported_);
  for (const SiteId site : at) rest = without(std::move(rest), sites_[site].images());
  return rest;
}

// Returns the pulls from lab/app that succeed at the site, and that no primary has allowed yet.
Facts Checker::new_reads(SiteId site) {
  Facts reads;
  for (const std::string& image : sites_[site].images("lab/")) {
    if (!image.starts_with("manifest/")) continue;
    for (const std::string login : {"", "eve:eve-secret"}) {
      const std::string read = fmt::format("\"{}\" pulls {}", login, image);
      const std::string path = "/v2/lab/app/manifests/" + image.substr(image.find('@') + 1);
      if (!allowed_reads_.contains(read) && sites_.client(site, login, {"GET", path}).ok()) reads.insert(read);
    }
  }
  return reads;
}

void Checker::check_privacy() {
  for (const SiteId site : all_sites) {
    if (!sites_[site].take_change()) continue;
    const Facts reads = new_reads(site);
    if (!reads.empty()) throw Violation("privacy: at " + name_of(site) + ", " + *reads.begin());
  }
}

void Checker::note_mirror_request(SiteId from, const Request& request) {
  if (!sites_[from].is_running()) return;
  if (sites_.is_primary(from)) may_mirror_until_[from] = sites_.world.now() + time_to_stop_mirror;
  if (request.method == "GET" || request.method == "HEAD" || sites_.world.now() < may_mirror_until_[from]) return;
  forbidden_mirror_request_ =
      fmt::format("{} is not a primary, but sent {} {}", name_of(from), request.method, request.target);
}

void Checker::check_mirror() {
  if (!forbidden_mirror_request_.empty()) throw Violation("mirror: " + forbidden_mirror_request_);
  if (!sites_[mirror_target].take_change()) return;
  Facts present = tag_names_in(sites_[mirror_target].images());
  const Facts lost = without(without(mirrored_tags_, present), removed_tags_);
  if (!lost.empty()) throw Violation("mirror: no site has deleted " + *lost.begin() + ", but the target has lost it");
  mirrored_tags_.merge(present);
}

void Checker::check_pushes(std::span<const SiteId> at) {
  const Facts lost = missing(at);
  if (!lost.empty()) throw Violation("pushes: neither a site nor an export has " + *lost.begin());
}

void Checker::check_equal(SiteId primary, SiteId standby) {
  for (const auto& [one, other] : {std::pair(primary, standby), {standby, primary}}) {
    Facts extra = without(sites_[one].images(), sites_[other].images());
    extra.merge(without(sites_[one].access(), sites_[other].access()));
    if (!extra.empty())
      throw Violation(fmt::format("equality: {} lacks what {} has: {}", name_of(other), name_of(one), *extra.begin()));
  }
}

}  // namespace hansa::three_sites
