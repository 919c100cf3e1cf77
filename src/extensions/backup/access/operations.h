// The operations on the access that a restore has suspended. See host/api/admin/operation.h.
#pragma once

#include <string>

#include "extensions/backup/access/answers.h"
#include "extensions/backup/access/grants.h"
#include "host/api/admin/operation.h"

namespace hansa::requests {

// These are not the choices of the field, because another kind is accepted, and selects nothing.
inline Json grant_kind_shape(Schemas& /*schemas*/) {
  return {{"type", "string"}, {"enum", backup::grant_kinds}};
}

struct GrantSelection {
  std::string kind = {};
  std::string id = {};
  std::string user = {};
  std::string name_space = {};
  std::string last = {};
};
void for_fields(Is<GrantSelection> auto& self, auto field) {
  field.sparse("kind", self.kind, {.format = FieldFormat::line, .shape = grant_kind_shape});
  field.sparse("id", self.id, {.format = FieldFormat::line});
  field.sparse("user", self.user, {.format = FieldFormat::line});
  field.sparse("namespace", self.name_space, {.format = FieldFormat::line});
  field.sparse("last", self.last, {"The field `next` of the previous page.", FieldFormat::line});
}

}  // namespace hansa::requests

namespace hansa::operations {

inline constexpr api::Operation<requests::GrantSelection, answers::GrantPage> list_suspended{{
    .id = "listSuspended",
    .tag = api::Tag::administration,
    .path = "/v2/_hansa/admin/suspended",
    .need = api::Need::full_admin,
    .modes = catalog::modes::all,
    .summary = "The access that a restore has suspended. Each parameter narrows the selection.",
}};

// It is local, because the restore may have brought back an administrator whose access had ended.
inline constexpr api::Operation<requests::GrantSelection, answers::GrantPage> resume_suspended{{
    .id = "resumeSuspended",
    .tag = api::Tag::administration,
    .method = http::Method::post,
    .path = "/v2/_hansa/local/suspended/resume",
    .need = api::Need::local,
    .modes = catalog::modes::all,
    .summary = "Makes one page of the selected access valid again.",
    .input = api::Input::query,
}};

}  // namespace hansa::operations
