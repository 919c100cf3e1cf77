// The answers about the credentials of cache nodes. See base/answer.h.
#pragma once

#include <string>
#include <vector>

#include "base/answer.h"

namespace hansa::answers {

struct CacheCredential {
  std::string id = {};
  std::string site = {};
  bool trusted = false;
  bool suspended = false;
  std::string created_at = {};
  std::string join = {};
};
void for_fields(Is<CacheCredential> auto& self, auto field) {
  field("id", self.id);
  field("site", self.site);
  field("trusted", self.trusted, {"Its nodes may vouch for the certificates and addresses of their clients."});
  field("suspended", self.suspended);
  field("createdAt", self.created_at, {.format = FieldFormat::time});
  field.sparse("join", self.join, {"The secret URL. Present only when the credential is created."});
}

struct CacheCredentialList {
  std::vector<CacheCredential> credentials = {};
};
void for_fields(Is<CacheCredentialList> auto& self, auto field) {
  field("credentials", self.credentials);
}

struct RevokedCacheCredential {
  std::string id = {};
};
void for_fields(Is<RevokedCacheCredential> auto& self, auto field) {
  field("id", self.id);
}

}  // namespace hansa::answers
