// ImportKinds applies the kinds of repositories (ADR 114) to the imports that write a node's storage directly. They run
// without the mirror, so it reads the rules of `extensions.sync` itself.
//
// Thread safety: immutable, and cheap to copy. The object and the catalog must outlive each task.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/oci/glob.h"
#include "catalog/catalog.h"
#include "extensions/mirror/name_resolution.h"
#include "host/config/config.h"

namespace hansa::server {

class ImportKinds {
 public:
  // Also reads the environment variable HANSA_ZOT_CACHES, which has patterns with commas between them, or "none". Fails
  // with ErrorCode::invalid for a pattern that can match nothing.
  static Result<ImportKinds> of(const config::Config& config);

  // Fails with catalog::push_into_cache() if the name is a cache, by its stored kind or by the configuration.
  io::Task<Result<void>> require_no_cache(catalog::Catalog& catalog, oci::RepositoryName name) const;

  // Stores the kinds of zot's repositories before they are imported. zot does not record what was pushed, so
  // HANSA_ZOT_CACHES decides for each free name that a rule with only `onDemand` reaches. A stored kind is kept.
  //
  // Fails with ErrorCode::precondition, and stores no kind, if the variable is needed and is unset or matches nothing,
  // or if it omits a name that is a cache already. After any other error, the call may be repeated.
  io::Task<Result<void>> settle_takeover(catalog::Catalog& catalog, Logger& log,
                                         std::vector<oci::RepositoryName> names) const;

 private:
  const std::string& upstream_of(const std::shared_ptr<const mirror::Upstream>& rule) const;
  // Returns the claim of the first rule that could fill the name as a cache.
  std::optional<catalog::KindClaim> cache_claim(const oci::RepositoryName& name, const catalog::NameState& state) const;

  mirror::Upstreams rules_;             // Without clients.
  std::vector<std::string> upstreams_;  // The name of each rule's upstream.
  bool has_answer_ = false;             // HANSA_ZOT_CACHES is set.
  std::optional<oci::Glob> caches_;
};

}  // namespace hansa::server
