// Accounts gives access to everything that the metadata store holds about users: sessions, API keys, names, signing
// keys, stars and bookmarks, and the credentials of cache nodes. It starts no task and writes nothing by itself. See
// docs/design/accounts.md.
//
// Thread safety: all methods may be called concurrently. The constructor's arguments must outlive the object.
#pragma once

#include <optional>
#include <utility>

#include "base/key_ring.h"
#include "extensions/accounts/api_keys.h"
#include "extensions/accounts/bindings.h"
#include "extensions/accounts/cache_credentials.h"
#include "extensions/accounts/preferences.h"
#include "extensions/accounts/records.h"
#include "extensions/accounts/sessions.h"
#include "extensions/accounts/signing_keys.h"
#include "registry/record_reader.h"

namespace hansa::accounts {

class Accounts {
 public:
  // `node_secret` is the same on all members. `cluster` is nullopt on a single node.
  Accounts(catalog::Catalog& catalog, io::Random& random, KeyRing node_secret,
           std::optional<registry::ClusterPorts> cluster)
      : catalog_(catalog),
        reader_(catalog, cluster),
        key_usage_(catalog),
        sessions_(catalog, reader_, random),
        api_keys_(catalog, reader_, key_usage_, random),
        bindings_(catalog, reader_, random, node_secret),
        signing_keys_(catalog, reader_, random, std::move(node_secret)),
        cache_credentials_(catalog, reader_, random),
        preferences_(catalog) {}

  catalog::Catalog& catalog() { return catalog_; }
  registry::RecordReader& reader() { return reader_; }
  Sessions& sessions() { return sessions_; }
  ApiKeys& api_keys() { return api_keys_; }
  Bindings& bindings() { return bindings_; }
  KeyUsage& key_usage() { return key_usage_; }
  StoredSigningKeys& signing_keys() { return signing_keys_; }
  CacheCredentials& cache_credentials() { return cache_credentials_; }
  Preferences& preferences() { return preferences_; }

  // Registers the handlers of the peer protocol.
  void serve(cluster::PeerDispatch& dispatch) { reader_.serve(dispatch); }

 private:
  catalog::Catalog& catalog_;
  registry::RecordReader reader_;
  KeyUsage key_usage_;
  Sessions sessions_;
  ApiKeys api_keys_;
  Bindings bindings_;
  StoredSigningKeys signing_keys_;
  CacheCredentials cache_credentials_;
  Preferences preferences_;
};

}  // namespace hansa::accounts
