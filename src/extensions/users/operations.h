// The operations on local users. See host/api/admin/operation.h.
#pragma once

#include "extensions/users/answers.h"
#include "extensions/users/requests.h"
#include "host/api/admin/operation.h"

namespace hansa::operations {

inline constexpr api::Operation<requests::UserPage, answers::UserPage> list_users{{
    .id = "listUsers",
    .tag = api::Tag::users,
    .path = "/v2/_hansa/admin/users",
    .need = api::Need::admin,
    .modes = catalog::modes::all,
    .summary = "The local users, by name.",
}};

inline constexpr api::Operation<requests::NewUser, answers::User> create_user{{
    .id = "createUser",
    .tag = api::Tag::users,
    .method = http::Method::post,
    .path = list_users.path,
    .need = api::Need::admin,
    .modes = catalog::modes::primary,
    .summary = "Creates a user. A name that is taken, also by another source, gets 409.",
    .example = R"({"name": "ann", "password": "correct horse", "groups": ["dev"]})",
    .status = 201,
    .body_limit = users::max_request_bytes,
}};

inline constexpr api::Operation<requests::OneUser, answers::User> get_user{{
    .id = "getUser",
    .tag = api::Tag::users,
    .path = "/v2/_hansa/admin/users/{user}",
    .need = api::Need::admin,
    .modes = catalog::modes::all,
    .summary = "One user.",
    .example = R"({"user": "ann"})",
}};

inline constexpr api::Operation<requests::UserChange, answers::User> change_user{{
    .id = "changeUser",
    .tag = api::Tag::users,
    .method = http::Method::patch,
    .path = get_user.path,
    .need = api::Need::admin,
    .modes = catalog::modes::primary,
    .summary = "Sets the given fields. A new password or `disabled` ends the user's sessions and tokens.",
    .example = R"({"user": "ann", "disabled": true})",
    .body_limit = users::max_request_bytes,
}};

inline constexpr api::Operation<requests::UserDeletion, answers::User> delete_user{{
    .id = "deleteUser",
    .tag = api::Tag::users,
    .method = http::Method::del,
    .path = get_user.path,
    .need = api::Need::admin,
    .modes = catalog::modes::primary,
    .summary = "Deletes a user with all sessions and API keys, and returns the user.",
    .example = R"({"user": "ann"})",
}};

inline constexpr api::Operation<requests::UserImport, answers::ImportedUsers> import_users{{
    .id = "importUsers",
    .tag = api::Tag::users,
    .method = http::Method::post,
    .path = "/v2/_hansa/admin/user-imports",
    .need = api::Need::admin,
    .modes = catalog::modes::writable,
    .summary = "Creates the users of an htpasswd file. If the request is interrupted, a repetition adds the rest.",
    .example = R"({"htpasswd": "bob:$5$salt$Oo0nc86Ktkc05wTAggFOZIQJhfxhAZY1mlIogZJN.i."})",
    .body_limit = users::max_request_bytes,
}};

inline constexpr api::Operation<requests::OwnPassword, api::Nothing> change_own_password{{
    .id = "changeOwnPassword",
    .tag = api::Tag::account,
    .method = http::Method::put,
    .path = "/v2/_hansa/me/password",
    .need = api::Need::user,
    .modes = catalog::modes::primary,
    .summary = "Changes the password of a local user, and ends all sessions and tokens. A browser gets a new session.",
    .own_account = true,
}};

}  // namespace hansa::operations
