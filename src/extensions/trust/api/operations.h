// The operations on trusted keys. See host/api/admin/operation.h.
#pragma once

#include <string>

#include "extensions/trust/answers.h"
#include "extensions/trust/keys.h"
#include "host/api/admin/operation.h"

namespace hansa::requests {

struct CosignUpload {
  std::string name = {};
  std::string store = "cosign";
};
void for_fields(Is<CosignUpload> auto& self, auto field) {
  field.sparse("name", self.name, {"The signer that verdicts show."});
  field.sparse("truststoreType", self.store, "cosign", {.choices = "cosign cosignCa sigstoreRoot identity"});
}

struct NotationUpload {
  std::string name = {};
  std::string store = "ca";
};
void for_fields(Is<NotationUpload> auto& self, auto field) {
  field.sparse("name", self.name);
  field.sparse("truststoreType", self.store, "ca", {.choices = "ca signingAuthority tsa"});
}

struct TrustUpload {
  std::string name = {};
  std::string store = {};
};
void for_fields(Is<TrustUpload> auto& self, auto field) {
  field("store", self.store, answers::trust_store_rules);
  field.sparse("name", self.name, {.format = FieldFormat::line});
}

struct TrustKeyRemoval {
  std::string id = {};
  std::string store = {};
};
void for_fields(Is<TrustKeyRemoval> auto& self, auto field) {
  field.sparse("store", self.store,
               {.about = "The default is every store.", .choices = answers::trust_store_rules.choices});
  field("id", self.id, {"The id, or at least its first 12 digits.", FieldFormat::line});
}

}  // namespace hansa::requests

namespace hansa::operations {

inline constexpr api::Operation<requests::CosignUpload, answers::TrustKeyList> trust_cosign_keys{{
    .id = "trustCosignKeys",
    .tag = api::Tag::administration,
    .method = http::Method::post,
    .path = "/v2/_zot/ext/cosign",
    .need = api::Need::admin,
    .modes = catalog::modes::writable,
    .summary = "Trusts cosign public keys. It needs extensions.trust.",
    .details = "The body has at most 64 KiB.",
    .example = R"({"name": "release", "body": "-----BEGIN PUBLIC KEY-----\n)"
               R"(MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE2DcYsBu9IEKu8AZqX0krpVZj5ALX\n)"
               R"(Dsq7KhTTwW/hUVd7Jn3IdkYgtXcrZJN+mYxlSFxxf8u1LimTEtNKIGUGcg==\n-----END PUBLIC KEY-----\n"})",
    .input = api::Input::raw_body,
    .body_limit = trust::max_upload_bytes,
    .ignores_unknown = true,
}};

inline constexpr api::Operation<requests::NotationUpload, answers::TrustKeyList> trust_notation_certificates{{
    .id = "trustNotationCertificates",
    .tag = api::Tag::administration,
    .method = http::Method::post,
    .path = "/v2/_zot/ext/notation",
    .need = api::Need::admin,
    .modes = catalog::modes::writable,
    .summary = "Trusts certificates for notation. It needs extensions.trust.",
    .details = "The body has certificates in PEM or DER.",
    .input = api::Input::raw_body,
    .body_limit = trust::max_upload_bytes,
    .ignores_unknown = true,
}};

// This and the next need only Need::admin once the configuration has enabled a tool.
inline constexpr api::Operation<api::Nothing, answers::TrustKeyList> list_trust_keys{{
    .id = "listTrustKeys",
    .tag = api::Tag::administration,
    .path = "/v2/_hansa/admin/trust-keys",
    .need = api::Need::full_admin,
    .modes = catalog::modes::all,
    .summary = "The trusted keys and certificates.",
    .ignores_unknown = true,
}};

inline constexpr api::Operation<requests::TrustKeyRemoval, answers::TrustKeyList> remove_trust_key{{
    .id = "removeTrustKey",
    .tag = api::Tag::administration,
    .method = http::Method::del,
    .path = list_trust_keys.path,
    .need = api::Need::full_admin,
    .modes = catalog::modes::primary,
    .summary = "Stops trusting a key or certificate. An unknown id gets 404.",
    .example = R"({"id": "50c6563a4b2e"})",
}};

inline constexpr api::Operation<requests::TrustUpload, answers::TrustKeyList> add_trust_keys{{
    .id = "addTrustKeys",
    .tag = api::Tag::administration,
    .method = http::Method::post,
    .path = list_trust_keys.path,
    .need = api::Need::full_admin,
    .modes = catalog::modes::writable,
    .summary = "Trusts keys, certificates or a keyless signer, also before their tool is enabled.",
    .input = api::Input::raw_body,
    .body_limit = trust::max_upload_bytes,
}};

}  // namespace hansa::operations
