// The requests about paired sites. See base/request.h.
#pragma once

#include <cstdint>
#include <string>

#include "base/oci/digest.h"
#include "base/oci/name.h"
#include "base/request.h"

namespace hansa::requests {

inline constexpr FieldRules site_url_rules{.about = "Where the other sites reach this one.",
                                           .format = FieldFormat::line};
inline constexpr FieldRules site_authorities_rules{"PEM certificates to trust for that URL."};
inline constexpr FieldRules different_settings_rules{"Also if the sites differ in access or retention."};

struct SiteWait {
  static constexpr std::int64_t max_seconds = 7 * 24 * 3600;

  std::uint64_t timeout_seconds = 0;
};
void for_fields(Is<SiteWait> auto& self, auto field) {
  field("timeoutSeconds", self.timeout_seconds, {.about = "At most a week.", .max = SiteWait::max_seconds});
}

struct SiteInvitation {
  std::string site = {};
  std::string name = {};
  std::string url = {};
  std::string authorities = {};
};
void for_fields(Is<SiteInvitation> auto& self, auto field) {
  field("site", self.site);
  field.sparse("name", self.name, {.about = "The name of this site.", .format = FieldFormat::line});
  field.sparse("url", self.url, site_url_rules);
  field.sparse("authorities", self.authorities, site_authorities_rules);
}

struct SiteJoin {
  std::string invitation = {};
  std::string url = {};
  std::string authorities = {};
  bool replace = false;
  bool allow_different_settings = false;
};
void for_fields(Is<SiteJoin> auto& self, auto field) {
  field("invitation", self.invitation);
  field("url", self.url, site_url_rules);
  field.sparse("authorities", self.authorities, site_authorities_rules);
  field.sparse("replace", self.replace, {.about = "Also if this site has content. It is then fenced."});
  field.sparse("allowDifferentSettings", self.allow_different_settings, different_settings_rules);
}

struct SiteUnpairing {
  std::string site = {};
  bool force = false;
};
void for_fields(Is<SiteUnpairing> auto& self, auto field) {
  field("site", self.site);
  field.sparse("force", self.force, {.about = "Leaves even if this site or an unpaired one may admit revoked users."});
}

struct SitePromotion {
  bool force = false;
  bool allow_different_settings = false;
};
void for_fields(Is<SitePromotion> auto& self, auto field) {
  field.sparse("force", self.force,
               {.about = "Goes on without the primary and its last changes. Only the admin socket accepts it."});
  field.sparse("allowDifferentSettings", self.allow_different_settings, different_settings_rules);
}

struct SiteRejoin {
  std::string exported = {};
};
void for_fields(Is<SiteRejoin> auto& self, auto field) {
  field("exported", self.exported, {.about = "The fingerprint of the exported images."});
}

struct SiteBlob {
  oci::RepositoryName repository = {};
  oci::Digest digest = {};
  std::uint64_t offset = 0;
};
void for_fields(Is<SiteBlob> auto& self, auto field) {
  field("repository", self.repository);
  field("digest", self.digest);
  field("offset", self.offset);
}

}  // namespace hansa::requests
