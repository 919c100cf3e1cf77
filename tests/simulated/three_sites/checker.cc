#include "tests/simulated/three_sites/checker.h"

#include <fmt/core.h>

#include "base/strings.h"

namespace hansa::three_sites {
namespace {

Facts without(Facts facts, const Facts& others) {
  std::erase_if(facts, [&](const std::string& fact) { return others.contains(fact); });
  return facts;
}

}  // namespace

void Checker::record(SiteId site, const std::function<void()>& action) {
  const bool was_primary = sites_.is_primary(site);
  const Facts before = sites_[site].images();
  action();
  if (!was_primary && !sites_.is_primary(site)) return;
  const Facts after = sites_[site].images();
  acknowledged_ = without(std::move(acknowledged_), without(before, after));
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
