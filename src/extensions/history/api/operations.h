// The operations on the history. See host/api/admin/operation.h.
//
// The handlers check the rights, because those depend on the repositories that a request names.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "extensions/history/answers.h"
#include "extensions/history/requests.h"
#include "host/api/admin/operation.h"
#include "host/api/admin/paging.h"

namespace hansa::requests {

struct ActivityPage : Page {
  std::optional<oci::RepositoryName> repository = {};
  std::optional<oci::RepositoryName> name_space = {};
  std::optional<oci::Tag> tag = {};
  std::optional<oci::ShortDigest> digest = {};
  std::string user = {};
  std::string action = {};
  std::optional<std::string> since = {};
  std::optional<std::string> until = {};
};
void for_fields(Is<ActivityPage> auto& self, auto field) {
  field.sparse("repository", self.repository);
  field.sparse("namespace", self.name_space, {"This name and all below it."});
  field.sparse("tag", self.tag);
  field.sparse("digest", self.digest,
               {"The old or the new digest of a tag, with at least 12 digits. All matches are listed."});
  field.sparse("user", self.user, {.format = FieldFormat::line});
  field.sparse("action", self.action, {.format = FieldFormat::line});
  field.sparse("since", self.since, {.format = FieldFormat::time});
  field.sparse("until", self.until, {.format = FieldFormat::time});
  for_fields(as_base<Page>(self), field);
}

struct UntaggedPage : Page {
  oci::RepositoryName repository = {};
};
void for_fields(Is<UntaggedPage> auto& self, auto field) {
  field("repository", self.repository);
  for_fields(as_base<Page>(self), field);
}

}  // namespace hansa::requests

namespace hansa::operations {

inline constexpr std::size_t max_history_request_bytes = 4 * KiB;

inline constexpr api::Operation<requests::ActivityPage, answers::ActivityPage> list_activity{{
    .id = "listActivity",
    .tag = api::Tag::history,
    .path = "/v2/_hansa/activity",
    .need = api::Need::identity,
    .modes = catalog::modes::serving,
    .summary =
        "Lists the changes of tags and settings, the newest first. A page may be empty although there is another.",
    .example = R"({"repository": "app"})",
    .body_limit = max_history_request_bytes,
}};

inline constexpr api::Operation<requests::UntaggedPage, answers::UntaggedPage> list_untagged{{
    .id = "listUntagged",
    .tag = api::Tag::history,
    .path = "/v2/_hansa/untagged",
    .need = api::Need::identity,
    .modes = catalog::modes::serving,
    .summary =
        "Lists the images of a repository that have no tag, index or subject, including those that are only kept.",
    .example = R"({"repository": "app"})",
    .body_limit = max_history_request_bytes,
}};

inline constexpr api::Operation<requests::HistoryRestore, answers::RestorePage> restore_tags{{
    .id = "restoreTags",
    .tag = api::Tag::history,
    .method = http::Method::post,
    .path = "/v2/_hansa/restores",
    .need = api::Need::identity,
    .modes = catalog::modes::writable,
    .summary =
        "Restores one image, or up to 100 tags to a point in time. Repeat it with `last` while there is a `next`.",
    .example = R"({"repository": "app", "to": "2026-01-31T14:30:00Z", "dryRun": true})",
    .body_limit = max_history_request_bytes,
}};

inline constexpr api::Operation<requests::HistoryPurge, answers::Purge> purge_history{{
    .id = "purge",
    .tag = api::Tag::history,
    .method = http::Method::post,
    .path = "/v2/_hansa/purges",
    .need = api::Need::identity,
    .modes = catalog::modes::writable,
    .summary = "Stops keeping an image, or all images with a blob. For administrators, and beyond the minimum time for "
               "owners.",
    .example = R"({"repository": "app", "all": true})",
    .body_limit = max_history_request_bytes,
}};

}  // namespace hansa::operations
