// PurgeRelay passes the purges of the history on to the rules that send deletes (docs/design/push-mirrors.md). See
// history::Targets for the contract.
//
// Thread safety: may be used on any executor. `mirrors` must outlive it, and it must outlive its tasks.
#pragma once

#include "extensions/history/owners.h"
#include "extensions/push_mirror/mirrors.h"

namespace hansa::push_mirror {

class PurgeRelay final : public history::Targets {
 public:
  explicit PurgeRelay(const Mirrors& mirrors) : mirrors_(mirrors) {}

  std::vector<std::string> locations_of(const oci::RepositoryName& repository) const override;
  bool sends_purges(const oci::RepositoryName& repository) const override;
  io::Task<Result<void>> check_purges_sent() override;
  io::Task<Result<void>> relay_purge(oci::RepositoryName repository, std::set<oci::Digest> manifests) override;

 private:
  const Mirrors& mirrors_;
};

}  // namespace hansa::push_mirror
