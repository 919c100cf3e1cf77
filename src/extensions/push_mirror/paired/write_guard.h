// WriteGuard decides which changes of other registries this one takes. A paired site needs an actor who has the
// right here. Another push mirror needs a rule's consent for a private namespace.
//
// Thread safety: may be used on any executor. The references must outlive it.
#pragma once

#include <set>

#include "base/lru.h"
#include "extensions/push_mirror/mirrors.h"
#include "extensions/push_mirror/paired/messages.h"
#include "registry/hooks.h"
#include "registry/maintenance/options.h"

namespace hansa::push_mirror {

inline constexpr std::uint64_t max_remembered_expiries = 100'000;  // Tags. Those of the last repository always stay.

class WriteGuard final : public registry::WriteHook {
 public:
  WriteGuard(Ports ports, const Mirrors& mirrors, const maintenance::Options& retention)
      : ports_(std::move(ports)), mirrors_(mirrors), retention_(retention) {}

  // Tells the paired site `site` what would become of a change, before it sends any layer.
  io::Task<Result<Admission>> answer(std::string site, Proposal change);

  io::Task<Result<registry::Amendment>> before_push(registry::ManifestWrite write) override;
  io::Task<Result<registry::Amendment>> before_deletion(registry::ManifestDeletion deletion) override;

 private:
  struct Expiries {
    std::set<oci::Tag> tags;
    io::MonotonicTime valid_until;
  };
  io::Task<Result<Admission>> judge(const auth::Actor& actor, const Proposal& change);
  io::Task<Result<void>> check(const auth::Access& who, Proposal change);
  io::Task<Result<void>> check_unpaired(const auth::Access& who, const oci::RepositoryName& repository);
  Result<bool> shared_rules_keep(const oci::RepositoryName& repository, const oci::Tag& tag);  // Blocks.

  const Ports ports_;
  const Mirrors& mirrors_;
  const maintenance::Options& retention_;
  LruCache<std::string, const Expiries> expiries_{{.weight = max_remembered_expiries, .keep_oversized = true}};
};

}  // namespace hansa::push_mirror
