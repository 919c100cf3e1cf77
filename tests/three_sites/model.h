// The model of access. It shares no code and no record with the server.
//
// A right is a sentence such as "web is public". The model lists every grant, revocation and promotion that a site has
// accepted, and bounds what each site knows of them: a site may know all that any message could have carried, and must
// know what it has made itself or has had the time to fetch.
#pragma once

#include <algorithm>
#include <array>
#include <bitset>
#include <set>
#include <string>
#include <vector>

namespace hansa::three_sites {

inline constexpr std::size_t site_count = 3;
inline constexpr std::size_t max_decisions = 512;
using SiteId = std::size_t;
using Names = std::set<std::string>;

struct Knowledge {
  std::bitset<max_decisions> possible;
  std::bitset<max_decisions> certain;
  Names disabled;  // At this site only.
};

class Model {
 public:
  std::array<Knowledge, site_count> known;

  void promote(SiteId site) { add(Kind::promotion, site, ""); }
  void revoke(SiteId site, const std::string& right) { add(Kind::revocation, site, right); }
  // Ignores a site that cannot take itself for the primary.
  void grant(SiteId site, const std::string& right) {
    if (may_be_primary(site)) add(Kind::grant, site, right);
  }

  // Returns whether a grant of a primary can have reached the site.
  bool is_granted(SiteId site, const std::string& right) const {
    return any(Kind::grant, right, [&](const Decision& grant) { return known[site].possible[grant.id]; });
  }

  // Returns whether the site must know a revocation after which no primary has knowingly granted the right again.
  bool is_revoked(SiteId site, const std::string& right) const {
    const auto holds = [&](const Decision& revocation) {
      const auto overrides = [&](const Decision& grant) {
        return known[site].possible[grant.id] && grant.knew.possible[revocation.id];
      };
      return known[site].certain[revocation.id] && !any(Kind::grant, right, overrides);
    };
    return known[site].disabled.contains(right) || any(Kind::revocation, right, holds);
  }

 private:
  enum class Kind { grant, revocation, promotion };
  struct Decision {
    std::size_t id;
    Kind kind;
    SiteId site;
    std::string right;
    Knowledge knew;
  };

  void add(Kind kind, SiteId site, const std::string& right) {
    const std::size_t id = decisions_.size();
    decisions_.push_back({id, kind, site, right, known[site]});
    known[site].possible.set(id);
    known[site].certain.set(id);
  }

  bool any(Kind kind, const std::string& right, const auto& matches) const {
    return std::ranges::any_of(
        decisions_, [&](const Decision& one) { return one.kind == kind && one.right == right && matches(one); });
  }

  bool may_be_primary(SiteId site) const {
    return any(Kind::promotion, "", [&](const Decision& own) {
      const auto replaces = [&](const Decision& next) {
        return known[site].certain[next.id] && next.knew.certain[own.id];
      };
      return own.site == site && known[site].possible[own.id] && !any(Kind::promotion, "", replaces);
    });
  }

  std::vector<Decision> decisions_;
};

}  // namespace hansa::three_sites
