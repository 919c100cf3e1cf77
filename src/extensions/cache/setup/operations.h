// The operations on the credentials of cache nodes. See host/api/admin/operation.h.
#pragma once

#include <string>
#include <vector>

#include "extensions/cache/setup/answers.h"
#include "host/api/admin/operation.h"

namespace hansa::requests {

struct NewCacheCredential {
  std::string site = {};
  bool trusted = false;
  std::vector<std::string> urls = {};
};
void for_fields(Is<NewCacheCredential> auto& self, auto field) {
  field("site", self.site);
  field.sparse("trusted", self.trusted);
  field.sparse("urls", self.urls, {.about = "The default is http.externalUrl, or three members."});
}

struct OneCacheCredential {
  std::string id = {};
};
void for_fields(Is<OneCacheCredential> auto& self, auto field) {
  field("id", self.id, {.format = FieldFormat::line});
}

}  // namespace hansa::requests

namespace hansa::operations {

inline constexpr api::Operation<requests::NewCacheCredential, answers::CacheCredential> create_cache_credential{{
    .id = "createCacheCredential",
    .method = http::Method::post,
    .path = "/v2/_hansa/local/cache-credentials",
    .need = api::Need::local,
    .modes = catalog::modes::all,
    .summary = "Creates a credential for the cache nodes of a site.",
}};

inline constexpr api::Operation<api::Nothing, answers::CacheCredentialList> list_cache_credentials{{
    .id = "listCacheCredentials",
    .path = "/v2/_hansa/admin/cache-credentials",
    .need = api::Need::full_admin,
    .modes = catalog::modes::all,
    .summary = "The credentials of cache nodes, without their secrets.",
    .ignores_unknown = true,
}};

inline constexpr api::Operation<requests::OneCacheCredential, answers::RevokedCacheCredential> revoke_cache_credential{{
    .id = "revokeCacheCredential",
    .method = http::Method::del,
    .path = list_cache_credentials.path,
    .need = api::Need::full_admin,
    .modes = catalog::modes::all,
    .summary = "Revokes a credential, whose nodes then serve no further request. An unknown id gets 404.",
}};

}  // namespace hansa::operations
