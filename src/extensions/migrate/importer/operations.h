// The operations of imports. See host/api/admin/operation.h.
#pragma once

#include "extensions/migrate/importer/lookup.h"
#include "host/admin/answers.h"
#include "host/api/admin/operation.h"

namespace hansa::requests {

struct ImportLookup {
  oci::RepositoryName name = {};
  importer::Lookup lookup = {};
};
void for_fields(Is<ImportLookup> auto& self, auto field) {
  field("name", self.name, {"May contain plain or encoded slashes."});
  for_fields(self.lookup, field);
}

}  // namespace hansa::requests

namespace hansa::operations {

// It has the modes of a push, so that an import learns of a refusal before it reads the source.
inline constexpr api::Operation<requests::ImportLookup, importer::LookupAnswer> look_up_for_import{{
    .id = "lookUpForImport",
    .tag = api::Tag::content,
    .method = http::Method::post,
    .path = "/v2/{name}/_hansa/import-lookup",
    .need = api::Need::push,
    .modes = catalog::modes::writable,
    .summary = "Tells an import what a repository has, and changes nothing. It needs the rights to pull and to push.",
    .details = "A request with only `purged` does not need the right to pull.",
    .example = R"({"name": "app", "tagsAfter": ""})",
    .read_only = true,
}};

inline constexpr api::Operation<api::Nothing, answers::OperationMessage> adopt_changes{{
    .id = "adoptChanges",
    .tag = api::Tag::administration,
    .method = http::Method::post,
    .path = "/v2/_hansa/cluster/adopt",
    .need = api::Need::admin,
    .modes = catalog::modes::writable,
    .summary = "On a bucket, adopts what zot has changed there since the first start.",
    .first_loop = true,
}};

inline constexpr api::Operation<api::Nothing, answers::OperationMessage> remove_originals{{
    .id = "removeOriginals",
    .tag = api::Tag::administration,
    .method = http::Method::post,
    .path = "/v2/_hansa/cluster/remove-originals",
    .need = api::Need::admin,
    .modes = catalog::modes::writable,
    .summary = "On a bucket, deletes what only zot needs. zot cannot use the bucket afterwards.",
    .first_loop = true,
}};

}  // namespace hansa::operations
