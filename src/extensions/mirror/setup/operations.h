// The operations of `hansa sync`, and their requests. See host/api/admin/operation.h.
#pragma once

#include <string>

#include "base/oci/name.h"
#include "extensions/mirror/kinds/answers.h"
#include "extensions/mirror/periodic/answers.h"
#include "host/api/admin/operation.h"

namespace hansa::requests {

struct SyncRun {
  std::string target = {};
};
void for_fields(Is<SyncRun> auto& self, auto field) {
  field.sparse("target", self.target,
               {"An upstream, REPOSITORY or REPOSITORY:TAG. The default is all upstreams with periodic sync.",
                FieldFormat::line});
}

struct KindExplanation {
  oci::RepositoryName repository = {};
};
void for_fields(Is<KindExplanation> auto& self, auto field) {
  field("repository", self.repository);
}

struct CachePage {
  std::string last = {};
};
void for_fields(Is<CachePage> auto& self, auto field) {
  field.sparse("last", self.last, {"The `next` of the previous page.", FieldFormat::line});
}

struct KindChanges {
  std::string pattern = {};
  std::string kind = {};
  bool drop = false;
  bool confirm = false;
};
void for_fields(Is<KindChanges> auto& self, auto field) {
  field("pattern", self.pattern);
  field("kind", self.kind, answers::repository_kind_rules);
  field.sparse("drop", self.drop, {"Discards the content of caches."});
  field.sparse("confirm", self.confirm, {"Without it nothing changes."});
}

struct StaleTagResolution {
  std::string pattern = {};
  std::string choice = {};
  bool confirm = false;
};
void for_fields(Is<StaleTagResolution> auto& self, auto field) {
  field("pattern", self.pattern, {"A pattern of repositories, optionally with a colon and one of tags."});
  field("choice", self.choice, {.choices = "upstream keep"});
  field.sparse("confirm", self.confirm, {"Without it nothing changes."});
}

}  // namespace hansa::requests

namespace hansa::operations {

inline constexpr api::Operation<api::Nothing, answers::SyncStatus> mirror_status{{
    .id = "mirrorStatus",
    .tag = api::Tag::status,
    .path = "/v2/_hansa/mirrors",
    .need = api::Need::status,
    .modes = catalog::modes::serving,
    .summary = "The upstream registries, their periodic sync and the space that they use.",
    .ignores_unknown = true,
}};

using SyncStream = api::Stream<mirror::periodic::Tally, std::string, answers::SyncProgress>;
inline constexpr api::Operation<requests::SyncRun, SyncStream> run_sync{{
    .id = "runSync",
    .method = http::Method::post,
    .path = "/v2/_hansa/admin/sync",
    .need = api::Need::full_admin,
    .modes = catalog::modes::writable,
    .summary = "Copies from upstream registries now. Closing the connection cancels the run.",
    .details = "An item is a line of text about one tag.",
}};

inline constexpr api::Operation<requests::KindExplanation, answers::KindExplanation> explain_repository_kind{{
    .id = "explainRepositoryKind",
    .path = "/v2/_hansa/admin/sync/kinds",
    .need = api::Need::admin,
    .modes = catalog::modes::serving,
    .summary = "The kind of any repository name, and which upstreams would be asked for it.",
    .example = R"({"repository": "library/alpine"})",
}};

using KindChangeStream = api::Stream<answers::KindChangeTotals, answers::KindChange>;
inline constexpr api::Operation<requests::KindChanges, KindChangeStream> set_repository_kinds{{
    .id = "setRepositoryKinds",
    .method = http::Method::post,
    .path = explain_repository_kind.path,
    .need = api::Need::full_admin,
    .modes = catalog::modes::serving,
    .summary = "Changes the kind of the repositories that match a pattern.",
    .details = "A standby and a read-only registry accept only `free` with `drop`.",
}};

using StaleTagStream = api::Stream<answers::KindChangeTotals, std::string>;
inline constexpr api::Operation<requests::StaleTagResolution, StaleTagStream> resolve_stale_tags{{
    .id = "resolveStaleTags",
    .method = http::Method::post,
    .path = "/v2/_hansa/admin/sync/stale-tags",
    .need = api::Need::full_admin,
    .modes = catalog::modes::writable,
    .summary = "Lets the stale tags that match a pattern follow an upstream again, or keeps them as they are.",
    .details = "An item is a line about one tag.",
}};

inline constexpr api::Operation<requests::CachePage, answers::CachePage> list_caches{{
    .id = "listCaches",
    .path = "/v2/_hansa/admin/sync/caches",
    .need = api::Need::admin,
    .modes = catalog::modes::serving,
    .summary = "The repositories that are caches.",
}};

}  // namespace hansa::operations
