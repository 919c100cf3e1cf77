// The credentials of cache nodes (docs/design/cache-nodes.md). A credential has the form "<id>.<secret>", and only a
// hash of the secret is stored.
//
// Thread safety: all methods may be called concurrently. The constructor's arguments must outlive the object.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/io/random.h"
#include "extensions/accounts/records.h"
#include "registry/record_reader.h"

namespace hansa::accounts {

inline constexpr std::size_t max_cache_credentials = 1000;
inline constexpr std::size_t max_site_name = 63;  // In bytes.

class CacheCredentials {
 public:
  CacheCredentials(catalog::Catalog& catalog, registry::RecordReader& reader, io::Random& random)
      : catalog_(catalog), reader_(reader), random_(random) {}

  struct Created {
    CacheCredentialRecord record;
    std::string credential;  // It cannot be recovered later.
  };
  // Creates a credential. See CacheCredentialRecord for `trusted`. Fails with ErrorCode::invalid unless `site` has 1 to
  // max_site_name lower-case letters, digits and "-_.", and with too_many beyond max_cache_credentials.
  io::Task<Result<Created>> create(std::string site, bool trusted);
  // Returns all credentials in the order of their ids.
  io::Task<Result<std::vector<CacheCredentialRecord>>> list();
  // Like list(), but passes no barrier, and so may miss a recent change.
  io::Task<Result<std::vector<CacheCredentialRecord>>> list_recent();
  // Returns true if the local view has a credential.
  Result<bool> any();
  // Fails with ErrorCode::not_found.
  io::Task<Result<void>> revoke(std::string id);
  // Sets CacheCredentialRecord::in_use. Does nothing if the credential has been revoked.
  io::Task<Result<void>> set_in_use(std::string id, bool in_use);

  using Checked = io::Task<Result<std::shared_ptr<const CacheCredentialRecord>>>;
  // Returns the record of a credential that `client` presents. An acknowledged revocation holds as it does for API keys
  // (record_reader.h). Fails with ErrorCode::denied if the credential is malformed, wrong, revoked or suspended.
  Checked check(std::string credential, std::string client) {
    return find(std::move(credential), std::move(client), false);
  }
  // Like check(), but passes no barrier if the local view has the credential, and so may miss a recent revocation.
  Checked check_recent(std::string credential, std::string client) {
    return find(std::move(credential), std::move(client), true);
  }

 private:
  Checked find(std::string credential, std::string client, bool recent);

  catalog::Catalog& catalog_;
  registry::RecordReader& reader_;
  io::Random& random_;
};

}  // namespace hansa::accounts
