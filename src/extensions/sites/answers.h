// The answers of `hansa sites`. See base/answer.h.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"

namespace hansa::answers {

struct SiteState {
  std::string name = {};
  std::string role = {};
  std::uint64_t epoch = 0;
  std::optional<std::uint64_t> copy_age_seconds = {};
  std::uint64_t pending = 0;
};
void for_fields(Is<SiteState> auto& self, auto field, const char* roles = nullptr) {
  field("name", self.name);
  field("role", self.role, {.choices = roles});
  field("epoch", self.epoch);
  field("copyAgeSeconds", self.copy_age_seconds);
  field("pending", self.pending, {.about = "The changes that a standby knows of and has not stored."});
}

struct OtherSite : SiteState {
  std::string url = {};
};
void for_fields(Is<OtherSite> auto& self, auto field) {
  for_fields(as_base<SiteState>(self), field, "primary standby joining fenced unknown");
  field("url", self.url);
}

struct SiteStatus : SiteState {
  static constexpr const char* about = "The status of paired sites.";
  std::string primary = {};
  bool healthy = false;
  std::vector<std::string> problems = {};
  std::vector<OtherSite> sites = {};
  std::string warning = {};
};
void for_fields(Is<SiteStatus> auto& self, auto field) {
  for_fields(as_base<SiteState>(self), field, "unpaired primary standby joining fenced");
  field("primary", self.primary);
  field("healthy", self.healthy);
  field("problems", self.problems);
  field("sites", self.sites);
  field.sparse("warning", self.warning, {.about = "Only in the result of a forced promotion."});
}

struct SiteInvitation {
  static constexpr const char* about = "The invitation.";
  std::string invitation = {};
};
void for_fields(Is<SiteInvitation> auto& self, auto field) {
  field("invitation", self.invitation);
}

struct SiteProgress {
  static constexpr const char* about = "The progress of the long operations of sites.";
  std::string text = {};
};
void for_fields(Is<SiteProgress> auto& self, auto field) {
  field("text", self.text);
}

// It must contain no secret and no hash of one.
struct SiteDifference {
  static constexpr const char* about = "An item whose values differ between two sites.";
  std::string site = {};
  std::string item = {};  // See sites::label_of().
  std::string detail = {};
  std::string unsent = {};
  std::vector<std::string> parts = {};
  std::map<std::string, std::string> annotations = {};  // The result of oci::home_annotations().
  bool is_in_doubt = false;
  std::string changed_there = {};
  std::map<std::string, std::string> purged_copies = {};  // The result of sites::find_purged_copies().
  std::int64_t pushed_before_ms = 0;                      // sites::Term::forced_ms, or 0.
};
void for_fields(Is<SiteDifference> auto& self, auto field) {
  field("site", self.site);
  field("item", self.item);
  field("detail", self.detail);
  field.sparse("unsent", self.unsent,
               {.about = "At a fenced site, the kind of a change that it may have made and never sent.",
                .choices = "image revocation change"});
  field.sparse("parts", self.parts,
               {.about = "The tag and manifests of an unsent image, as REPOSITORY:TAG and REPOSITORY@DIGEST."});
  field.sparse("annotations", self.annotations, {.about = "The annotations for the export of an unsent image."});
  field.sparse("inDoubt", self.is_in_doubt,
               {.about = "The primary may have received the unsent image and deleted it since."});
  field.sparse("changedThere", self.changed_there,
               {.about = "A tag that the primary has moved or deleted since its promotion, or a manifest that it has "
                         "received and removed, in the form of `parts`. An import could undo that change."});
  field.sparse("purgedCopies", self.purged_copies,
               {.about = "Maps the manifests that share content with an image that the primary has purged to that "
                         "image."});
  field.sparse("pushedBeforeMs", self.pushed_before_ms,
               {.about = "The time of the forced promotion. The export dates an unsent image before it, regardless of "
                         "this site's clock."});
}

struct SiteComparison {
  static constexpr const char* about = "The result of a comparison of sites.";
  bool equal = false;
  std::uint64_t count = 0;
  std::vector<std::string> errors = {};
};
void for_fields(Is<SiteComparison> auto& self, auto field) {
  field("equal", self.equal);
  field("count", self.count);
  field("errors", self.errors);
}

}  // namespace hansa::answers
