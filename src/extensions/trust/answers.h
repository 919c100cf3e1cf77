// The answer of the routes for trusted keys. See base/answer.h.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"

namespace hansa::answers {

inline constexpr FieldRules trust_store_rules{.choices =
                                                  "cosign cosignCa sigstoreRoot identity ca signingAuthority tsa"};

struct TrustKey {
  std::string id = {};
  std::string name = {};
  std::string store = {};
  std::string algorithm = {};
  std::string added_at = {};
  std::string added_by = {};
  std::string pem = {};
  std::optional<std::string> subject = {};
  std::string expires_at = {};
  bool suspended = false;
};
void for_fields(Is<TrustKey> auto& self, auto field) {
  field("id", self.id, {"The SHA-256 of the DER encoding."});
  field("name", self.name);
  field("store", self.store, trust_store_rules);
  field("algorithm", self.algorithm);
  field("addedAt", self.added_at, {.format = FieldFormat::time});
  field("addedBy", self.added_by);
  field("pem", self.pem);
  field.sparse("subject", self.subject, {"Only for a certificate."});
  field.sparse("expiresAt", self.expires_at, {"Only for a certificate.", FieldFormat::time});
  field.sparse("suspended", self.suspended, {"Present if a restore has suspended the key."});
}

struct TrustKeyList {
  static constexpr const char* about = "The keys and certificates concerned.";
  std::vector<TrustKey> keys = {};
  std::string warning = {};
};
void for_fields(Is<TrustKeyList> auto& self, auto field) {
  field("keys", self.keys);
  field.sparse("warning", self.warning, {"Present if the added keys have no effect yet."});
}

}  // namespace hansa::answers
