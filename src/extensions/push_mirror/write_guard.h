// WriteGuard refuses the writes of another registry's push mirror to a namespace that is not public, unless a rule
// names that namespace in `privateNamespaces`.
//
// Thread safety: may be used on any executor. Its arguments must outlive it.
#pragma once

#include "extensions/push_mirror/mirrors.h"
#include "registry/hooks.h"

namespace hansa::push_mirror {

class WriteGuard final : public registry::WriteHook {
 public:
  WriteGuard(const Ports& ports, const Mirrors& mirrors) : ports_(ports), mirrors_(mirrors) {}

  io::Task<Result<registry::Amendment>> before_push(registry::ManifestWrite write) override {
    return check(std::move(write.who), std::move(write.repository));
  }
  io::Task<Result<registry::Amendment>> before_deletion(registry::ManifestDeletion deletion) override {
    return check(std::move(deletion.who), std::move(deletion.repository));
  }

 private:
  io::Task<Result<registry::Amendment>> check(auth::Access who, oci::RepositoryName repository);

  const Ports& ports_;
  const Mirrors& mirrors_;
};

}  // namespace hansa::push_mirror
