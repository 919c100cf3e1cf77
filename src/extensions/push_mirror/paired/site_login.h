// The login of a paired site at the distribution API. It may read every repository, upload blobs, and push and delete
// manifests, which the WriteGuard judges by their actors. It has no role, no account and no administrative right.
//
// Thread safety: may be used on any executor. The catalog must outlive it.
#pragma once

#include "catalog/catalog.h"
#include "extensions/sites/pairing/pairing.h"
#include "net/upstream/settings.h"
#include "registry/auth/method.h"

namespace hansa::push_mirror {

class SiteLogin final : public auth::AuthMethod {
 public:
  explicit SiteLogin(catalog::Catalog& catalog) : catalog_(catalog) {}
  io::Task<auth::Verdict> authenticate(const auth::Credentials& credentials) override;

 private:
  catalog::Catalog& catalog_;
};

// Reads a new snapshot on the caller's thread.
Result<std::optional<sites::Pairing>> pairing_in(catalog::Catalog& catalog);
// Makes `connection` log in at `peer` as this site.
void use_site_credential(const sites::Pairing& pairing, const sites::Member& peer, upstream::Settings& connection);

}  // namespace hansa::push_mirror
